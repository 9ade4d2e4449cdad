//! The order in which runs of several users and batches start.

use super::{runs_batches_and_schedules::batch_over, support::*};
use crate::core::{command::Command, pipelines::commands::NewBatch};
use microtome_proto::RunId;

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
    let all: Vec<_> = (0..5).map(|_| world.stored(5, 1, &[&n[0]])).collect();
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
