//! Random histories at a cluster and its standby, with a take-over and a merge.

use super::{Model, Step};
use crate::{
    apply::apply,
    changes::standby::{
        kinds::{KINDS, MIRRORED_TABLES},
        pages::RecordPage,
        receive::differences,
    },
    compute::batches::steps,
    data::{
        commands::{
            command::{Command, Proposal},
            deletions::{DeletionCommand, Way},
            outcome::Outcome,
            pipelines::{NewBatch, PipelineCommand},
            standby::{CopyTerms, StandbyCommand},
        },
        encoding::stored_records::{Table, stored_key, stored_record},
        records::{
            accounts::{Teams, Users},
            batches::{NewBacklog, RunsByBatch},
            cases::{Cases, DeletedCases},
            cluster::{Meta, MetaRecord},
            intake::PendingIntake,
            materials::{Materials, PendingConcatenations},
            runs::Runs,
            webhooks::{SpaceMessages, SpaceWebhooks},
        },
        state::{
            journal::Journal,
            reader::{StateReader as _, TableReader as _},
        },
    },
    storage::cluster::role::role,
    tests::{
        compute::runs_batches_and_schedules::batch_over,
        invariants,
        people::accounts::{create_case, create_team},
        support::{create, histories, verified},
    },
};
use microtome_proto::{
    BatchId, CaseId, ClusterId, MaterialId, TeamId, UserId,
    material::Content,
    standby::{OwnContents, StandBy},
};
use proptest::prelude::*;
use std::collections::BTreeSet;

struct Site {
    model: Model,
    journal: Journal,
    number: u64,
}

impl Site {
    fn new(number: u64) -> Self {
        let mut model = Model::new();
        let meta = MetaRecord { cluster: Some(ClusterId::from_random(number)), ..model.meta.clone() };
        let key = stored_key::<Meta>(&());
        model.view.insert(key.clone(), stored_record::<Meta>(&key, &meta).unwrap());
        Self { model, journal: Journal::new(MIRRORED_TABLES, number), number }
    }

    fn apply(&mut self, command: Command) -> Outcome {
        self.model.steps += 1;
        let (changes, outcome) = apply(&self.model.view, &Proposal { at: self.model.at(), by: None, command }).unwrap();
        for (key, record) in changes {
            self.journal.record(&key, record.as_deref());
            match record {
                Some(record) => self.model.view.insert(key, record),
                None => self.model.view.remove(&key),
            };
        }
        outcome
    }

    fn keys<T: Table>(&self) -> Vec<T::Key> {
        self.model.view.scan_keys::<T>(&[], None).map(Result::unwrap).collect()
    }

    fn work(&mut self, step: Step) {
        self.model.meta = self.model.view.get_record::<Meta>(&()).unwrap().unwrap();
        self.model.materials = self.keys::<Materials>();
        self.model.runs = self.keys::<Runs>().into_iter().rev().collect();
        self.model.users = self.keys::<Users>();
        self.model.teams = self.keys::<Teams>();
        self.model.cases = self.keys::<Cases>();
        let mut command = self.model.command(step);
        match &mut command {
            Command::Recovery(_) => return,
            Command::CreateMaterial(new) => new.id = Some(MaterialId::from_random(self.model.at(), self.number.into())),
            _ => {}
        }
        self.apply_and_upload(command);
    }

    /// Only complete files travel.
    fn apply_and_upload(&mut self, command: Command) {
        if let Outcome::Material { material, generation, .. } = self.apply(command)
            && let Some(file) = self.model.record(&material)
            && let Some(replica) = file.receiving()
        {
            self.apply(verified(&material, &replica.node, generation, file.size));
        }
    }

    fn command(&mut self, command: StandbyCommand) {
        assert_eq!(self.apply(Command::Standby(command)), Outcome::Done);
    }

    fn stand_by(&mut self, other: &Self, contents: OwnContents) {
        for material in self.keys::<PendingConcatenations>() {
            self.apply(Command::DeleteMaterial { material });
        }
        self.command(StandbyCommand::StandBy(StandBy { source: ClusterId::from_random(other.number), contents }));
        self.command(StandbyCommand::SetAside { records: usize::MAX, keep_s: 60 });
    }

    /// Returns whether it was the last.
    fn take_page(&mut self, other: &Self) -> bool {
        let position = role(&self.model.view).unwrap().unwrap().position;
        let page = RecordPage::read(&other.model.view, &other.journal, &position, other.model.at()).unwrap();
        let terms = CopyTerms { keep_s: 60, population_min: 1, population_max: 2 };
        let differences = differences(&self.model.view, page, terms).unwrap();
        let is_last = differences.to.is_complete();
        self.command(StandbyCommand::Take(Box::new(differences)));
        is_last
    }

    fn records(&self) -> BTreeSet<String> {
        let mut all = BTreeSet::new();
        for kind in KINDS.iter().filter(|kind| !kind.only_grows) {
            for (key, _) in self.model.view.scan(&[kind.tag], None).map(Result::unwrap) {
                all.extend(
                    (kind.export)(&self.model.view, &key)
                        .unwrap()
                        .map(|record| format!("{} {record}", key.escape_ascii())),
                );
            }
        }
        all
    }

    fn catch_up_with(&mut self, other: &Self) {
        while !self.take_page(other) {}
        let own = self.records();
        let others = other.records();

        let differing: Vec<_> = own.symmetric_difference(&others).collect();
        assert!(differing.is_empty(), "{differing:#?}");
        invariants::check_site(&self.model.view, true);
        assert_eq!(self.keys::<SpaceWebhooks>(), other.keys::<SpaceWebhooks>());
        assert_eq!(self.keys::<SpaceMessages>(), [], "a standby sends nothing");
    }

    fn finish_deletions(&mut self) {
        let deleted = self.keys::<DeletedCases>();
        for material in self.keys::<Materials>() {
            if self
                .model
                .record(&material)
                .and_then(|file| file.spec.terms.case)
                .is_some_and(|case| deleted.contains(&case))
            {
                self.apply(Command::DeleteMaterial { material });
            }
        }
    }

    fn uploads(&self) -> BTreeSet<MaterialId> {
        let is_upload =
            |id: &MaterialId| self.model.record(id).is_some_and(|file| file.is_mirrored() && file.origin.is_none());
        self.keys::<Materials>().into_iter().filter(is_upload).collect()
    }
}

#[test]
fn a_batch_that_came_equally_far_at_both_sites_lists_each_file_once() {
    let mut first = Site::new(1);
    let mut second = Site::new(2);
    first.apply_and_upload(create(10, 1, &first.model.nodes[0]));
    let file = first.keys::<Materials>().remove(0);
    let backlog = NewBacklog { sequences: vec![first.model.record(&file).unwrap().sequence], ..NewBacklog::default() };
    let batch = Box::new(NewBatch { backlog: Some(backlog), ..batch_over(&[]) });
    first.apply(Command::Pipeline(PipelineCommand::Batch { request: None, batch }));
    second.stand_by(&first, OwnContents::Replaced);
    second.catch_up_with(&first);
    second.command(StandbyCommand::TakeOver { force: false });

    let planned = steps::plan(&first.model.view, &BatchId::from_counter(1), first.model.at()).unwrap().unwrap();
    for site in [&mut first, &mut second] {
        site.apply(Command::Pipeline(PipelineCommand::ContinueBatch(planned.step.clone())));
    }
    let own_runs = second.keys::<RunsByBatch>();
    first.stand_by(&second, OwnContents::Merged);
    while !second.take_page(&first) {}
    assert_eq!(second.keys::<Runs>().len(), 2);
    assert_eq!(second.keys::<RunsByBatch>(), own_runs);
    first.catch_up_with(&second);
}

#[test]
fn a_case_that_returns_before_its_files_were_deleted_has_them_at_the_standby() {
    let mut first = Site::new(1);
    let mut second = Site::new(2);
    first.apply(Command::Deletion(DeletionCommand::SetPeriod { keep_s: Some(86_400) }));
    first.apply(create_team(&UserId::from_counter(1)));
    first.apply(create_case(&TeamId::from_counter(1), "S26-1", ""));
    let case = CaseId::from_counter(1);
    first.apply_and_upload(create(10, 1, &first.model.nodes[0]));
    let material = first.keys::<Materials>().remove(0);
    first.apply(Command::MoveToCase { material: material.clone(), case: Some(case.clone()) });
    let contents = vec![(material, Content::Slide { barcode: None })];
    first.apply(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
    assert_eq!(first.keys::<PendingIntake>().len(), 1);
    second.stand_by(&first, OwnContents::Replaced);
    second.catch_up_with(&first);

    first.apply(Command::Deletion(DeletionCommand::DeleteCase { case: case.clone(), way: Way::Recent }));
    while !second.take_page(&first) {}
    assert!(second.uploads().is_empty());
    first.apply(Command::Deletion(DeletionCommand::Undo { case: Some(case), materials: Vec::new() }));
    second.catch_up_with(&first);
    assert_eq!(second.uploads().len(), 1);
}

#[test]
fn a_pipeline_keeps_its_package_although_the_first_site_has_removed_it() {
    let mut first = Site::new(1);
    let mut second = Site::new(2);
    first.apply_and_upload(create(10, 1, &first.model.nodes[0]));
    let package = first.keys::<Materials>().remove(0);
    let install = PipelineCommand::Install { request: None, package: package.clone(), options: Default::default() };
    let Outcome::Pipeline { pipeline } = first.apply(Command::Pipeline(install)) else { panic!() };
    // A held package outlasts its pipeline.
    let mut held = first.model.record(&package).unwrap();
    held.hold.legal_hold = Some("Claim".to_owned());
    let key = stored_key::<Materials>(&package);
    first.model.view.insert(key.clone(), stored_record::<Materials>(&key, &held).unwrap());
    second.stand_by(&first, OwnContents::Replaced);
    while !second.take_page(&first) {}
    second.command(StandbyCommand::TakeOver { force: false });

    first.apply(Command::Pipeline(PipelineCommand::Uninstall { pipeline: pipeline.clone() }));
    first.stand_by(&second, OwnContents::Merged);
    while !second.take_page(&first) {}
    assert_eq!(second.model.record(&package).unwrap().package_of, Some(pipeline));
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 0, ..histories(3, 8) })]

    #[test]
    fn both_sites_end_with_the_same_records_and_no_new_file_is_lost(
        steps in proptest::collection::vec(any::<Step>(), 700),
    ) {
        let mut first = Site::new(1);
        let mut second = Site::new(2);
        for command in first.model.missing_webhooks() {
            first.apply(command);
        }
        steps[..50].iter().for_each(|step| second.work(*step));
        steps[50..150].iter().for_each(|step| first.work(*step));
        second.stand_by(&first, OwnContents::Replaced);
        for step in &steps[150..400] {
            first.work(*step);
            if step.is_multiple_of(3) {
                second.take_page(&first);
            }
            if step.is_multiple_of(251) {
                first.journal = Journal::new(MIRRORED_TABLES, u64::from(*step) + 3);
            }
        }
        first.finish_deletions();
        second.catch_up_with(&first);
        let common = first.uploads();
        steps[400..450].iter().for_each(|step| second.work(*step));
        assert_eq!(second.uploads(), common);

        second.command(StandbyCommand::TakeOver { force: false });
        steps[450..575].iter().for_each(|step| first.work(*step));
        steps[575..].iter().for_each(|step| second.work(*step));
        second.finish_deletions();
        let new = &(&first.uploads() | &second.uploads()) - &common;
        first.stand_by(&second, OwnContents::Merged);
        while !second.take_page(&first) {}
        invariants::check_site(&second.model.view, true);
        first.catch_up_with(&second);
        assert!(new.is_subset(&first.uploads()));
    }
}
