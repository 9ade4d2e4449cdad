//! Failure detection when nodes or the leader stall.

use crate::{storage::nodes::observations::Observations, tests::support::*};
use microtome_proto::node::Availability;

#[test]
fn a_flapping_node_causes_no_replication_storm() {
    // Down for 11 s and up for 2 s, repeatedly. Replicas must not be cloned and deleted in each cycle.
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    let materials: Vec<_> = (0..5).map(|_| world.stored(5, 2, &[&n[0], &n[1]])).collect();
    let all = [&n[0], &n[1], &n[2], &n[3]];
    let mut started = 0;
    for _ in 0..10 {
        started += count_clones(&world.run_for(11, &all[1..])) + count_clones(&world.run_for(2, &all));
    }
    assert_eq!(started, materials.len());
    world.advance(7, &all);
    assert_eq!(world.plan_and_apply().len(), materials.len(), "now that it stays, the surplus goes");
}

/// Regression test: ten nodes on a bad switch dropped out for 15 s every 45 s, and each time their replicas were cloned
/// and deleted.
#[test]
fn a_flapping_node_gets_a_longer_timeout_each_time() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    world.stored(5, 2, &[&n[0], &n[1]]);
    let all = [&n[0], &n[1], &n[2], &n[3]];
    let mut silence = |seconds| {
        let planned = world.run_for(seconds, &all[1..]);
        world.run_for(20, &all);
        planned.len()
    };
    assert_eq!(silence(15), 1, "the first outage has the normal timeout");
    assert_eq!((silence(15), silence(25)), (0, 1), "then it is waited for 20 s");
    assert_eq!((silence(35), silence(45)), (0, 1), "then for 40 s");
    assert_eq!((silence(75), silence(85), silence(85)), (0, 1, 1), "and never for more than 80 s");
    world.run_for(3_700, &all);
    assert_eq!(world.run_for(11, &all[1..]).len(), 1, "an hour of uptime resets the timeout");
}

#[test]
fn a_paused_leader_does_not_declare_its_nodes_down() {
    // The leader's process is stopped for a minute, so all nodes appear silent.
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    world.stored(5, 2, &[&n[0], &n[1]]);
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    world.now_ms += 60_000;
    assert_eq!(world.availability(&n[0]), Availability::Up, "even before the next planning round");
    assert_eq!(world.plan(), []);
    world.observations.tick(world.now_ms, &world.timing, world.limits.failure_pause_ms);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan(), []);
    world.advance(10, &[&n[1], &n[2]]);
    assert_eq!(world.plan().len(), 1, "a node that stays silent is down");
}

#[test]
fn a_repeatedly_paused_leader_detects_only_the_dead_node() {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    for _ in 0..4 {
        assert_eq!(world.plan(), [], "it was not silent for long enough while the leader listened");
        world.now_ms += 60_000;
        assert_eq!(world.availability(&n[1]), Availability::Up);
        world.advance(2, &[&n[1], &n[2]]);
    }
    assert_eq!(world.availability(&n[0]), Availability::Down);
    assert_eq!(world.plan(), [add(&m, &n[2])]);
}

#[test]
fn a_node_that_contacts_a_new_leader_late_must_report_its_inventory() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    world.observations = Observations::new(world.now_ms);
    world.advance(11, &[&n[0]]);
    world.beat(&n[1]);
    assert_eq!([0, 1].map(|nth| world.observations.observation(&n[nth]).unwrap().inventory_reported), [true, false]);
}

#[test]
fn a_new_leader_waits_before_declaring_nodes_down() {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.now_ms += 500_000;
    world.observations = Observations::new(world.now_ms);
    assert_eq!(world.availability(&n[0]), Availability::Unreachable, "never seen by this leader");
    world.advance(9, &[&n[1], &n[2]]);
    assert_eq!(world.availability(&n[1]), Availability::Up);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[1], &n[2]]);
    assert_eq!(world.availability(&n[0]), Availability::Down);
    assert_eq!(world.plan(), [add(&m, &n[2])]);
}
