//! Changes all that a result depends on, and changes it back. Batches, schedules, tables and the viewer must then give what a
//! fresh computation gives, or say that theirs is outdated. So must a filter, which remembers its answers.

use super::runs_batches_and_schedules::{batch_over, done};
use crate::{
    compute::{
        batches::reuse::{dedup_key, find_previous_run},
        pipelines::databases,
        results::regions::{OUTLINES, Outlines},
        selection::{Selected, Selector},
        tables::ResultTable,
    },
    data::{
        commands::{
            annotations::{AnnotationEdit, AnnotationEdits},
            command::Command,
            outcome::Outcome,
            pipelines::NewBatch,
            runs::NewRun,
        },
        encoding::key_encoding,
        records::{batches::RunsByBatch, materials::Materials, runs::RunOptions},
        state::reader::{MemoryState, TableReader as _},
    },
    laboratory::{
        annotations::pages,
        search::{
            index::{SOURCE_TABLES, SearchIndex},
            rows::SelectedFile,
            visible::VisibleIndex,
        },
    },
    people::access::{Action, Subject},
    tests::support::{TestCluster, create, create_run, histories, under},
};
use microtome_proto::{
    MaterialId, NodeId,
    calibration::{CORRECTED_PIXEL_SIZE, corrected_pixel_size},
    pipeline::DATABASES,
    selection::Selection,
    table::{TableLine, TableRow},
};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const ANNOTATION: &str = "a";
const CLASSES: [&str; 2] = ["Tumour", "Stroma"];
const PIPELINES: [&str; 2] = ["grade@1.0.0", "grade@1.1.0"];

/// What is asked for. Each has its own columns or row.
#[derive(Debug, Clone, Copy)]
struct Question {
    pipeline: usize,
    is_strict: bool,
    /// The annotation alone, or else all of the class `Tumour`.
    is_each: bool,
}

impl Question {
    fn numbered(number: u8) -> Self {
        Self { pipeline: usize::from(number & 1), is_strict: number & 2 != 0, is_each: number & 4 != 0 }
    }

    fn analysis(self) -> String {
        format!("{}{}", PIPELINES[self.pipeline], if self.is_strict { "(strict=true)" } else { "" })
    }
}

struct Study {
    world: TestCluster,
    node: NodeId,
    slide: MaterialId,
    companion: MaterialId,
    feature: Value,
    model: u8,
    index: SearchIndex,
    /// The state that the index has followed.
    indexed: MemoryState,
}

impl Study {
    fn new() -> Self {
        let mut world = TestCluster::new();
        let node = world.nodes(1).remove(0);
        let slide = store(&mut world, &node, "study", "a.svs");
        let companion = store(&mut world, &node, "study", "a.xml");
        let mut study = Self {
            world,
            node,
            slide,
            companion,
            feature: Value::Null,
            model: 0,
            index: SearchIndex::default(),
            indexed: MemoryState::new(),
        };
        study.draw(0, 0);
        study.replace_model(0);
        study
    }

    fn draw(&mut self, size: u8, class: u8) {
        let side = 10 + size;
        self.feature = json!({
            "geometry": { "type": "Polygon", "coordinates": [[[0, 0], [side, 0], [0, side], [0, 0]]] },
            "properties": { "name": "Focus", "classification": { "name": CLASSES[usize::from(class)] } },
        });
        let replaces = pages::current(&self.world.view, &self.slide, ANNOTATION).unwrap().map(|record| record.version);
        let edits =
            vec![AnnotationEdit { id: ANNOTATION.to_owned(), replaces, feature: Some(self.feature.to_string()) }];
        self.world.accept(Command::Annotate(AnnotationEdits {
            material: self.slide.clone(),
            author: "ada".to_owned(),
            edits,
        }));
    }

    fn replace_model(&mut self, model: u8) {
        store(&mut self.world, &self.node, DATABASES, "model/weights");
        self.model = model;
    }

    fn correct_size(&mut self, size: u8) {
        let mut record = self.world.material(&self.slide);
        record.spec.terms.metadata.clear();
        if size > 0 {
            record.spec.terms.metadata.insert(CORRECTED_PIXEL_SIZE.to_owned(), format!("0.{size}"));
        }
        self.world.put::<Materials>(&self.slide, &record);
    }

    /// The figure that a run would give now. There is none without an annotation of the class.
    fn fresh(&self, question: Question) -> Option<String> {
        if self.feature["properties"]["classification"]["name"] != CLASSES[0] {
            return None;
        }
        let size = corrected_pixel_size(&self.world.material(&self.slide).spec.terms.metadata);
        Some(format!("{question:?} {size:?} {} {} {}", self.model, self.companion, self.feature["geometry"]))
    }

    fn request(&self, question: Question) -> NewBatch {
        let mut region = self.feature["geometry"].clone();
        region["class"] = json!(CLASSES[0]);
        region["name"] = json!(if question.is_each { "Focus" } else { CLASSES[0] });
        region[OUTLINES] = json!(Outlines::of(&self.feature).digest());
        if question.is_each {
            region["annotation"] = json!(ANNOTATION);
        }
        let mut batch = batch_over(&[&self.slide, &self.companion]);
        batch.group_size = Some(2);
        batch.pipeline = PIPELINES[question.pipeline].to_owned();
        batch.parameters =
            if question.is_strict { json!({ "region": region, "strict": true }) } else { json!({ "region": region }) };
        batch.options = RunOptions::default();
        databases::add(&self.world.view, "model", &mut batch.options).unwrap().unwrap();
        batch
    }

    fn analyse(&mut self, question: Question) {
        let Some(fresh) = self.fresh(question) else { return };
        let batch = self.world.start_batch(self.request(question));
        let prefix = key_encoding::numbered(batch.as_str());
        let (_, run) = self.world.view.scan_keys::<RunsByBatch>(&prefix, None).next().unwrap().unwrap();
        if !self.world.run(&run).state.is_final() {
            let attempt = self.world.assign_run(&run, &self.node);
            let mut report = done(&run, attempt, &[]);
            if let Command::RunDone { result, .. } = &mut report {
                *result = json!({ "figure": fresh });
            }
            self.world.accept(report);
        }
        assert_eq!(self.world.run(&run).result.unwrap()["figure"], fresh, "the batch");
        assert_eq!(self.in_viewer(question), Some((json!(fresh), false)), "after the batch, nothing is outdated");
    }

    /// Without the companion, because a filter remembers only such results.
    fn analyse_alone(&mut self) {
        let Some(fresh) = self.fresh_alone() else { return };
        let NewBatch { parameters, options, .. } = self.request(Question::numbered(0));
        let Command::CreateRun(new) = create_run(None, vec![self.slide.clone()]) else { panic!() };
        let Outcome::Run { run } = self.world.accept(Command::CreateRun(NewRun { parameters, options, ..new })) else {
            panic!()
        };
        let attempt = self.world.assign_run(&run, &self.node);
        let mut report = done(&run, attempt, &[]);
        if let Command::RunDone { result, .. } = &mut report {
            result["figure"] = json!(fresh);
        }
        self.world.accept(report);
    }

    fn fresh_alone(&self) -> Option<String> {
        let size = corrected_pixel_size(&self.world.material(&self.slide).spec.terms.metadata);
        self.fresh(Question::numbered(0))?;
        Some(format!("{size:?} {} {}", self.model, self.feature["geometry"]["coordinates"]))
    }

    fn check_filters(&mut self) {
        let view = &self.world.view;
        let keys: BTreeSet<_> = view.keys().chain(self.indexed.keys()).collect();
        for key in
            keys.into_iter().filter(|key| SOURCE_TABLES.contains(&key[0]) && view.get(*key) != self.indexed.get(*key))
        {
            self.index.update(view, key, view.get(key).map(Vec::as_slice)).unwrap();
        }
        self.indexed = view.clone();
        let caller = Subject::administrator();
        let visible = VisibleIndex::new(&self.index, view, &caller, Action::Read).unwrap();
        let fresh = self.fresh_alone().unwrap_or_default();
        let wrong = format!("tissue.outdated = false and tissue.figure != '{fresh}'");
        for filter in ["tissue.outdated = true", "tissue.state = done", &wrong] {
            let selector = Selector::new(&Selection::new(None, None, Some(filter.to_owned()))).unwrap();
            let count = |selected: Result<Selected, _>| selected.ok().map(|it| it.files.len());
            let remembered = count(selector.select(&visible, view));
            assert_eq!(remembered, count(self.world.select(&caller, &selector)), "{filter}");
            assert!(filter != wrong || remembered.unwrap_or(0) == 0, "{filter}");
        }
    }

    /// The figure, and whether it is marked as outdated.
    fn in_viewer(&self, question: Question) -> Option<(Value, bool)> {
        let results = self.world.snapshot().results_of(&Subject::administrator(), &self.slide).unwrap();
        let result = results.into_iter().find(|result| {
            result.analysis == question.analysis()
                && result.run.parameters["region"]["annotation"].is_string() == question.is_each
        })?;
        let figures = result.run.result?;
        assert_eq!(figures["warnings"].as_array().map_or(0, Vec::len), result.outdated.len());
        Some((figures["figure"].clone(), !result.outdated.is_empty()))
    }

    fn table(&self) -> Vec<TableRow> {
        let caller = Subject::administrator();
        let mut selected = Selected::default();
        selected
            .files
            .extend(SelectedFile::load(&self.world.view, &caller, &self.slide, &mut Default::default()).unwrap());
        let mut rows = Vec::new();
        for line in ResultTable::of_selection(selected, &Default::default()).step(&self.world.view, &caller).unwrap() {
            if let TableLine::Row(row) = line {
                rows.push(row);
            }
        }
        rows
    }

    fn check(&self) {
        let rows = self.table();
        for question in (0..8).map(Question::numbered) {
            let fresh = self.fresh(question).map(Value::from);
            let shown = self.in_viewer(question);
            if let Some((figure, false)) = &shown {
                assert_eq!(Some(figure), fresh.as_ref(), "the viewer");
            }
            let region = if question.is_each { "Focus" } else { CLASSES[0] };
            let row = rows.iter().find(|row| row.get("region") == Some(&json!(region)));
            let cell = |name: &str| row?.get(&format!("{}.{name}", question.analysis())).cloned();
            assert_eq!(cell("result.figure").map(|figure| (figure, cell("outdated").is_some())), shown, "the table");
            let NewBatch { pipeline, parameters, options, inputs, .. } = self.request(question);
            if fresh.is_some()
                && let Some((run, _)) =
                    find_previous_run(&self.world.view, &dedup_key(&pipeline, &parameters, &options, &inputs)).unwrap()
            {
                assert_eq!(self.world.run(&run).result.unwrap().get("figure"), fresh.as_ref(), "what a schedule skips");
                assert!(matches!(shown, Some((_, false))), "a schedule skips what the viewer calls outdated");
            }
        }
    }
}

fn store(world: &mut TestCluster, node: &NodeId, space: &str, key: &str) -> MaterialId {
    let mut command = under(space, key, None, create(5, 1, node));
    if let Command::CreateMaterial(upload) = &mut command {
        upload.spec.name = key.to_owned();
        upload.spec.media_type = "application/octet-stream".to_owned();
    }
    let Outcome::Material { material, generation, .. } = world.accept(command) else { panic!() };
    world.verify(&material, node, generation);
    material
}

proptest! {
    #![proptest_config(histories(6, 24))]

    #[test]
    fn every_reader_has_the_fresh_result_or_says_outdated(steps in prop::collection::vec((0..13_u8, 0..8_u8), 30)) {
        let mut study = Study::new();
        for (kind, choice) in steps {
            match kind {
                0 | 1 => study.draw(choice % 2, u8::from(choice == 7)),
                2 => study.replace_model(choice % 2),
                3 => study.correct_size(choice % 3),
                4 if choice < 3 => study.companion = store(&mut study.world, &study.node, "study", "a.xml"),
                5 => study.world.advance(45, &[&study.node]),
                6 | 7 => study.analyse_alone(),
                _ => study.analyse(Question::numbered(choice)),
            }
            study.check();
            study.check_filters();
        }
    }
}

#[test]
fn a_run_on_many_slides_is_the_result_of_none() {
    let mut study = Study::new();
    let others = ["b.svs", "c.svs"].map(|key| store(&mut study.world, &study.node, "study", key));
    study.world.submit(&[&study.slide, &others[0], &others[1]]);
    assert_eq!(study.world.snapshot().results_of(&Subject::administrator(), &study.slide).unwrap(), []);
    study.world.submit(&[&study.companion, &study.slide]);
    assert_eq!(study.table()[0]["tissue.other_inputs"], "a.xml");
}
