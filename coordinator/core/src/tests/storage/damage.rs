//! Damaged replicas do not count, are not deleted prematurely, and count again after repair.

use crate::{
    data::commands::command::Command, safekeeping::recovery::inventory::reconcile_inventory, tests::support::*,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId,
    internal::{Inventory, Order},
    limits::DAMAGED_MAX,
    material::{MaterialState, ReplicaState::*},
};

fn damaged(material: &MaterialId, node: &NodeId, generation: Generation) -> Command {
    Command::ReplicaDamaged { material: material.clone(), node: node.clone(), generation }
}

/// Makes the node report its replica as damaged.
fn damage(world: &mut TestCluster, material: &MaterialId, node: &NodeId) {
    let generation = world.generation(material, node);
    world.damaged.insert(node.clone(), vec![(material.clone(), generation)]);
    world.beat(node);
}

fn repair(world: &mut TestCluster, node: &NodeId) {
    world.damaged.remove(node);
    world.beat(node);
}

fn presented(world: &TestCluster, material: &MaterialId) -> (MaterialState, u32, Vec<String>) {
    let presented = world.snapshot().material(material).unwrap().unwrap();
    (presented.state, presented.population_live, world.snapshot().locate(material).unwrap().unwrap().holders)
}

#[test]
fn a_damaged_replica_does_not_count_and_is_not_replaced_during_repair() {
    let (mut world, n, m) = TestCluster::replicated(3);
    n.iter().for_each(|node| world.beat(node));
    damage(&mut world, &m, &n[0]);
    let own = world.generation(&m, &n[0]);
    assert_eq!(world.plan_and_apply(), [damaged(&m, &n[0], own)]);
    assert_eq!(world.replica(&m, &n[0]), Some((Damaged, own)));
    assert_eq!(
        presented(&world, &m),
        (MaterialState::Degraded, 1, vec![url("node-2")]),
        "reads go to the intact replica"
    );
    world.advance(60, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan(), [], "its node repairs it from the other replica");
    repair(&mut world, &n[0]);
    assert_eq!(world.plan_and_apply(), [verified(&m, &n[0], own, 5)]);
    assert_eq!(presented(&world, &m).0, MaterialState::Ready);
}

#[test]
fn a_damaged_replica_is_replaced_if_its_node_gives_up_or_dies() {
    let (mut world, n, m) = TestCluster::replicated(3);
    n.iter().for_each(|node| world.beat(node));
    damage(&mut world, &m, &n[0]);
    world.plan_and_apply();
    let own = world.generation(&m, &n[0]);

    let mut given_up =
        TestCluster { view: world.view.clone(), observations: world.observations.clone(), ..TestCluster::new() };
    given_up.accept(replica_gone(&m, &n[0], own));
    given_up.observations.replica_failed(&m, &n[0], 0);
    given_up.damaged.clear();
    given_up.beat(&n[0]);
    assert_eq!(given_up.plan_and_apply(), [add(&m, &n[2])]);

    world.advance(20, &[&n[1], &n[2]]);
    assert_eq!(world.plan_and_apply(), [add(&m, &n[2])]);
    let copy = world.generation(&m, &n[2]);
    world.verify(&m, &n[2], copy);
    // It comes back, still damaged: there are enough without it.
    world.advance(20, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan_and_apply(), [drop_replica(&m, &n[0], own)]);
}

#[test]
fn the_only_readable_replica_is_kept_and_served_despite_damage() {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.limits.trim_after_ms = 0;
    n.iter().for_each(|node| world.beat(node));
    damage(&mut world, &m, &n[0]);
    world.plan_and_apply();
    let (own, other) = (world.generation(&m, &n[0]), world.generation(&m, &n[1]));
    world.advance(20, &[&n[0], &n[2]]);
    assert_eq!(world.plan(), [], "there is no intact source");
    assert_eq!(presented(&world, &m), (MaterialState::Degraded, 0, vec![url("node-1")]));
    world.accept(replica_gone(&m, &n[1], other));
    assert_eq!(world.plan(), []);
    assert_eq!(world.rejected(drop_replica(&m, &n[0], own)), Code::Conflict);
    assert_eq!(world.rejected(add(&m, &n[2])), Code::Conflict);
}

/// The ranges that verify are as good as those of an intact replica.
#[test]
fn a_clone_continues_from_a_damaged_replica() {
    let (mut world, n, m) = TestCluster::under_replicated(3);
    n.iter().for_each(|node| world.beat(node));
    assert_eq!(world.plan_and_apply(), [add(&m, &n[1])]);
    damage(&mut world, &m, &n[0]);
    world.plan_and_apply();
    let orders = world.orders(&n[1]);
    assert!(matches!(&orders[..], [Order::Copy { sources, .. }] if *sources == [url("node-1")]), "{orders:?}");
}

#[test]
fn a_replica_stays_damaged_after_a_restart_until_reported_otherwise() {
    let (mut world, n, m) = TestCluster::replicated(2);
    n.iter().for_each(|node| world.beat(node));
    damage(&mut world, &m, &n[0]);
    world.plan_and_apply();
    let own = world.generation(&m, &n[0]);

    world.accept(register("node-1", None));
    world.observations.registered(&n[0], world.now_ms, world.at(), &report(GIB), &world.timing);
    let page = inventory_page(vec![inventory_entry(&m, own, 5)]);
    let (commands, response) = reconcile_inventory(&world.snapshot(), world.at(), &n[0], &page).unwrap();
    assert_eq!((commands, response.drop), (vec![], vec![]));
    world.observations.inventory_reconciled(&n[0]);
    assert_eq!(world.plan(), [], "no heartbeat yet");
    world.beat(&n[0]);
    assert_eq!(world.plan(), [], "it is damaged still");
    repair(&mut world, &n[0]);
    assert_eq!(world.plan_and_apply(), [verified(&m, &n[0], own, 5)]);

    // A replica that is missing on disk is lost, damaged or not.
    damage(&mut world, &m, &n[0]);
    world.plan_and_apply();
    let empty = Inventory { held: Vec::new(), ..page };
    let (mut commands, _) = reconcile_inventory(&world.snapshot(), world.at(), &n[0], &empty).unwrap();
    world.accept(commands.remove(0));
    assert_eq!(world.replica(&m, &n[0]), None);
}

#[test]
fn damage_reported_for_a_stale_generation_is_ignored() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let old = world.generation(&m, &n[0]);
    world.accept(replica_gone(&m, &n[0], old));
    let new = world.assign(&m, &n[0]);
    world.verify(&m, &n[0], new);
    world.damaged.insert(n[0].clone(), vec![(m.clone(), old), ("m-other".parse().unwrap(), old)]);
    n.iter().for_each(|node| world.beat(node));
    assert_eq!(world.plan(), []);
    assert_eq!(world.rejected(damaged(&m, &n[0], old)), Code::StaleGeneration);
}

/// Regression test: a report with the wrong hash removed the only, damaged replica from the state.
#[test]
fn a_damaged_replica_reported_with_another_hash_stays_damaged() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let m = world.stored(5, 1, &[&n[0]]);
    let g = world.generation(&m, &n[0]);
    world.accept(damaged(&m, &n[0], g));
    let blake3 = "another".to_owned();
    let wrong = Command::ReplicaVerified { material: m.clone(), node: n[0].clone(), generation: g, size: 5, blake3 };
    assert_eq!(world.rejected(wrong), Code::HashMismatch);
    assert_eq!(world.replica(&m, &n[0]), Some((Damaged, g)));
}

/// Regression test: damaged replicas that did not fit in the heartbeat counted as repaired.
#[test]
fn a_replica_beyond_a_truncated_damage_report_stays_damaged() {
    let mut world = TestCluster::new();
    world.limits.commands_max = 2 * DAMAGED_MAX;
    let n = world.nodes(2);
    n.iter().for_each(|node| world.beat(node));
    let mut all: Vec<_> = (0..DAMAGED_MAX + 2).map(|_| world.stored(5, 2, &[&n[0], &n[1]])).collect();
    all.sort_unstable();
    let own = |world: &TestCluster, i: usize| world.generation(&all[i], &n[0]);
    let (first, last) = (0, DAMAGED_MAX + 1);
    for i in [first, last] {
        world.accept(damaged(&all[i], &n[0], own(&world, i)));
    }
    let mut reported: Vec<_> = (1..last).map(|i| (all[i].clone(), own(&world, i))).collect();
    world.damaged.insert(n[0].clone(), reported.clone());
    world.beat(&n[0]);
    let mut expected: Vec<_> = (1..last).map(|i| damaged(&all[i], &n[0], own(&world, i))).collect();
    expected.push(verified(&all[first], &n[0], own(&world, first), 5));
    assert_eq!(world.plan_and_apply(), expected, "the first one would have been named");
    assert_eq!(world.replica(&all[last], &n[0]).unwrap().0, Damaged);
    // After one repair the list is no longer truncated, so the last replica must be intact.
    reported.remove(0);
    world.damaged.insert(n[0].clone(), reported);
    world.beat(&n[0]);
    let whole = [1, last].map(|i| verified(&all[i], &n[0], own(&world, i), 5));
    assert_eq!(world.plan_and_apply(), whole);
}
