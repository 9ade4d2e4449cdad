//! Where runs go, and what they say while they wait.

use crate::{
    data::commands::{command::Command, outcome::Outcome},
    people::access::Subject,
    tests::support::{GIB, TestCluster, create_run, remove, report, schedule},
};
use microtome_proto::{
    MaterialId, NodeId, RunId,
    node::{NodeReport, Scheduling},
    run::RunState,
};

/// Two nodes with one slot and one material each.
fn two_nodes() -> (TestCluster, Vec<NodeId>, Vec<MaterialId>) {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 1;
    let n = world.nodes(2);
    let materials = n.iter().map(|node| world.stored(5, 1, &[node])).collect();
    (world, n, materials)
}

fn assigned(run: &RunId, node: &NodeId) -> [Command; 1] {
    [Command::AssignRun { run: run.clone(), node: node.clone() }]
}

#[track_caller]
fn assert_reason(world: &TestCluster, run: &RunId, text: &str) {
    let reason = world.snapshot().run(&Subject::administrator(), run).unwrap().unwrap().reason.unwrap();
    assert!(reason.contains(text), "{reason}");
}

#[test]
fn a_run_does_not_wait_for_a_holder_that_will_not_take_it() {
    let changes: [fn(&mut TestCluster, &NodeId); 4] = [
        |world, node| world.beat_as(node, NodeReport { runs_max: Some(0), ..report(100 * GIB) }),
        |world, node| world.beat_as(node, NodeReport { disk_full: true, ..report(100 * GIB) }),
        |world, node| world.beat_as(node, report(GIB)),
        |world, node| schedule(world, node, Scheduling::Cordoned),
    ];
    for change in changes {
        let (mut world, n, m) = two_nodes();
        change(&mut world, &n[0]);
        let run = world.submit(&[&m[0]]);
        assert_eq!(world.plan(), assigned(&run, &n[1]));
    }
}

#[test]
fn a_run_with_a_busy_holder_yields_only_to_local_runs_of_its_own_time_and_priority() {
    let (mut world, n, m) = two_nodes();
    world.submit(&[&m[0]]);
    world.plan_and_apply();
    let [far, near] = [0, 1].map(|nth| world.submit(&[&m[nth]]));
    world.advance(61, &[&n[0], &n[1]]);
    world.submit(&[&m[1]]);
    for run in [near, far] {
        assert_eq!(world.plan_and_apply(), assigned(&run, &n[1]));
        world.finish(&run);
    }
    let Command::CreateRun(mut urgent) = create_run(None, vec![m[0].clone()]) else { panic!() };
    urgent.options.priority = 1;
    let Outcome::Run { run } = world.accept(Command::CreateRun(urgent)) else { panic!() };
    assert_eq!(world.plan(), assigned(&run, &n[1]));
}

#[test]
fn a_waiting_run_names_the_cause_and_fails_when_its_input_is_lost() {
    let (mut world, n, m) = two_nodes();
    let run = world.submit(&[&m[0]]);
    schedule(&mut world, &n[0], Scheduling::Cordoned);
    world.beat_as(&n[1], report(4));
    assert_reason(&world, &run, "a node with room");
    schedule(&mut world, &n[1], Scheduling::Cordoned);
    assert_reason(&world, &run, "microtome nodes uncordon n-1");
    assert_eq!(world.run_for(20, &[&n[1]]), []);
    assert_reason(&world, &run, "n-1, which does not respond");
    world.accept(remove(&n[0], true));
    world.run_for(20, &[&n[1]]);
    assert_eq!(world.run(&run).state, RunState::Error);
    assert_reason(&world, &run, &format!("{} has lost its last replica", m[0]));
}
