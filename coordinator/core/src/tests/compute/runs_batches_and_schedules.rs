//! Paused and split runs, pipelines, batches and schedules.

use crate::{
    compute::{
        batches::selection::BatchSelection,
        schedules::{self, cron},
        selection::Selector,
    },
    data::{
        commands::{
            command::Command,
            outcome::Outcome,
            pipelines::{NewBatch, PipelineCommand, ScheduledAction},
            runs::NewRun,
        },
        records::{
            batches::{BatchRecord, Batches},
            notifications::{NotificationSubject, Notifications},
            pipelines::{PipelineRecord, Pipelines},
            runs::RunOptions,
            schedules::{ScheduleRecord, Schedules},
        },
        state::reader::TableReader,
    },
    people::access::Subject,
    tests::{model::install_result, support::*},
};
use microtome_proto::{
    BatchId, Code, Generation, MaterialId, PipelineId, RunId, ScheduleId,
    batch::{BatchState, CreateBatch, CreateSchedule, Missed, Overlap, Tally},
    calibration::DETECTOR_VERSION,
    internal::{Order, RunBeat},
    node::NodeReport,
    pipeline::PipelineState,
    protocol::PROTOCOL,
    run::{Output, Progress, RunState, Shard, Tails},
};
use serde_json::json;

pub(crate) fn pipeline_command(command: PipelineCommand) -> Command {
    Command::Pipeline(command)
}

/// Returns the report of a node with the current protocol version.
fn current_report() -> NodeReport {
    NodeReport { protocol: PROTOCOL, ..report(100 * GIB) }
}

fn pause(run: &RunId) -> Command {
    pipeline_command(PipelineCommand::Pause { run: run.clone() })
}

fn resume(run: &RunId) -> Command {
    pipeline_command(PipelineCommand::Resume { run: run.clone() })
}

pub(crate) fn done(run: &RunId, attempt: Generation, outputs: &[&MaterialId]) -> Command {
    let outputs =
        outputs.iter().map(|created| Output { name: "part".to_owned(), material: (*created).clone() }).collect();
    let (result, logs) = (json!({ "method": { "version": DETECTOR_VERSION } }), Tails::default());
    Command::RunDone { run: run.clone(), attempt, outputs, result, bytes_moved: 0, logs }
}

pub(crate) fn failed(run: &RunId, attempt: Generation, reason: &str) -> Command {
    Command::RunFailed { run: run.clone(), attempt, reason: reason.to_owned(), logs: Tails::default() }
}

impl TestCluster {
    fn submit_as(&mut self, input: &MaterialId, options: RunOptions) -> RunId {
        let mut command = create_run(None, vec![input.clone()]);
        if let Command::CreateRun(NewRun { options: of_run, pipeline, .. }) = &mut command {
            (*of_run, *pipeline) = (options, "nuclei".to_owned());
        }
        match self.accept(command) {
            Outcome::Run { run } => run,
            outcome => panic!("{outcome:?}"),
        }
    }

    pub(super) fn start_batch(&mut self, batch: NewBatch) -> BatchId {
        match self.accept(pipeline_command(PipelineCommand::Batch { request: None, batch: Box::new(batch) })) {
            Outcome::Batch { batch } => batch,
            outcome => panic!("{outcome:?}"),
        }
    }

    pub(super) fn batch(&self, id: &BatchId) -> BatchRecord {
        self.view.get_record::<Batches>(id).unwrap().unwrap()
    }

    pub(crate) fn schedule(&self, id: &ScheduleId) -> ScheduleRecord {
        self.view.get_record::<Schedules>(id).unwrap().unwrap()
    }

    fn pipeline(&self, id: &PipelineId) -> PipelineRecord {
        self.view.get_record::<Pipelines>(id).unwrap().unwrap()
    }

    /// Fires due schedules and runs two planning rounds, so that the second assigns the runs created by the first.
    fn lead(&mut self) {
        for command in self.due() {
            self.apply(command);
        }
        self.continue_batches();
        for _ in 0..2 {
            for command in self.plan() {
                self.apply(command);
            }
        }
    }

    /// Returns the commands that a leader proposes for due schedules.
    pub(crate) fn due(&self) -> Vec<Command> {
        let at = self.at();
        let fire = |(due, schedule, record): (_, ScheduleId, _)| {
            let mut handled = Default::default();
            let action = if schedules::due::is_missed(&record, due, at) {
                ScheduledAction::Nothing { reason: "nobody led".to_owned() }
            } else {
                match schedules::due::prepare(&self.view, &record, at).unwrap() {
                    Err(reason) => ScheduledAction::Nothing { reason },
                    Ok(mut selection) => {
                        selection.schedule = Some(schedule.clone());
                        let mut selection = self.selected(selection);
                        handled = std::mem::take(&mut selection.handled);
                        schedules::due::scheduled_action(selection, &record)
                    }
                }
            };
            let (next_at, triggers) = (schedules::due::next(&record, at), record.triggers);
            pipeline_command(PipelineCommand::Fire { handled, schedule, due: Some(due), next_at, triggers, action })
        };
        schedules::due::due(&self.view, at).unwrap().into_iter().map(fire).collect()
    }

    pub(super) fn selected(&self, mut selection: BatchSelection) -> BatchSelection {
        let selected = selection
            .selection()
            .map(|wanted| self.select(&selection.caller, &Selector::new(&wanted).unwrap()).unwrap());
        selection.collect(&self.view, selected.unwrap_or_default()).unwrap();
        selection
    }

    /// Completes an assigned run.
    pub(crate) fn finish(&mut self, run: &RunId) {
        let attempt = self.run(run).attempt;
        self.accept(done(run, attempt, &[]));
    }
}

pub(crate) fn batch_over(inputs: &[&MaterialId]) -> NewBatch {
    NewBatch {
        name: "nightly".to_owned(),
        pipeline: "tissue".to_owned(),
        inputs: inputs.iter().map(|input| (*input).clone()).collect(),
        parameters: json!({}),
        options: RunOptions::default(),
        force: false,
        backlog: None,
        retry_failed: false,
        run_parameters: Vec::new(),
        owner: None,
        group_size: None,
        request_hash: String::new(),
        notify: vec!["mailto:ada@lab.example".to_owned()],
        notify_failures_only: false,
        together: false,
    }
}

#[test]
fn a_run_can_be_paused_and_resumed_until_it_finalizes() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let run = world.submit(&[&m]);
    assert_eq!(world.rejected(resume(&run)), Code::Conflict);
    world.accept(pause(&run));
    assert_eq!(world.plan(), [], "a paused run is not assigned");
    world.accept(resume(&run));
    let attempt = world.assign_run(&run, &n[0]);
    for state in [RunState::Initializing, RunState::Running] {
        assert_eq!(world.run(&run).state, state);
        world.accept(pause(&run));
        world.accept(pause(&run));
        assert_eq!(world.run(&run).state, RunState::Paused);
        world.accept(resume(&run));
        assert_eq!(world.run(&run).state, state, "it resumes in the same state");
        world.accept(Command::RunStarted { run: run.clone(), attempt });
    }
    world.accept(pipeline_command(PipelineCommand::Finalizing { run: run.clone(), attempt }));
    assert_eq!(world.run(&run).state, RunState::Finalizing);
    assert_eq!(world.rejected(pause(&run)), Code::Conflict);
    world.finish(&run);
    for command in [pause(&run), resume(&run), Command::CancelRun { run }] {
        assert_eq!(world.rejected(command), Code::Conflict);
    }
}

/// Pausing lets another run go first without losing progress.
#[test]
fn a_paused_run_keeps_its_node_and_releases_its_slot() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 1;
    let n = world.nodes(1);
    let m = world.stored(5, 1, &[&n[0]]);
    let (first, second) = (world.submit(&[&m]), world.submit(&[&m]));
    world.plan_and_apply();
    let attempt = world.run(&first).attempt;
    let beat = |held| RunBeat { run: first.clone(), attempt, progress: Progress::default(), bytes_moved: 0, held };
    world.beat_with(&n[0], current_report(), vec![], vec![beat(false)]);
    assert_eq!(world.orders(&n[0]), []);
    world.accept(pause(&first));
    let hold = |hold| Order::Hold { run: first.clone(), attempt, hold };
    assert_eq!(world.orders(&n[0]), [hold(true)]);
    world.beat_with(&n[0], current_report(), vec![], vec![beat(true)]);
    assert_eq!(world.orders(&n[0]), [], "it is paused");
    assert_eq!(world.plan_and_apply(), [Command::AssignRun { run: second, node: n[0].clone() }]);
    world.accept(resume(&first));
    assert!(world.orders(&n[0]).contains(&hold(false)));
    assert_eq!(world.run(&first).attempt, attempt);
    // If its node dies it stays paused, and restarts when resumed.
    world.accept(pause(&first));
    world.accept(Command::RequeueRun { run: first.clone(), attempt, reason: "its node died".to_owned() });
    assert_eq!((world.run(&first).state, world.run(&first).node), (RunState::Paused, None));
    world.accept(resume(&first));
    assert_eq!(world.run(&first).state, RunState::Waiting);
}

#[test]
fn runs_start_by_priority_within_the_per_user_limit() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 3;
    world.limits.runs_per_user_max = 1;
    let n = world.nodes(1);
    let m = world.stored_in_lab(&n[0]);
    let mut submit = |priority, owner| {
        let mut command = create_run(None, vec![m.clone()]);
        if let Command::CreateRun(NewRun { options, owner: of_run, .. }) = &mut command {
            (options.priority, *of_run) = (priority, owner);
        }
        match world.accept(command) {
            Outcome::Run { run } => run,
            outcome => panic!("{outcome:?}"),
        }
    };
    let patient = submit(-5, None);
    let _usual = submit(0, Some(lab()));
    let second = submit(0, Some(lab()));
    let urgent = submit(9, None);
    let started: Vec<_> = world
        .plan_and_apply()
        .into_iter()
        .map(|command| match command {
            Command::AssignRun { run, .. } => run,
            command => panic!("{command:?}"),
        })
        .collect();
    assert_eq!(started.len(), 3);
    assert_eq!((&started[0], &started[2]), (&urgent, &patient));
    assert_eq!(world.run(&second).state, RunState::Waiting, "its owner has a run in progress");
}

#[test]
fn a_long_waiting_run_goes_to_a_node_without_its_inputs() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 1;
    let n = world.nodes(2);
    let m = world.stored(5, 1, &[&n[0]]);
    let (_busy, waits) = (world.submit(&[&m]), world.submit(&[&m]));
    world.plan_and_apply();
    world.advance(59, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[0], &n[1]]);
    world.beat_as(&n[1], current_report());
    assert_eq!(world.plan_and_apply(), [Command::AssignRun { run: waits, node: n[1].clone() }]);
}

fn split_run(world: &mut TestCluster) -> (Vec<microtome_proto::NodeId>, RunId, Vec<RunId>) {
    let n = world.nodes(3);
    n.iter().for_each(|node| world.beat_as(node, current_report()));
    let m = world.stored(5, 3, &[&n[0], &n[1], &n[2]]);
    let run = world.submit_as(&m, RunOptions { shards_max: 16, ..RunOptions::default() });
    assert_eq!(world.plan(), [pipeline_command(PipelineCommand::Split { run: run.clone(), shards: 3 })]);
    world.accept(pipeline_command(PipelineCommand::Split { run: run.clone(), shards: 3 }));
    let shards = world.run(&run).shards().to_vec();
    world.plan_and_apply();
    (n, run, shards)
}

#[test]
fn a_run_is_split_across_all_holders_and_merged_once() {
    let mut world = TestCluster::new();
    let (n, run, shards) = split_run(&mut world);
    let nodes: std::collections::BTreeSet<_> = shards.iter().map(|shard| world.run(shard).node).collect();
    assert_eq!(nodes.len(), 3, "one on each holder");
    let mut created = Vec::new();
    for (index, shard) in shards.iter().enumerate() {
        assert_eq!(world.run(&run).state, RunState::Running);
        let record = world.run(shard);
        let node = record.node.clone().unwrap();
        let order = world.orders(&node).into_iter().find_map(|order| match order {
            Order::Run { run, particulars, .. } if run == *shard => particulars.share,
            _ => None,
        });
        assert_eq!(order, Some(Shard { index: u32::try_from(index).unwrap(), count: 3 }));
        let (output, generation) = world.output(shard, record.attempt, &node);
        world.verify(&output, &node, generation);
        world.accept(done(shard, record.attempt, &[&output]));
        created.push(output);
    }
    assert_eq!(world.run(&run).state, RunState::Waiting, "queued for merging");
    world.plan_and_apply();
    let record = world.run(&run);
    let orders = world.orders(record.node.as_ref().unwrap());
    let Some(Order::Run { particulars, .. }) = orders.iter().find(|order| matches!(order, Order::Run { .. })) else {
        panic!("{orders:?}")
    };
    let merged: Vec<_> = particulars.parts.iter().flatten().map(|output| output.material.clone()).collect();
    assert_eq!(merged, created);
    world.finish(&run);
    assert!(created.iter().all(|created| world.material(created).is_deleted()), "shard outputs are deleted");
    assert_eq!(world.run(&run).state, RunState::Done);
    assert_eq!(n.len(), 3);
}

#[test]
fn a_failed_shard_fails_the_parent_and_cancels_the_others() {
    let mut world = TestCluster::new();
    let (_, run, shards) = split_run(&mut world);
    let attempt = world.run(&shards[1]).attempt;
    world.accept(failed(&shards[1], attempt, "no tissue"));
    let parent = world.run(&run);
    assert_eq!((parent.state, parent.reason.as_deref()), (RunState::Error, Some("part 2 of 3: no tissue")));
    assert_eq!(world.run(&shards[0]).state, RunState::Canceled);
    assert_eq!(world.plan(), []);
}

#[test]
fn a_split_run_is_paused_and_cancelled_with_its_shards() {
    let mut world = TestCluster::new();
    let (_, run, shards) = split_run(&mut world);
    world.accept(pause(&run));
    assert!(shards.iter().all(|shard| world.run(shard).state == RunState::Paused));
    world.accept(resume(&run));
    assert_eq!(world.run(&run).state, RunState::Running);
    assert!(shards.iter().all(|shard| world.run(shard).state == RunState::Initializing));
    world.accept(Command::CancelRun { run });
    assert!(shards.iter().all(|shard| world.run(shard).state == RunState::Canceled));
}

#[test]
fn a_pipeline_is_ready_when_its_package_was_examined() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let package = world.stored(5, 1, &[&n[0]]);
    world.beat_as(&n[0], current_report());
    let install = |package: &MaterialId| {
        pipeline_command(PipelineCommand::Install {
            request: None,
            package: package.clone(),
            options: Default::default(),
        })
    };
    let Outcome::Pipeline { pipeline } = world.accept(install(&package)) else { panic!() };
    let state =
        |world: &TestCluster| world.snapshot().pipelines(&Subject::administrator()).unwrap().last().unwrap().state;
    assert_eq!(state(&world), PipelineState::Initializing);
    assert_eq!(world.rejected(install(&package)), Code::Conflict);
    assert_eq!(world.rejected(delete(&package)), Code::Conflict, "it is the pipeline's now");
    world.plan_and_apply();
    assert_eq!(state(&world), PipelineState::Installing);
    let examine = |world: &mut TestCluster, pipeline: &PipelineId| {
        let run = world.pipeline(pipeline).run;
        let attempt = world.run(&run).attempt;
        let result = install_result("count", "1.0.0");
        let (outputs, logs) = (Vec::new(), Tails::default());
        world.accept(Command::RunDone { run: run.clone(), attempt, outputs, result, bytes_moved: 0, logs });
        world.run(&run)
    };
    assert_eq!(examine(&mut world, &pipeline).state, RunState::Done);
    assert_eq!(state(&world), PipelineState::Ready);
    let again = world.stored(5, 1, &[&n[0]]);
    let Outcome::Pipeline { pipeline: second } = world.accept(install(&again)) else { panic!() };
    world.plan_and_apply();
    let rejected = examine(&mut world, &second);
    assert!(rejected.reason.unwrap().contains("installed already, as p-1"));
    assert_eq!(state(&world), PipelineState::Error);

    let options = RunOptions { package: Some(pipeline.clone()), ..RunOptions::default() };
    let run = world.submit_as(&again, options);
    let uninstall = || pipeline_command(PipelineCommand::Uninstall { pipeline: pipeline.clone() });
    assert_eq!(world.rejected(uninstall()), Code::Conflict, "a run of it waits");
    world.accept(Command::CancelRun { run });
    world.accept(uninstall());
    assert!(world.material(&package).is_deleted(), "nothing is left of it");
    assert_eq!(world.rejected(uninstall()), Code::NotFound);
}

/// 100 files, 5 of them bad, give 95 results, 5 errors and one notification. A repeat does nothing unless it is forced.
#[test]
fn a_batch_does_nothing_twice_unless_it_is_forced() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let all: Vec<_> = (0..100).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    let inputs: Vec<_> = all.iter().collect();
    let first = world.start_batch(batch_over(&inputs));
    for nth in 1..=100 {
        let run = RunId::from_counter(nth);
        let attempt = world.assign_run(&run, &n[0]);
        let is_bad = nth % 20 == 0;
        world.accept(if is_bad { failed(&run, attempt, "not a slide") } else { done(&run, attempt, &[]) });
    }
    let record = world.batch(&first);
    assert_eq!(record.state, BatchState::Done);
    assert_eq!(record.runs, Tally { total: 100, done: 95, failed: 5, canceled: 0, earlier: 0 });
    let presented = world.snapshot().batch(&Subject::administrator(), &first).unwrap().unwrap();
    assert_eq!(presented.failures.len(), 5);
    assert!(presented.failures.iter().all(|failure| failure.reason == "not a slide"));
    let subjects: Vec<_> =
        world.view.scan_records::<Notifications>(&[], None).map(|entry| entry.unwrap().1.subject).collect();
    assert_eq!(subjects, [NotificationSubject::Batch(first)], "one for the whole batch");

    let second = world.start_batch(batch_over(&inputs));
    let record = world.batch(&second);
    assert_eq!((record.state, record.runs.earlier), (BatchState::Done, 100));
    assert_eq!(world.plan(), []);
    let forced = world.start_batch(NewBatch { force: true, ..batch_over(&inputs) });
    assert_eq!(world.batch(&forced).runs.open(), 100);
    world.accept(pipeline_command(PipelineCommand::CancelBatch { batch: forced.clone() }));
    let record = world.batch(&forced);
    assert_eq!((record.state, record.runs.canceled), (BatchState::Canceled, 100));
}

#[test]
fn deleted_outputs_are_recomputed() {
    let (mut world, n, m) = TestCluster::replicated(2);
    world.start_batch(batch_over(&[&m]));
    let run = RunId::from_counter(1);
    let attempt = world.assign_run(&run, &n[0]);
    let (output, generation) = world.output(&run, attempt, &n[0]);
    world.verify(&output, &n[0], generation);
    world.accept(done(&run, attempt, &[&output]));
    let again = world.start_batch(batch_over(&[&m]));
    assert_eq!(world.batch(&again).runs.earlier, 1);
    world.accept(delete(&output));
    let again = world.start_batch(batch_over(&[&m]));
    assert_eq!(world.batch(&again).runs.open(), 1);
}

pub(crate) fn every_minute(overlap: Overlap, missed: Missed, batch: CreateBatch) -> CreateSchedule {
    CreateSchedule {
        name: "nightly".to_owned(),
        cron: "* * * * *".to_owned(),
        on_arrival: false,
        after: None,
        batch,
        overlap,
        missed,
    }
}

impl TestCluster {
    pub(crate) fn create_schedule(&mut self, definition: CreateSchedule) -> ScheduleId {
        let is_timed = !definition.cron.is_empty();
        let next_at = is_timed.then(|| cron::next(&definition.cron, self.at()).unwrap()).flatten();
        let command = PipelineCommand::Schedule {
            parent: Box::default(),
            request: None,
            definition: Box::new(definition),
            owner: None,
            next_at,
        };
        match self.accept(pipeline_command(command)) {
            Outcome::Schedule { schedule } => schedule,
            outcome => panic!("{outcome:?}"),
        }
    }
}

#[test]
fn an_occurrence_fires_only_once() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let schedule =
        world.create_schedule(every_minute(Overlap::Replace, Missed::Skip, CreateBatch::of("tissue", vec![m])));
    assert_eq!(world.due(), []);
    world.advance(60, &[&n[0], &n[1]]);
    let fired = world.due();
    assert_eq!(fired.len(), 1);
    world.accept(fired[0].clone());
    // The previous leader's identical proposal arrives late.
    assert_eq!(world.rejected(fired[0].clone()), Code::StaleGeneration);
    let record = world.schedule(&schedule);
    let first = record.last_batch.clone().unwrap();
    assert!(record.next_at.unwrap() > world.at());
    assert_eq!(world.batch(&first).schedule, Some(schedule.clone()));
    // A minute later the first batch is still running and is replaced.
    world.advance(60, &[&n[0], &n[1]]);
    world.lead();
    assert_eq!(world.batch(&first).state, BatchState::Canceled);
    assert_ne!(world.schedule(&schedule).last_batch, Some(first));
}

#[test]
fn an_overlapping_occurrence_is_queued_or_skipped() {
    for overlap in [Overlap::Skip, Overlap::Queue] {
        let (mut world, n, m) = TestCluster::replicated(2);
        let other = world.stored(5, 2, &[&n[0], &n[1]]);
        let batch = CreateBatch { force: true, ..CreateBatch::of("tissue", vec![m, other]) };
        let schedule = world.create_schedule(every_minute(overlap, Missed::Skip, batch));
        world.advance(60, &[&n[0], &n[1]]);
        world.lead();
        let first = world.schedule(&schedule).last_batch.unwrap();
        world.advance(60, &[&n[0], &n[1]]);
        world.lead();
        let record = world.schedule(&schedule);
        assert_eq!((record.last_batch.as_ref(), record.queued), (Some(&first), overlap == Overlap::Queue));
        assert_eq!(record.reason.is_some(), overlap == Overlap::Skip);
        for nth in 1..=2 {
            world.finish(&RunId::from_counter(nth));
        }
        world.lead();
        let has_started = world.schedule(&schedule).last_batch != Some(first);
        assert_eq!(has_started, overlap == Overlap::Queue, "{overlap:?}");
    }
}

#[test]
fn missed_occurrences_are_skipped_or_fired_once() {
    for missed in [Missed::Skip, Missed::Once] {
        let (mut world, n, m) = TestCluster::replicated(2);
        let schedule = world.create_schedule(every_minute(Overlap::Skip, missed, CreateBatch::of("tissue", vec![m])));
        world.advance(600, &[&n[0], &n[1]]);
        world.lead();
        let record = world.schedule(&schedule);
        assert_eq!(record.last_batch.is_some(), missed == Missed::Once, "{missed:?}");
        assert_eq!(record.reason.is_some(), missed == Missed::Skip);
        assert!(record.next_at.unwrap() > world.at(), "the nine others are past");
    }
}

/// Older versions stored keys without normalising them.
#[test]
fn a_batch_prefix_matches_both_unicode_forms() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (composed, decomposed) = ("Caf\u{e9}/", "Cafe\u{301}/");
    for folder in [composed, decomposed, "Cafe/"] {
        let created = world.accept(under("lab", &format!("{folder}1.svs"), None, create(5, 1, &n[0])));
        let Outcome::Material { material, generation, .. } = created else { panic!() };
        world.verify(&material, &n[0], generation);
    }
    for (prefix, count) in [(composed, 2), (decomposed, 2), ("Caf", 3), ("", 3)] {
        let (space, prefix) = (Some("lab".to_owned()), prefix.to_owned());
        let definition = CreateBatch { space, prefix, ..CreateBatch::of("tissue", vec![]) };
        assert_eq!(
            world.scheduled_inputs(Subject::administrator(), definition.clone()).unwrap().len(),
            count,
            "{definition:?}"
        );
    }
}

#[test]
fn a_schedule_over_a_space_selects_only_new_files() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let mut store = |key: &str| {
        let Outcome::Material { material, generation, .. } =
            world.accept(under("scanner", key, None, create(5, 1, &n[0])))
        else {
            panic!()
        };
        world.verify(&material, &n[0], generation);
        material
    };
    let (old, new, _other) = (store("2026/a"), store("2026/b"), store("2025/c"));
    let definition = CreateBatch {
        space: Some("scanner".to_owned()),
        prefix: "2026/".to_owned(),
        ..CreateBatch::of("tissue", vec![])
    };
    let all = |world: &TestCluster, caller: Subject, force: bool| {
        let definition = CreateBatch { force, ..definition.clone() };
        world.scheduled_inputs(caller, definition)
    };
    assert_eq!(all(&world, Subject::administrator(), false), Ok(vec![old.clone(), new.clone()]));
    world.start_batch(batch_over(&[&old]));
    let run = RunId::from_counter(1);
    assert_eq!(all(&world, Subject::administrator(), false), Ok(vec![new.clone()]), "the other is being worked on");
    let attempt = world.assign_run(&run, &n[0]);
    world.accept(done(&run, attempt, &[]));
    assert_eq!(all(&world, Subject::administrator(), false), Ok(vec![new.clone()]));
    world.start_batch(batch_over(&[&new]));
    assert!(all(&world, Subject::administrator(), false).unwrap_err().contains("nothing to do: 2"));
    assert_eq!(all(&world, Subject::administrator(), true).unwrap().len(), 2);
    assert!(all(&world, Subject::anonymous(), true).unwrap_err().contains("no material"));
    // A cancelled run is not a previous result.
    world.accept(Command::CancelRun { run: RunId::from_counter(2) });
    assert_eq!(all(&world, Subject::administrator(), false), Ok(vec![new]));
}
