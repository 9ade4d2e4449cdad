//! Temporarily absent nodes: the repair delay, maintenance, and which replicas are kept afterwards.

use crate::{
    data::{commands::command::Command, records::nodes::Nodes, state::reader::TableReader as _},
    tests::support::*,
};
use microtome_proto::{NodeId, node::Scheduling};

/// Returns the nodes with a verified replica.
fn holders(world: &TestCluster, material: &microtome_proto::MaterialId) -> Vec<NodeId> {
    world.material(material).verified().map(|replica| replica.node.clone()).collect()
}

#[test]
fn a_returning_node_keeps_its_replicas_and_the_replacements_are_deleted() {
    let (mut world, n, m) = TestCluster::replicated(3);
    let all = [&n[0], &n[1], &n[2]];
    // The disk of the node that comes back is the fuller one.
    assert_eq!(count_clones(&world.run_for(15, &all[1..])), 1, "a single copy was left");
    world.advance(10, &[&n[1], &n[2]]);
    for _ in 0..10 {
        world.beat_as(&n[0], report(60 * GIB));
        world.advance(1, &[&n[1], &n[2]]);
    }
    let planned = world.plan_and_apply();
    assert!(matches!(&planned[..], [Command::DropReplica { node, .. }] if *node == n[2]), "{planned:?}");
    assert_eq!(holders(&world, &m), [n[0].clone(), n[1].clone()]);
}

#[test]
fn repair_is_delayed_while_two_replicas_are_left() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    let m = world.stored(5, 3, &[&n[0], &n[1], &n[2]]);
    let others = [&n[1], &n[2], &n[3]];
    assert_eq!(world.run_for(590, &others), []);
    let healing = world.healing();
    assert_eq!((healing.materials, healing.waiting, healing.single_copy, healing.bytes_left), (1, 1, 0, 0));
    assert_eq!(healing.repair_starts_at, Some(world.at().plus_millis(10_000)));
    assert_eq!(world.snapshot().node(&n[0]).unwrap().unwrap().repair_starts_at, healing.repair_starts_at);
    assert_eq!(count_clones(&world.run_for(10, &others)), 1, "the delay ends after ten minutes");
    assert_eq!(holders(&world, &m).len(), 4);
    assert_eq!(world.healing().waiting, 0);
}

#[test]
fn a_second_loss_is_repaired_immediately() {
    let mut world = TestCluster::new();
    let n = world.nodes(5);
    world.stored(5, 3, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.run_for(60, &[&n[1], &n[2], &n[3], &n[4]]), []);
    assert_eq!(
        count_clones(&world.run_for(15, &[&n[2], &n[3], &n[4]])),
        1,
        "the second replica is restored, the third is delayed"
    );
}

#[test]
fn a_drain_and_a_removal_do_not_wait() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    world.stored(5, 3, &[&n[0], &n[1], &n[2]]);
    let others = [&n[1], &n[2], &n[3]];
    assert_eq!(world.run_for(20, &others), []);
    schedule(&mut world, &n[0], Scheduling::Draining);
    assert_eq!(count_clones(&world.plan()), 1);
    schedule(&mut world, &n[0], Scheduling::Active);
    assert_eq!(world.plan(), []);
    world.accept(remove(&n[0], true));
    assert_eq!(count_clones(&world.plan()), 1);
}

fn maintain(world: &mut TestCluster, node: &NodeId, for_ms: Option<u64>) {
    world.accept(Command::MaintainNode { node: node.clone(), for_ms });
}

#[test]
fn a_silent_node_in_maintenance_triggers_no_repair() {
    let (mut world, n, m) = TestCluster::replicated(3);
    maintain(&mut world, &n[0], Some(3_600_000));
    assert!(!world.candidates(5).unwrap().contains(&n[0]), "it gets no new data");
    assert_eq!(world.snapshot().locate(&m).unwrap().unwrap().holders, [url("node-2")], "reads go to other nodes");
    assert_eq!(world.run_for(3_599, &[&n[1], &n[2]]), []);
    let until = world.at().plus_millis(1_000);
    assert_eq!(world.snapshot().node(&n[0]).unwrap().unwrap().repair_starts_at, Some(until));
    let planned = world.run_for(2, &[&n[1], &n[2]]);
    assert_eq!(planned[0], Command::EndMaintenance { node: n[0].clone() }, "maintenance expires");
    assert_eq!(count_clones(&planned), 1);
    assert_eq!(holders(&world, &m).len(), 3);
}

#[test]
fn maintenance_extended_just_as_it_expires_continues() {
    let (mut world, n, _) = TestCluster::replicated(3);
    maintain(&mut world, &n[0], Some(1_000));
    world.advance(1, &[&n[1], &n[2]]);
    let planned = world.plan().remove(0);
    maintain(&mut world, &n[0], Some(60_000));
    let until = Some(world.at().plus_millis(60_000));
    world.accept(planned);
    assert_eq!(world.view.get_record::<Nodes>(&n[0]).unwrap().unwrap().maintenance_until, until);
}

#[test]
fn a_sole_replica_on_a_node_in_maintenance_is_cloned() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let m = world.stored(5, 1, &[&n[0]]);
    let all = [&n[0], &n[1], &n[2]];
    maintain(&mut world, &n[0], Some(60_000));
    assert_eq!(count_clones(&world.run_for(20, &all)), 1);
    assert_eq!(holders(&world, &m).len(), 2, "both replicas are kept during maintenance");
    maintain(&mut world, &n[0], None);
    world.run_for(20, &all);
    assert_eq!(holders(&world, &m), [n[0].clone()], "the node keeps what it had");
}

#[test]
fn a_second_loss_during_maintenance_is_repaired_immediately() {
    let mut world = TestCluster::new();
    let n = world.nodes(5);
    world.stored(5, 3, &[&n[0], &n[1], &n[2]]);
    maintain(&mut world, &n[0], Some(3_600_000));
    assert_eq!(world.run_for(60, &[&n[1], &n[2], &n[3], &n[4]]), []);
    assert_eq!(count_clones(&world.run_for(15, &[&n[2], &n[3], &n[4]])), 1);
}
