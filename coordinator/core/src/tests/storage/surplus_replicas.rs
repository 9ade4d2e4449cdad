//! Deletion of surplus replicas.

use crate::{data::commands::command::Command, storage::nodes::observations::Observations, tests::support::*};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId,
    internal::{InventoryEntry, Order},
    material::{MaterialState, ReplicaState::*},
};

/// One of two holders is down, and a third node is cloning a replacement.
fn replacing() -> (TestCluster, Vec<NodeId>, MaterialId) {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.advance(10, &[&n[1], &n[2]]);
    assert_eq!(world.plan_and_apply(), [add(&m, &n[2])]);
    (world, n, m)
}

#[test]
fn a_returning_holder_counts_again_and_the_fullest_is_trimmed() {
    let (mut world, n, m) = replacing();
    world.complete_transfer(&m, &n[2]);
    let all = [&n[0], &n[1], &n[2]];
    world.advance(1, &all);
    assert_eq!(world.plan(), [], "not until it has been up for a while");
    world.advance(5, &all);
    world.beat_as(&n[1], report(GIB));
    let second = world.generation(&m, &n[1]);
    assert_eq!(world.plan_and_apply(), [drop_replica(&m, &n[1], second)]);
    assert_eq!(
        world.orders(&n[1]),
        [Order::Drop {
            material: m.clone(),
            generation: second,
            half: false,
            blake3: Some(hash(&m)),
            keeps_upload: false
        }]
    );
    world.accept(replica_gone(&m, &n[1], second));
    assert_eq!(world.orders(&n[1]), []);
    assert!(world.material(&m).is_fully_replicated());
}

#[test]
fn an_unneeded_clone_is_cancelled_immediately() {
    let (mut world, n, m) = replacing();
    let generation = world.generation(&m, &n[2]);
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan_and_apply(), [drop_replica(&m, &n[2], generation)]);
    assert_eq!(world.replica(&m, &n[2]), Some((Dropping, generation)));
}

/// The clone completes between planning and applying.
#[test]
fn a_clone_that_completes_before_cancellation_is_tracked_until_deleted() {
    let (mut world, n, m) = replacing();
    let generation = world.generation(&m, &n[2]);
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    let planned = world.plan();
    let size = world.material(&m).size;
    world.accept(verified(&m, &n[2], generation, size));
    assert_eq!(planned, [drop_replica(&m, &n[2], generation)]);
    world.accept(planned[0].clone());
    assert_eq!(world.replica(&m, &n[2]), Some((Dropping, generation)));
}

/// Regression test: a node restarted with an empty disk, and its recorded replicas caused real ones to be deleted.
#[test]
fn replicas_on_a_node_without_an_inventory_make_none_surplus() {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let n = world.nodes(3);
    let m = world.stored(5, 2, &[&n[0], &n[1], &n[2]]);
    let first = world.generation(&m, &n[0]);
    world.beat_as(&n[0], report(GIB));
    world.restart(&n[2]);
    assert_eq!(world.plan(), []);
    world.observations.inventory_reconciled(&n[2]);
    assert_eq!(world.plan(), [drop_replica(&m, &n[0], first)]);
}

#[test]
fn a_clone_continues_until_the_returning_node_has_reported_its_inventory() {
    let (mut world, n, m) = replacing();
    let generation = world.generation(&m, &n[2]);
    world.restart(&n[0]);
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan(), []);
    world.observations.inventory_reconciled(&n[0]);
    assert_eq!(world.plan(), [drop_replica(&m, &n[2], generation)]);
}

#[test]
fn changing_the_population_deletes_or_adds_replicas() {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.limits.trim_after_ms = 0;
    world.accept(set_population(&m, 3));
    assert_eq!(world.plan_and_apply(), [add(&m, &n[2])]);
    world.accept(set_population(&m, 1));
    let planned = world.plan_and_apply();
    assert_eq!(planned.len(), 2, "the clone and one verified replica: {planned:?}");
    assert_eq!(world.material(&m).verified().count(), 1);
}

#[test]
fn the_most_advanced_of_two_clones_is_kept() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let m = world.stored(5, 3, &[&n[0]]);
    let (first, second) = (world.assign(&m, &n[1]), world.assign(&m, &n[2]));
    world.beat_receiving(&n[2], &m, second, 4);
    world.accept(set_population(&m, 2));
    assert_eq!(world.plan(), [drop_replica(&m, &n[1], first)]);
}

/// Three nodes have a replica, and the first is marked for deletion. Also returns its generation.
fn with_pending_deletion() -> (TestCluster, Vec<NodeId>, MaterialId, Generation) {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.add_replica(&m, &n[2]);
    let leaving = world.generation(&m, &n[0]);
    world.accept(drop_replica(&m, &n[0], leaving));
    (world, n, m, leaving)
}

#[test]
fn a_replica_marked_for_deletion_does_not_count() {
    let (mut world, n, m, _) = with_pending_deletion();
    let presented = |world: &TestCluster| world.snapshot().material(&m).unwrap().unwrap();
    let holders = |world: &TestCluster| world.snapshot().locate(&m).unwrap().unwrap().holders;
    assert_eq!((presented(&world).state, presented(&world).population_live), (MaterialState::Ready, 2));
    assert_eq!(holders(&world), [url("node-2"), url("node-3")]);
    assert_eq!(world.snapshot().node(&n[0]).unwrap().unwrap().replicas, 0);
    assert_eq!(world.plan(), [], "no other replica is surplus");

    // Its data still exists, but does not count even if another replica is lost.
    world.advance(10, &[&n[0], &n[2]]);
    assert_eq!((presented(&world).state, presented(&world).population_live), (MaterialState::Degraded, 1));
    assert_eq!(holders(&world), [url("node-3")]);
    assert_eq!(world.healing().bytes_left, 5);
    assert_eq!(world.plan(), [], "the node must delete the old replica first");
    let fourth = world.node("node-4", None);
    assert_eq!(world.plan_and_apply(), [add(&m, &fourth)]);
    let orders = world.orders(&fourth);
    assert!(matches!(&orders[..], [Order::Copy { sources, .. }] if *sources == [url("node-3")]), "{orders:?}");
}

#[test]
fn a_replica_marked_for_deletion_is_eventually_deleted() {
    let (mut world, n, m, leaving) = with_pending_deletion();
    let order = [Order::Drop {
        material: m.clone(),
        generation: leaving,
        half: false,
        blake3: Some(hash(&m)),
        keeps_upload: false,
    }];
    let assert_still_marked = |world: &TestCluster| {
        assert_eq!(world.replica(&m, &n[0]), Some((Dropping, leaving)));
        assert_eq!(world.orders(&n[0]), order);
    };
    assert_still_marked(&world);
    // The leader changes.
    world.observations = Observations::new(world.now_ms);
    n.iter().for_each(|node| world.restart(node));
    assert_still_marked(&world);
    // The node restarts before deleting it and lists it in its inventory.
    assert_eq!(
        world.reconcile(&n[0], &inventory_page(vec![inventory_entry(&m, leaving, 5)])),
        std::slice::from_ref(&m)
    );
    n.iter().for_each(|node| world.observations.inventory_reconciled(node));
    assert_still_marked(&world);
    // Delayed reports arrive, and the population is raised.
    assert_eq!(world.rejected(verified(&m, &n[0], leaving, 5)), Code::StaleGeneration);
    world.accept(Command::ReplicaDamaged { material: m.clone(), node: n[0].clone(), generation: leaving });
    world.accept(set_population(&m, 3));
    assert_eq!(world.plan(), []);
    assert_eq!(world.rejected(add(&m, &n[0])), Code::Conflict);
    assert_still_marked(&world);
    // The node goes down and returns.
    world.advance(60, &[&n[1], &n[2]]);
    assert_eq!(world.plan(), []);
    world.advance(10, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan(), []);
    assert_still_marked(&world);

    // The record is removed by a report, by an inventory without it, or with the node.
    let ends: [&dyn Fn(&mut TestCluster); 3] = [
        &|world| drop(world.accept(replica_gone(&m, &n[0], leaving))),
        &|world| assert_eq!(world.reconcile(&n[0], &inventory_page(vec![])), []),
        &|world| {
            world.accept(remove(&n[0], false));
            assert_eq!(world.plan_and_apply(), [replica_gone(&m, &n[0], leaving)]);
        },
    ];
    for end in ends {
        let mut world = TestCluster {
            view: world.view.clone(),
            observations: world.observations.clone(),
            now_ms: world.now_ms,
            ..TestCluster::new()
        };
        end(&mut world);
        assert_eq!(world.replica(&m, &n[0]), None);
        assert_eq!(world.orders(&n[0]), []);
    }
}

#[test]
fn a_replica_that_a_node_merely_claims_takes_no_other_ones_place() {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let n = world.nodes(2);
    world.stored(5, 1, &[&n[0]]);
    let m = world.stored(5, 1, &[&n[0]]);
    // It poses as the older replica, on the emptier node.
    let claim =
        InventoryEntry { material: m.clone(), generation: Generation(1), size: 5, blake3: hash(&m), description: None };
    world.accept(Command::ReconcileInventory { node: n[1].clone(), lost: Vec::new(), held: vec![claim] });
    world.beat_as(&n[0], report(GIB));
    assert_eq!(world.plan(), [drop_replica(&m, &n[1], Generation(1))]);
}
