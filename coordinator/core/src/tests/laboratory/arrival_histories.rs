//! Seeded histories: senders send, repeat, rename and complete slides, while a rule files them, people correct them,
//! schedules fire and nodes are lost.

use super::arrival_checker::{self, SlideTruth};
use crate::{
    data::{
        commands::{
            accounts::AccountCommand,
            annotations::{AnnotationEdit, AnnotationEdits},
            arrivals::{ArrivalCommand, Comparison},
            command::Command,
            deletions::{DeletionCommand, Way},
            intake::IntakeCommand,
            outcome::Outcome,
            pipelines::PipelineCommand,
        },
        encoding::{participation::DeletedWith, stored_records::Table},
        records::{
            arrivals::UnsettledUploads,
            cases::Cases,
            intake::PendingIntake,
            materials::{
                Materials, PendingInspections,
                lineage::{Scale, Via},
            },
            runs::WaitingRuns,
            schedules::Schedules,
        },
        state::{catalog::TABLES, reader::TableReader as _},
    },
    laboratory::intake::plan::next_step,
    tests::{
        compute::batch_inputs_and_outputs::{in_space, on_arrival},
        invariants,
        people::accounts,
        support::{create, histories, lab, owned, remove, replica_gone, token_of, under},
        test_cluster::TestCluster,
    },
};
use microtome_proto::{
    CaseId, MaterialId, NodeId, arrival::ArrivedFile, batch::CreateBatch, internal::InventoryEntry, material::Content,
    space::FilesQuery,
};
use proptest::prelude::*;
use serde_json::{from_value, json};

const SLIDES: usize = 4;
const PIPELINES: [&str; 2] = ["tissue", "nuclei"];

/// Slide 0 comes by `put`, 1 by `watch`, 2 by S3 and 3 by C-STORE.
#[derive(Debug, Clone, Copy)]
enum Step {
    Mirror,
    SendBlindly,
    Rename,
    Complete,
    Correct,
    TakeOut,
    Annotate,
    Announce,
    Settle,
    File,
    Analyse,
    LoseNode,
}

struct Laboratory {
    world: TestCluster,
    node: NodeId,
    other_case: CaseId,
    slides: [SlideTruth; SLIDES],
    renames: [usize; SLIDES],
}

impl Laboratory {
    fn new() -> Self {
        let mut world = TestCluster::new();
        let node = world.node("first", None);
        world.accept(accounts::create_user("root", true));
        let leader = accounts::user(&mut world, "leader");
        let team = accounts::team(&mut world, &leader);
        let other_case = accounts::case(&mut world, &team);
        let examples = json!([{ "text": "S26-01234_A1.svs", "accession": "S26-01234" }]);
        let rule = json!({ "examples": examples, "from_members": true, "spaces": ["lab"], "notify": [] });
        world.accept(Command::Intake(IntakeCommand::SetRule { team, rule: from_value(rule).unwrap() }));
        for pipeline in PIPELINES {
            world.create_schedule(on_arrival(CreateBatch { pipeline: pipeline.to_owned(), ..in_space("lab") }));
        }
        let slides =
            std::array::from_fn(|slide| SlideTruth { hashes: vec![format!("{slide}-0")], ..SlideTruth::default() });
        Self { world, node, other_case, slides, renames: [0; SLIDES] }
    }

    fn key(&self, slide: usize) -> String {
        format!("{}/S26-0000{slide}_A1.svs", self.renames[slide])
    }

    fn keys<T: Table>(&self) -> Vec<T::Key> {
        self.world.view.scan_keys::<T>(&[], None).map(Result::unwrap).collect()
    }

    fn ask(&self, slide: usize) -> Option<ArrivedFile> {
        let query = FilesQuery { prefix: Some(self.key(slide)), ..FilesQuery::default() };
        let files = self.world.snapshot().arrivals(&token_of(&lab()), "lab", &query).unwrap().items;
        files.into_iter().find(|file| self.slides[slide].hashes.last() == Some(&file.blake3))
    }

    fn send(&mut self, slide: usize, continues: Option<MaterialId>) {
        let size = self.slides[slide].hashes.len() as u64;
        let Command::CreateMaterial(mut new) =
            owned(&lab(), under("lab", &self.key(slide), None, create(size, 1, &self.node)))
        else {
            panic!()
        };
        new.spec.name = format!("S26-0000{slide}_A1.svs");
        new.spec.lineage.continues = continues;
        match slide {
            1 => new.spec.lineage.path = Some(self.key(slide)),
            2 => new.spec.lineage.via = Some(Via::S3("share-1".parse().unwrap())),
            3 => new.spec.lineage.via = Some(Via::Dicom("SCANNER".to_owned())),
            _ => {}
        }
        let Outcome::Material { material, generation, .. } = self.world.accept(Command::CreateMaterial(new)) else {
            panic!()
        };
        let truth = &mut self.slides[slide];
        truth.identity.get_or_insert(self.world.material(&material).identity(&material));
        truth.was_called_present = true;
        let blake3 = truth.hashes.last().unwrap().clone();
        self.world.accept(Command::ReplicaVerified { material, node: self.node.clone(), generation, size, blake3 });
    }

    /// Does what the leader does with the help of nodes.
    fn settle(&mut self) {
        for upload in self.keys::<UnsettledUploads>() {
            let record = self.world.material(&upload);
            let mut found = Comparison::Completes(Scale { from: [1, 1], to: [2, 2] });
            if record.spec.lineage.is_repeat {
                let material = record.spec.lineage.continues.unwrap();
                if !self.world.snapshot().is_present(&material, &self.world.material(&material)).unwrap() {
                    let twin = InventoryEntry {
                        material,
                        generation: record.replicas[0].generation,
                        size: record.size,
                        blake3: record.blake3.unwrap(),
                        description: None,
                    };
                    self.world.accept(Command::ReconcileInventory {
                        node: self.node.clone(),
                        lost: Vec::new(),
                        held: vec![twin],
                    });
                }
                found = Comparison::Equal;
            }
            self.world.accept(Command::Arrival(ArrivalCommand::Settle { upload, found }));
        }
    }

    fn file(&mut self) {
        let contents =
            self.keys::<PendingInspections>().into_iter().map(|id| (id, Content::Slide { barcode: None })).collect();
        self.world.accept(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
        for id in self.keys::<PendingIntake>() {
            if let Some(command) = next_step(&self.world.view, &id, Some(Default::default())).unwrap() {
                self.world.accept(command);
            }
        }
    }

    fn analyse(&mut self) {
        self.world.advance(3, &[&self.node]);
        self.world.fire_due();
        for (_, run) in self.keys::<WaitingRuns>() {
            self.world.assign_run(&run, &self.node);
            self.world.finish(&run);
        }
    }

    fn take(&mut self, step: Step, slide: usize) {
        if matches!(step, Step::Settle | Step::Rename | Step::Complete | Step::LoseNode) {
            self.settle();
        }
        match (step, self.ask(slide)) {
            (Step::Mirror, Some(file)) if file.is_present => self.slides[slide].was_called_present = true,
            (Step::Mirror | Step::SendBlindly, _) => self.send(slide, None),
            (Step::Rename, Some(ArrivedFile { material, key: from, .. })) if slide < 2 => {
                self.renames[slide] += 1;
                self.world.accept(Command::Arrival(ArrivalCommand::Rename { material, from, to: self.key(slide) }));
            }
            (Step::Complete, Some(file)) if slide != 2 && file.is_present => {
                self.slides[slide].hashes.push(format!("{slide}-{}", file.size));
                self.send(slide, Some(file.material));
            }
            (Step::Correct, Some(file)) => self.move_by_hand(slide, file.material, Some(self.other_case.clone())),
            (Step::TakeOut, Some(file)) if file.has_left => self.move_by_hand(slide, file.material, None),
            (Step::Annotate, Some(ArrivedFile { material, .. })) => {
                let feature = json!({ "geometry": { "type": "Point", "coordinates": [1, 2] } }).to_string();
                let edits = vec![AnnotationEdit { id: material.to_string(), replaces: None, feature: Some(feature) }];
                self.world.accept(Command::Annotate(AnnotationEdits { material, author: "leader".to_owned(), edits }));
            }
            (Step::Announce, _) => self.announce(slide),
            (Step::File, _) => self.file(),
            (Step::Analyse, _) => self.analyse(),
            (Step::LoseNode, _) => {
                self.world.accept(remove(&self.node, true));
                self.node = self.world.node(&format!("after-{}", self.node), None);
                self.slides.iter_mut().for_each(|slide| slide.was_called_present = false);
            }
            _ => {}
        }
    }

    fn announce(&mut self, slide: usize) {
        let announcement = json!({ "accession": format!("S-26-0000{slide}"), "slides": [{ "barcode": format!("S26-0000{slide}_A1") }] });
        self.world.accept(Command::Intake(IntakeCommand::Announce {
            team: "t-1".parse().unwrap(),
            announcement: from_value(announcement).unwrap(),
            created_by: "leader".to_owned(),
        }));
    }

    fn move_by_hand(&mut self, slide: usize, material: MaterialId, case: Option<CaseId>) {
        self.slides[slide].put_by_person = Some(case.clone());
        self.world.accept(Command::MoveToCase { material, case });
    }

    fn delete_everything(&mut self) {
        for id in self.keys::<Materials>() {
            let replicas = self.world.material(&id).replicas;
            self.world
                .accept(Command::Deletion(DeletionCommand::DeleteFile { material: id.clone(), way: Way::ForGood }));
            for replica in replicas {
                self.world.accept(replica_gone(&id, &replica.node, replica.generation));
            }
            self.world.accept(Command::PurgeAnnotations { material: id, records: 1_000 });
        }
        for case in self.keys::<Cases>() {
            self.world.accept(Command::Account(AccountCommand::DeleteCase { case }));
        }
        for schedule in self.keys::<Schedules>() {
            self.world.accept(Command::Pipeline(PipelineCommand::Unschedule { schedule }));
        }
    }
}

fn steps() -> impl Strategy<Value = Vec<(Step, usize)>> {
    use Step::*;
    let kinds = vec![
        Mirror,
        Mirror,
        SendBlindly,
        Rename,
        Complete,
        Complete,
        Correct,
        TakeOut,
        Annotate,
        Announce,
        Settle,
        File,
        Analyse,
        LoseNode,
    ];
    prop::collection::vec((prop::sample::select(kinds), 0..SLIDES), 10..70)
}

proptest! {
    #![proptest_config(histories(12, 32))]

    #[test]
    fn a_slide_stays_the_same_slide(steps in steps()) {
        let mut lab = Laboratory::new();
        let calm = [Step::Settle, Step::File, Step::Analyse, Step::Analyse].map(|step| (step, 0));
        for (step, slide) in steps.into_iter().chain(calm) {
            lab.take(step, slide);
        }
        invariants::check(&lab.world.view);
        for slide in lab.slides.iter().filter(|slide| slide.identity.is_some()) {
            arrival_checker::check(&lab.world, slide, &PIPELINES);
        }

        lab.delete_everything();
        let parents = [DeletedWith::Material, DeletedWith::Case, DeletedWith::MaterialOrCase, DeletedWith::Schedule];
        for table in TABLES.iter().filter(|table| parents.contains(&table.participation.deleted_with)) {
            assert!(lab.world.view.keys().all(|key| key[0] != table.tag), "{} outlives its parent", table.name);
        }
    }
}
