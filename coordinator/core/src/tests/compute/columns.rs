//! Described columns in filters and tables, and the undo of a sheet.

use super::runs_batches_and_schedules::done;
use crate::{
    compute::{
        selection::{
            Selected, Selector,
            describing::{Describing, NewValues},
            undo_plan::UndoPlan,
        },
        tables::ResultTable,
    },
    data::{
        commands::{attributes::AttributeRows, command::Command, deletions::DeletionCommand, outcome::Outcome},
        records::{attributes::EarlierValues, materials::Materials},
        state::reader::TableReader as _,
    },
    laboratory::attributes::visibility::VisibleAttributes,
    people::access::{Resource, Scope, Subject},
    tests::support::{TestCluster, create, under},
};
use microtome_proto::{
    MaterialId, NodeId,
    page::PageQuery,
    redaction::Redaction,
    selection::{Selection, SelectionOrder},
    share::ShareTarget,
    table::{ColumnKind, TableEnd, TableLine, TableRow},
};
use serde_json::{Value, json};

const ADMIN: Subject = Subject::administrator();

struct Study {
    world: TestCluster,
    node: NodeId,
    slides: Vec<MaterialId>,
}

impl Study {
    /// The slides have the keys 0 to 3, and the first is named like an H&E.
    fn new() -> Self {
        let mut world = TestCluster::new();
        let node = world.nodes(1).remove(0);
        world.index_scopes(100);
        let mut slides = Vec::new();
        for number in 0..4 {
            let mut upload = under("lab", &number.to_string(), None, create(5, 1, &node));
            if let Command::CreateMaterial(new) = &mut upload {
                new.spec.name = ["mouse_1_HE.svs", "b.svs", "c.svs", "d.svs"][number].to_owned();
            }
            let Outcome::Material { material, generation, .. } = world.accept(upload) else { panic!() };
            world.verify(&material, &node, generation);
            slides.push(material);
        }
        Self { world, node, slides }
    }

    fn select_as(&self, caller: &Subject, filter: &str, sort: Option<&str>) -> Result<Selected, String> {
        let filter = Some(filter.to_owned()).filter(|text| !text.is_empty());
        let mut selector = Selector::new(&Selection::new(Some("lab".to_owned()), None, filter)).unwrap();
        selector.sort = sort.map(str::to_owned);
        let mut selected = self.world.select(caller, &selector).map_err(|error| format!("{error:?}"))?;
        selected.sort_by_path();
        Ok(selected)
    }

    fn select(&self, filter: &str) -> Selected {
        self.select_as(&ADMIN, filter, None).unwrap()
    }

    fn keys(&self, filter: &str) -> String {
        self.select(filter).files.iter().map(|file| file.path.as_str()).collect()
    }

    fn sorted(&self, column: &str) -> String {
        let order: SelectionOrder = serde_json::from_value(json!({ "sort": column, "descending": true })).unwrap();
        let selected = self.select_as(&ADMIN, "", Some(column)).unwrap();
        selected.page("", &order, &PageQuery::default()).unwrap().1.iter().map(|file| file.path.as_str()).collect()
    }

    /// Each column has a value for each slide, between bars.
    fn attach(&mut self, columns: &[(&str, &str)]) {
        self.world.now_ms += 1;
        let sheet = Some(self.world.at());
        let all = self.select("");
        let mut describing = Describing::new(&all, &all.files);
        let mut rows: Vec<_> = all.files.iter().map(|file| (file.id.clone(), Vec::new())).collect();
        for (name, values) in columns {
            let new: NewValues<'_> =
                all.files.iter().map(|file| file.sequence).zip(values.split('|').map(Into::into)).collect();
            describing.add(name, &new, false);
            rows.iter_mut().zip(values.split('|')).for_each(|(row, value)| row.1.push(value.to_owned()));
        }
        for mut command in describing.finish().0 {
            command.sheet = sheet;
            self.world.accept(Command::DescribeColumns(command));
        }
        let names = columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        self.world.accept(Command::SetAttributes(AttributeRows { names, rows, sheet }));
    }

    fn set(&mut self, slide: usize, name: &str, value: &str) {
        let rows = vec![(self.slides[slide].clone(), vec![value.to_owned()])];
        self.world.accept(Command::SetAttributes(AttributeRows { names: vec![name.to_owned()], rows, sheet: None }));
    }

    fn correct(&mut self, request: Value) {
        let all = self.select("");
        let mut describing = Describing::new(&all, &all.files);
        describing.correct(&serde_json::from_value(request).unwrap()).unwrap();
        for command in describing.finish().0 {
            self.world.accept(Command::DescribeColumns(command));
        }
    }

    fn undo(&mut self) -> Option<Vec<String>> {
        let all = self.select("");
        let plan = UndoPlan::of(&all, &all, &Selected::default(), &self.world.view).unwrap()?;
        let materials = plan.files.iter().map(|file| file.id.clone()).collect();
        self.world.accept(Command::UndoSheet { sheet: plan.report.attached_at, materials });
        Some(plan.report.notes)
    }

    fn table(&self, filter: &str, query: Value) -> (Vec<TableRow>, TableEnd) {
        let mut table = ResultTable::of_selection(self.select(filter), &serde_json::from_value(query).unwrap());
        let mut rows = Vec::new();
        for line in table.step(&self.world.view, &ADMIN).unwrap() {
            match line {
                TableLine::Row(row) => rows.push(row),
                TableLine::End(end) => return (rows, end),
                _ => {}
            }
        }
        panic!("the table has no end")
    }

    fn analyse(&mut self, slide: usize, fraction: f64) {
        let run = self.world.submit(&[&self.slides[slide].clone()]);
        let attempt = self.world.assign_run(&run, &self.node);
        let mut report = done(&run, attempt, &[]);
        if let Command::RunDone { result, .. } = &mut report {
            result["fraction"] = json!(fraction);
        }
        self.world.accept(report);
    }
}

const SHEET: [(&str, &str); 6] = [
    ("patient", "0098|0099|1001|1002"),
    ("days", "965|3102|[Not Available]|40"),
    ("train", "True|False|False|NA"),
    ("ki67", "5%|80%|100%|20%"),
    ("region", "EU|NA|EU|SA"),
    ("code", "1.1|1.10|1.2|1.3"),
];

#[test]
fn filters_and_sorting_read_a_column_as_it_is_described() {
    let mut study = Study::new();
    study.attach(&SHEET);
    for (filter, keys) in [
        ("days is not empty", "013"),
        ("days = '[not available]'", "2"),
        ("days != 40", "01"),
        ("days contains a", ""),
        ("train = no", "12"),
        ("train is empty", "3"),
        ("ki67 = 80", "1"),
        ("region is empty", ""),
        ("code = 1.1", "0"),
    ] {
        assert_eq!(study.keys(filter), keys, "{filter}");
    }
    assert_eq!(study.select("days != 40").notes, ["slides that have no 'days': 1"]);
    assert_eq!(study.select("days is not empty").notes, [""; 0]);
    assert!(study.select("days = long").notes[0].contains("is no number"));
    assert_eq!(study.sorted("days"), "1032");
    assert_eq!(study.sorted("train"), "0123");
}

#[test]
fn a_slip_in_a_filter_is_named() {
    let mut study = Study::new();
    study.attach(&SHEET);
    study.attach(&[("surgery", "2024-01-03|||")]);
    for (filter, note) in [
        ("region = EU & train", "no file has 'EU & train' as its 'region'. Conditions are joined by 'and' and 'or'"),
        ("patient in (0098, 99, 100)", "no file has '100' or 1 more of the list as its 'patient'"),
        ("days is not empty and days > 20%", "'days' is compared with the number before %, so 20% is 20 and not 0.2"),
        ("region in (eu, NA) and ki67 > 20% and code is empty", ""),
    ] {
        assert_eq!(study.select(filter).notes.concat(), note);
    }
    assert!(study.select_as(&ADMIN, "surgery > 2023", None).err().unwrap().contains("has dates"));
}

#[test]
fn a_column_has_its_type_and_position_whatever_rows_are_selected() {
    let mut study = Study::new();
    study.attach(&SHEET);
    let attributes = |end: TableEnd| -> Vec<_> {
        let columns = end.columns.into_iter().filter(|column| column.key.starts_with("attribute."));
        columns.map(|column| (column.title, column.kind)).collect()
    };
    let kinds = [
        ColumnKind::Text,
        ColumnKind::Integer,
        ColumnKind::Boolean,
        ColumnKind::Integer,
        ColumnKind::Text,
        ColumnKind::Text,
    ];
    let expected: Vec<_> = SHEET.iter().map(|(name, _)| (*name).to_owned()).zip(kinds).collect();
    for filter in ["", "path = 2", "path = none"] {
        assert_eq!(attributes(study.table(filter, json!({ "described": true })).1), expected, "{filter}");
    }
    let (rows, _) = study.table("path = 2", json!({ "described": true }));
    assert_eq!((rows[0].get("attribute.days"), &rows[0]["attribute.ki67"]), (None, &json!("100")));
    // A released program converts each value of a column of numbers.
    let (rows, end) = study.table("", json!({}));
    assert_eq!(rows[2]["attribute.days"], "[Not Available]");
    assert_eq!(attributes(end)[..2], [("code".to_owned(), ColumnKind::Text), ("days".to_owned(), ColumnKind::Text)]);
    study.set(0, "days", "long");
    assert!(study.table("", json!({ "described": true })).1.notes[0].contains("such as 'long'"));
}

#[test]
fn a_correction_loses_nothing_and_outlasts_the_next_sheet() {
    let mut study = Study::new();
    study.attach(&SHEET);
    study.correct(json!({ "missing": ["na"] }));
    study.correct(json!({ "columns": ["CODE"], "type": "number", "position": 1 }));
    study.attach(&SHEET);
    assert_eq!([study.keys("region is empty"), study.keys("code = 1.1")], ["1", "01"]);
    assert_eq!(study.select("").columns.described.keys().next().unwrap(), "code");
    study.correct(json!({ "columns": ["region"], "words": ["NA"] }));
    assert_eq!([study.keys("region is empty"), study.keys("region = NA")], ["", "1"]);
}

#[test]
fn a_stain_from_a_name_fills_no_column_of_a_sheet() {
    let mut study = Study::new();
    study.world.accept(Command::RecordContents {
        contents: vec![(study.slides[0].clone(), microtome_proto::material::Content::Slide { barcode: None })],
        shows_tissue: Vec::new(),
        dicom: Vec::new(),
    });
    assert_eq!(study.table("", json!({})).0[0]["stain"], "H&E");
    study.attach(&[("Stain", "|HE|CD8|")]);
    assert_eq!(study.table("", json!({})).0[0].get("stain"), None);
    assert_eq!([study.keys("stain = HE"), study.keys("stain is empty")], ["01", "03"]);
    assert!(study.select("stain = HE").notes[0].contains("only by their name"));
}

/// Everybody who read a file got the attributes that had come with it, and could find it by them.
#[test]
fn sent_attributes_have_no_more_readers_than_attached_ones() {
    let mut study = Study::new();
    let id = study.slides[1].clone();
    let mut record = study.world.material(&id);
    record.spec.terms.metadata.insert("patient".to_owned(), "P4711".to_owned());
    study.world.put::<Materials>(&id, &record);
    study.attach(&[("grade", "1|2|3|4")]);
    let record = study.world.material(&id);
    let target = ShareTarget::Space("lab".to_owned());
    let share =
        |attributes| Scope::Share { target: target.clone(), writes: false, hide: Redaction::Nothing, attributes };
    for (scope, expected) in [
        (Scope::Everything, "grade patient"),
        (share(true), "grade patient"),
        (share(false), ""),
        (
            Scope::Ticket {
                id: id.clone(),
                rights: microtome_proto::token::Right::WHOLE_FILE.into(),
                even_in_trash: false,
            },
            "",
        ),
        (Scope::Uploads, "patient"),
    ] {
        let caller = ADMIN.within(scope);
        let visible = VisibleAttributes::of(&study.world.view, &caller, Resource::Material(&id, &record)).unwrap();
        let names: Vec<_> = visible.shown(&record.spec.terms.metadata).into_keys().collect();
        assert_eq!(names.join(" "), expected, "{caller:?}");
    }
}

#[test]
fn the_last_sheet_is_undone_once_and_later_changes_stay() {
    let mut study = Study::new();
    let mut record = study.world.material(&study.slides[0]);
    record.spec.terms.metadata.insert("Site".to_owned(), "sent".to_owned());
    study.world.put::<Materials>(&study.slides[0], &record);
    study.attach(&[("grade", "1|2|3|4")]);
    let metadata = |study: &Study| -> Vec<_> {
        study.slides.iter().map(|id| study.world.material(id).spec.terms.metadata).collect()
    };
    let mut expected = metadata(&study);
    study.attach(&[("GRADE", "9||3|9"), ("site", "a|b||")]);
    study.set(3, "grade", "5");
    expected[3].insert(" grade".to_owned(), "5".to_owned());
    assert_eq!(study.undo().unwrap(), ["values that were set after the sheet, and stay: 1"]);
    assert_eq!(metadata(&study), expected);
    assert_eq!(study.undo(), None);
}

#[test]
fn an_erasure_takes_what_is_kept_for_an_undo() {
    let mut study = Study::new();
    study.attach(&[("surname", "Withdrawn|b|c|d")]);
    study.attach(&[("surname", "|||")]);
    let has_name =
        |study: &Study| study.world.view.values().any(|bytes| String::from_utf8_lossy(bytes).contains("Withdrawn"));
    assert!(has_name(&study));
    study.world.accept(Command::Deletion(DeletionCommand::Erase {
        cases: Vec::new(),
        materials: vec![study.slides[0].clone()],
    }));
    assert!(!has_name(&study));
    assert!(study.world.view.get_record::<EarlierValues>(&study.slides[0]).unwrap().is_none());
    study.undo().unwrap();
    assert_eq!(study.keys("surname is not empty"), "123");
}

#[test]
fn results_are_columns_like_the_others() {
    let mut study = Study::new();
    assert!(study.select_as(&ADMIN, "tissue.fraction > 0", None).err().unwrap().contains("no file has a result"));
    for (slide, fraction) in [(0, 0.5), (1, 0.1), (3, 0.3), (1, 0.9)] {
        study.analyse(slide, fraction);
    }
    study.attach(&SHEET);
    assert_eq!(study.keys("Tissue.Fraction > 0.4 and days > 1000"), "1");
    assert_eq!([study.keys("tissue.state = missing"), study.keys("tissue.fraction is empty")], ["2", "2"]);
    assert_eq!(study.sorted("tissue.fraction"), "1032");
    let misspelt = study.select_as(&ADMIN, "tissue.fraktion > 0", None).err().unwrap();
    assert!(misspelt.contains("the nearest is 'tissue.fraction'"), "{misspelt}");
    study.attach(&[("tissue.fraction", "1|0|0|0")]);
    assert_eq!(study.keys("tissue.fraction > 0.4"), "0", "an attribute keeps its name");
}

#[test]
fn a_table_says_where_values_come_from_if_a_pipeline_gave_none() {
    let mut study = Study::new();
    let run = study.world.submit(&[&study.slides[0].clone()]);
    let attempt = study.world.assign_run(&run, &study.node);
    let mut report = done(&run, attempt, &[]);
    if let Command::RunDone { result, .. } = &mut report {
        *result = json!({});
    }
    study.world.accept(report);
    let notes = |study: &Study| study.table("", json!({ "described": true })).1.notes.concat();
    assert!(notes(&study).contains("result.json"));
    study.analyse(1, 0.5);
    assert!(!notes(&study).contains("result.json"));
}
