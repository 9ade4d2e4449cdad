//! Batches that get their runs step by step.

use super::runs_batches_and_schedules::{batch_over, done};
use crate::{
    answers::batches::seconds_left,
    compute::{
        batches::{selection::BatchSelection, steps},
        pipelines::resolve::ResolvedPipeline,
        selection::{Selected, Selector},
    },
    data::{
        commands::{
            command::Command,
            pipelines::{NewBatch, PipelineCommand},
        },
        records::{
            batches::{BatchesWithBacklog, NewBacklog},
            materials::Materials,
            runs::{RunOptions, WaitingRuns},
        },
        state::{pagination::PresentError, reader::TableReader as _},
    },
    laboratory::search::{index::SearchIndex, visible::VisibleIndex},
    people::access::{Action, Subject},
    tests::test_cluster::TestCluster,
};
use microtome_proto::{
    BatchId, MaterialId, RunId, ScheduleId,
    batch::{CreateBatch, Tally},
    limits::BATCH_FILES_MAX,
};

impl TestCluster {
    pub(crate) fn select(&self, caller: &Subject, selector: &Selector) -> Result<Selected, PresentError> {
        let mut index = SearchIndex::default();
        for (key, record) in &self.view {
            index.update(&self.view, key, Some(record))?;
        }
        selector.select(&VisibleIndex::new(&index, &self.view, caller, Action::Read)?, &self.view)
    }

    /// Returns the files that a schedule would start with, if its pipeline took up to ten of any kind.
    pub(super) fn scheduled_inputs(&self, caller: Subject, request: CreateBatch) -> Result<Vec<MaterialId>, String> {
        let mut selection = BatchSelection::new(
            caller,
            request.clone(),
            RunOptions::default(),
            &ResolvedPipeline::BuiltIn(request.pipeline.leak()),
        );
        selection.inputs.max = 10;
        selection.backlog.takes_only_slides = false;
        selection.schedule = Some(ScheduleId::from_counter(999));
        let batch = self.selected(selection).batch(None)?;
        let later = batch.backlog.iter().flat_map(|backlog| &backlog.sequences);
        Ok(later
            .map(|sequence| steps::file_at(&self.view, *sequence).unwrap().unwrap().0)
            .chain(batch.inputs)
            .collect())
    }

    pub(super) fn batch_steps(&self) -> Vec<Command> {
        let planned = self
            .view
            .scan_keys::<BatchesWithBacklog>(&[], None)
            .filter_map(|id| steps::plan(&self.view, &id.unwrap(), self.at()).unwrap());
        planned.map(|planned| Command::Pipeline(PipelineCommand::ContinueBatch(planned.step))).collect()
    }

    pub(crate) fn continue_batches(&mut self) {
        for command in self.batch_steps() {
            self.accept(command);
        }
    }

    fn start_backlog(&mut self, files: &[MaterialId], repeats: usize) -> BatchId {
        let sequences: Vec<_> =
            files.iter().map(|id| self.view.get_record::<Materials>(id).unwrap().unwrap().sequence).collect();
        let backlog = Some(NewBacklog { sequences: sequences.repeat(repeats), ..NewBacklog::default() });
        self.start_batch(NewBatch { backlog, force: repeats > 1, ..batch_over(&[]) })
    }

    fn waiting_runs(&self) -> usize {
        self.view.scan_keys::<WaitingRuns>(&[], None).count()
    }
}

#[test]
fn a_million_files_put_a_thousand_runs_into_the_queue() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let file = world.stored(10, 1, &[&nodes[0]]);
    let batch = world.start_backlog(&[file], BATCH_FILES_MAX);
    // A leader that is replaced may propose the same step as its successor.
    for command in [world.batch_steps(), world.batch_steps()].concat() {
        world.accept(command);
    }
    assert_eq!(world.waiting_runs(), 1_000);
    assert_eq!(world.batch(&batch).runs.open(), 1_000_000);
    assert!(world.batch_steps().is_empty());
    world.accept(Command::Pipeline(PipelineCommand::CancelBatch { batch: batch.clone() }));
    assert_eq!(world.waiting_runs(), 0);
    assert_eq!(world.batch(&batch).runs.canceled, 1_000_000);
}

#[test]
fn a_repeated_batch_waits_for_the_first_and_does_what_that_leaves() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let files = [1, 2, 3].map(|size| world.stored(size, 1, &[&nodes[0]]));
    let first = world.start_backlog(&files, 1);
    let second = world.start_backlog(&files, 1);
    world.continue_batches();
    assert_eq!(world.waiting_runs(), 3);
    assert!(world.batch_steps().is_empty());
    let run = RunId::from_counter(1);
    let attempt = world.assign_run(&run, &nodes[0]);
    world.accept(done(&run, attempt, &[]));
    world.accept(Command::Pipeline(PipelineCommand::CancelBatch { batch: first }));
    world.accept(Command::TrashMaterial { material: files[2].clone() });
    world.continue_batches();
    let batch = world.batch(&second);
    assert_eq!(batch.runs, Tally { total: 2, done: 1, earlier: 1, ..Tally::default() });
    assert_eq!(batch.backlog.unwrap().skipped["deleted since it was selected"], 1);
    assert_eq!(world.waiting_runs(), 1);
}

#[test]
fn the_time_left_follows_the_runs_that_a_batch_has_waited_for() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let files = [1, 2, 3, 4].map(|size| world.stored(size, 1, &[&nodes[0]]));
    let mut batches = Vec::new();
    // Each run takes 10 s. The second batch finds one result ready, and waits for the others.
    for (number, expected) in [(1, 30), (2, 20), (3, 10)] {
        batches.push(world.start_backlog(&files, 1));
        world.continue_batches();
        assert_eq!(seconds_left(&world.batch(batches.last().unwrap())), None);
        let run = RunId::from_counter(number);
        let attempt = world.assign_run(&run, &nodes[0]);
        world.advance(10, &[&nodes[0]]);
        world.accept(done(&run, attempt, &[]));
        world.continue_batches();
        for batch in &batches {
            assert_eq!(seconds_left(&world.batch(batch)), Some(expected), "{batch} after {run}");
        }
    }
}

#[test]
fn a_result_of_earlier_detectors_says_so_and_is_made_again() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let files = [world.stored(1, 1, &[&nodes[0]])];
    world.start_batch(batch_over(&[&files[0]]));
    let run = RunId::from_counter(1);
    let attempt = world.assign_run(&run, &nodes[0]);
    let mut report = done(&run, attempt, &[]);
    if let Command::RunDone { result, .. } = &mut report {
        *result = serde_json::json!({ "fraction": 0.5, "warnings": ["its own"] });
    }
    world.accept(report);
    let shown = world.snapshot().run(&Subject::administrator(), &run).unwrap().unwrap();
    let warnings = &shown.result.unwrap()["warnings"];
    assert!(warnings[0].as_str().unwrap().contains("earlier version") && warnings[1] == "its own", "{warnings}");
    world.start_backlog(&files, 1);
    world.continue_batches();
    assert_eq!(world.waiting_runs(), 1);
}
