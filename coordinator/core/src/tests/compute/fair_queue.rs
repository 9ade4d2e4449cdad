//! The order in which runs of several users and batches start.

use super::runs_batches_and_schedules::{batch_over, pipeline_command};
use crate::{
    data::{
        commands::{
            command::Command,
            outcome::Outcome,
            pipelines::{NewBatch, PipelineCommand},
        },
        records::{
            pipelines::Pipelines,
            runs::{RunOptions, Runs},
        },
        state::reader::TableReader as _,
    },
    tests::support::*,
};
use microtome_proto::{NodeId, RunId, capacity::RunCapacity, node::NodeReport, pipeline::Kind, run::Tails};
use serde_json::json;

/// Returns the numbers of the runs that start, in order.
fn start(world: &mut TestCluster) -> Vec<u64> {
    let number = |command| match command {
        Command::AssignRun { run, .. } => (1..100).find(|number| RunId::from_counter(*number) == run).unwrap(),
        command => panic!("{command:?}"),
    };
    world.plan_and_apply().into_iter().map(number).collect()
}

#[test]
fn users_share_the_slots_equally_however_many_batches_they_have() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 4;
    let n = world.nodes(1);
    let all: Vec<_> = (0..5).map(|_| world.stored_in_lab(&n[0])).collect();
    for owner in [None, None, Some(lab())] {
        world.start_batch(NewBatch { owner, force: true, ..batch_over(&all.iter().collect::<Vec<_>>()) });
    }
    assert_eq!(start(&mut world), [1, 11, 6, 12]);
    world.finish(&RunId::from_counter(11));
    assert_eq!(start(&mut world), [13]);
}

#[test]
fn a_single_run_takes_the_next_slot_of_a_long_batch() {
    let mut world = TestCluster::new();
    (world.limits.runs_per_node_max, world.limits.waiting_runs_max) = (1, 8);
    let n = world.nodes(1);
    let all: Vec<_> = (0..50).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    world.start_batch(batch_over(&all.iter().collect::<Vec<_>>()));
    assert_eq!(start(&mut world), [1]);
    let single = world.submit(&[&all[0]]);
    world.finish(&RunId::from_counter(1));
    assert_eq!(start(&mut world), [51]);
    world.finish(&single);
    assert_eq!(start(&mut world), [2]);
}

#[test]
fn a_users_priority_orders_only_their_own_runs() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 4;
    let n = world.nodes(1);
    let input = world.stored_in_lab(&n[0]);
    for (owner, priority) in [(None, 0), (Some(lab()), 0), (Some(lab()), 100), (None, 1)] {
        let options = RunOptions { priority, ..RunOptions::default() };
        world.start_batch(NewBatch { owner, options, force: true, ..batch_over(&[&input]) });
    }
    assert_eq!(start(&mut world), [4, 3, 1, 2]);
    for (owner, priority) in [(None, 0), (Some(lab()), 100)] {
        let options = RunOptions { priority, ..RunOptions::default() };
        world.start_batch(NewBatch { owner, options, force: true, ..batch_over(&[&input]) });
    }
    [3, 4].into_iter().for_each(|number| world.finish(&RunId::from_counter(number)));
    assert_eq!(start(&mut world), [5, 6]);
}

/// Installs a pipeline that needs this much memory, which takes one run. Returns the options of its runs.
fn install(world: &mut TestCluster, node: &NodeId, memory_mb: u64) -> RunOptions {
    let package = world.stored(5, 1, &[node]);
    let command = pipeline_command(PipelineCommand::Install { request: None, package, options: Default::default() });
    let Outcome::Pipeline { pipeline } = world.accept(command) else { panic!("no pipeline") };
    world.plan_and_apply();
    let run = world.view.get_record::<Pipelines>(&pipeline).unwrap().unwrap().run;
    let attempt = world.view.get_record::<Runs>(&run).unwrap().unwrap().attempt;
    let manifest = json!({
        "name": format!("m{memory_mb}"), "version": "1.0.0", "description": "", "kind": "process", "command": ["x"],
        "resources": { "memory_mb": memory_mb },
    });
    let result = json!({ "manifest": manifest, "form": {} });
    world.accept(Command::RunDone {
        run,
        attempt,
        outputs: Vec::new(),
        result,
        bytes_moved: 0,
        logs: Tails::default(),
    });
    RunOptions { package: Some(pipeline), ..RunOptions::default() }
}

#[test]
fn small_runs_do_not_keep_a_large_one_waiting() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 8;
    let n = world.nodes(1);
    let programs = RunCapacity { memory_mb: 24, kinds: vec![Kind::Process], ..RunCapacity::default() };
    world.beat_as(&n[0], NodeReport { programs: Some(Box::new(programs)), ..report(GIB) });
    let (small, large) = (install(&mut world, &n[0], 10), install(&mut world, &n[0], 20));
    let all: Vec<_> = (0..5).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    world.start_batch(NewBatch { options: small, ..batch_over(&all.iter().collect::<Vec<_>>()) });
    assert_eq!(start(&mut world), [3, 4]);
    world.start_batch(NewBatch { options: large, ..batch_over(&[&all[0]]) });
    world.finish(&RunId::from_counter(3));
    assert_eq!(start(&mut world), [0; 0]);
    world.finish(&RunId::from_counter(4));
    assert_eq!(start(&mut world), [8]);
}

#[test]
fn a_stream_of_single_runs_does_not_stop_a_batch() {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 1;
    let n = world.nodes(1);
    let all: Vec<_> = (0..3).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    world.start_batch(batch_over(&all.iter().collect::<Vec<_>>()));
    for expected in [1, 4, 2, 5, 6, 3] {
        assert_eq!(start(&mut world), [expected]);
        world.advance(1, &[&n[0]]);
        world.submit(&[&all[0]]);
        world.finish(&RunId::from_counter(expected));
    }
}

#[test]
fn a_run_fails_once_it_is_too_large_for_every_node() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (options, input) = (install(&mut world, &n[0], 20), world.stored(5, 1, &[&n[0]]));
    world.start_batch(NewBatch { options, ..batch_over(&[&input]) });
    let programs = RunCapacity { memory_mb: 10, kinds: vec![Kind::Process], ..RunCapacity::default() };
    world.beat_as(&n[0], NodeReport { programs: Some(Box::new(programs)), ..report(GIB) });
    let planned = world.plan();
    assert!(
        matches!(&planned[..], [Command::RunFailed { reason, .. }] if reason.contains("needs 20 MiB")),
        "{planned:?}"
    );
}
