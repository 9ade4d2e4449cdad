//! Draining and removing nodes.

use crate::{
    answers::node_operations::{
        preview,
        removal_preview::{RemovalMode, preview_removal},
    },
    data::commands::command::Command,
    tests::support::*,
};
use microtome_proto::{
    Code, NodeId,
    material::{MaterialState, ReplicaState::*},
    node::{Drain, Scheduling},
    node_operation::{Amount, Operation, OperationOptions, RemovalImpact, Unplaced, UnplacedReason},
};

fn removal_impact(world: &TestCluster, node: &NodeId, mode: RemovalMode) -> RemovalImpact {
    preview_removal(&world.snapshot(), node, mode).unwrap().0
}

fn drain_progress(world: &TestCluster, node: &NodeId) -> Drain {
    world.snapshot().node(node).unwrap().unwrap().drain.unwrap()
}

fn amount(copies: u64, bytes: u64) -> Amount {
    Amount { copies, bytes }
}

#[test]
fn a_drain_deletes_replicas_only_after_they_are_cloned() {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.limits.trim_after_ms = 0;
    schedule(&mut world, &n[0], Scheduling::Draining);
    assert_eq!(world.plan_and_apply(), [add(&m, &n[2])]);
    world.complete_transfer(&m, &n[2]);
    let old = world.generation(&m, &n[0]);
    assert_eq!(world.plan_and_apply(), [drop_replica(&m, &n[0], old)]);
    world.accept(replica_gone(&m, &n[0], old));
    assert!(world.material(&m).is_fully_replicated());
    // Without another node, its replicas stay.
    schedule(&mut world, &n[1], Scheduling::Draining);
    assert_eq!(world.plan(), []);
    schedule(&mut world, &n[1], Scheduling::Active);
    assert_eq!(world.plan(), []);
}

#[test]
fn a_drain_does_not_rely_on_a_node_without_an_inventory() {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let n = world.nodes(3);
    let m = world.stored(5, 2, &[&n[0], &n[1], &n[2]]);
    let old = world.generation(&m, &n[0]);
    schedule(&mut world, &n[0], Scheduling::Draining);
    world.restart(&n[2]);
    assert_eq!(world.plan(), []);
    world.observations.inventory_reconciled(&n[2]);
    assert_eq!(world.plan(), [drop_replica(&m, &n[0], old)]);
}

/// Regression test: a draining node's replicas were not examined again after its inventory, so the drain never
/// finished.
#[test]
fn a_drain_continues_after_its_node_restarts() {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let n = world.nodes(3);
    let m = world.stored(5, 2, &[&n[0], &n[1], &n[2]]);
    let old = world.generation(&m, &n[0]);
    for scheduling in [Scheduling::Draining, Scheduling::Cordoned] {
        schedule(&mut world, &n[0], scheduling);
        world.restart(&n[0]);
        assert_eq!(world.plan(), []);
        world.observations.inventory_reconciled(&n[0]);
        assert_eq!(world.plan(), [drop_replica(&m, &n[0], old)]);
    }
}

#[test]
fn a_removed_node_is_replaced_and_forgotten_but_not_as_the_only_holder() {
    let (mut world, n, m) = TestCluster::replicated(3);
    let only = world.stored(5, 1, &[&n[0]]);
    world.accept(remove(&n[0], true));
    let old = world.generation(&m, &n[0]);
    assert_eq!(world.plan_and_apply(), [replica_gone(&m, &n[0], old), add(&m, &n[2])]);
    assert!(world.replica(&only, &n[0]).is_some(), "the last known location is kept");
}

#[test]
fn a_drain_does_what_its_preview_says() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    for i in 0..9 {
        world.stored(GIB, 2, &[&n[0], &n[1 + i % 3]]);
    }
    world.stored(3 * GIB, 1, &[&n[0]]);
    world.stored(GIB, 2, &[&n[1], &n[2]]);
    let impact = removal_impact(&world, &n[0], RemovalMode::Drained);
    assert_eq!((impact.held, impact.to_copy), (amount(10, 12 * GIB), amount(10, 12 * GIB)));
    assert_eq!((impact.only_here, impact.room), (amount(1, 3 * GIB), 300 * GIB));
    assert_eq!((impact.unplaced, impact.uploads, impact.seconds), (vec![], 0, None));

    schedule(&mut world, &n[0], Scheduling::Draining);
    assert_eq!((drain_progress(&world, &n[0]).copies, drain_progress(&world, &n[0]).bytes_left), (10, 12 * GIB));
    let all = [&n[0], &n[1], &n[2], &n[3]];
    let planned = world.run_for(10, &all);
    assert_eq!(count_clones(&planned), 10, "{planned:?}");
    assert!(drain_progress(&world, &n[0]).is_done(), "{:?}", drain_progress(&world, &n[0]));
    assert_eq!(world.plan(), []);
    let impact = removal_impact(&world, &n[0], RemovalMode::Removed);
    assert!(!impact.loses() && impact.held == amount(0, 0));
    world.accept(remove(&n[0], false));
    assert_eq!(world.snapshot().node(&n[0]).unwrap().unwrap().drain, None);
    assert_eq!(world.plan(), []);
}

#[test]
fn a_drain_reports_its_rate_and_what_blocks_it() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let m = world.stored(1_000, 2, &[&n[0], &n[1]]);
    let (upload, receiving) = world.upload(5, 1, &n[0]);
    let run = world.submit(&[&m]);
    world.assign_run(&run, &n[0]);
    schedule(&mut world, &n[0], Scheduling::Draining);
    world.plan_and_apply();
    let generation = world.generation(&m, &n[2]);
    for offset in [0, 100, 200] {
        world.now_ms += 1_000;
        world.beat_receiving(&n[2], &m, generation, offset);
        world.beat(&n[0]);
        world.beat(&n[1]);
    }
    let drain = drain_progress(&world, &n[0]);
    assert_eq!((drain.copies, drain.uploads, drain.runs, drain.bytes_left), (1, 1, 1, 800));
    assert_eq!((drain.bytes_per_s, drain.seconds_left), (100.0, Some(8.0)));
    assert_eq!(removal_impact(&world, &n[0], RemovalMode::Drained).seconds, Some(10.0), "at the current clone rate");
    world.verify(&m, &n[2], generation);
    world.run_for(10, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.replica(&m, &n[0]).unwrap().0, Verified, "a run works on it");
    world.accept(Command::CancelRun { run });
    world.verify(&upload, &n[0], receiving);
    world.run_for(10, &[&n[0], &n[1], &n[2]]);
    assert!(world.replica(&upload, &n[0]).is_none(), "an upload that completes during the drain is moved too");
    assert!(drain_progress(&world, &n[0]).is_done());
}

#[test]
fn a_drain_without_enough_space_moves_what_fits() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    world.beat_as(&n[2], report(25 * GIB));
    let materials: Vec<_> = (0..4).map(|_| world.stored(10 * GIB, 2, &[&n[0], &n[1]])).collect();
    let impact = removal_impact(&world, &n[0], RemovalMode::Drained);
    assert_eq!(impact.to_copy, amount(2, 20 * GIB));
    assert_eq!(impact.unplaced, [Unplaced { why: UnplacedReason::NoRoom, amount: amount(2, 20 * GIB) }]);
    schedule(&mut world, &n[0], Scheduling::Draining);
    for _ in 0..10 {
        world.now_ms += 1_000;
        let moved = materials.iter().filter(|id| world.replica(id, &n[2]).is_some_and(|it| it.0 == Verified)).count();
        world.beat_as(&n[2], report((25 - 10 * moved as u64) * GIB));
        world.beat(&n[0]);
        world.beat(&n[1]);
        world.plan_and_execute();
    }
    let drain = drain_progress(&world, &n[0]);
    assert_eq!((drain.copies, drain.bytes_left, drain.seconds_left), (2, 20 * GIB, None));
    // It continues when a node is added.
    let fourth = world.node("node-4", None);
    world.run_for(10, &[&n[0], &n[1], &n[2], &fourth]);
    assert!(drain_progress(&world, &n[0]).is_done());
}

#[test]
fn a_drain_deletes_nothing_if_too_few_nodes_remain() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let impact = removal_impact(&world, &n[0], RemovalMode::Drained);
    assert_eq!(impact.unplaced, [Unplaced { why: UnplacedReason::NoNode, amount: amount(1, 5) }]);
    schedule(&mut world, &n[0], Scheduling::Draining);
    assert_eq!(world.run_for(10, &[&n[0], &n[1]]), []);
    assert_eq!(world.material(&m).verified().count(), 2);
}

#[test]
fn a_cancelled_drain_leaves_everything_where_it_is() {
    let (mut world, n, m) = TestCluster::replicated(3);
    schedule(&mut world, &n[0], Scheduling::Draining);
    assert_eq!(world.plan_and_apply(), [add(&m, &n[2])]);
    let generation = world.generation(&m, &n[2]);
    schedule(&mut world, &n[0], Scheduling::Active);
    assert_eq!(world.plan_and_apply(), [drop_replica(&m, &n[2], generation)], "the clone is no longer needed");
    assert_eq!(world.replica(&m, &n[0]).unwrap().0, Verified);
}

#[test]
fn a_flapping_node_during_a_drain_costs_no_replica() {
    // The other holder is silent for 11 s, back for 2 s, over and over, while the first is emptied.
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    let materials: Vec<_> = (0..5).map(|_| world.stored(5, 2, &[&n[0], &n[1]])).collect();
    schedule(&mut world, &n[0], Scheduling::Draining);
    let mut started = 0;
    for _ in 0..6 {
        for (seconds, is_back) in [(11, false), (2, true)] {
            let mut beating = vec![&n[0], &n[2], &n[3]];
            beating.extend(is_back.then_some(&n[1]));
            started += count_clones(&world.run_for(seconds, &beating));
            for material in &materials {
                let elsewhere = world.material(material).verified().filter(|replica| replica.node != n[0]).count();
                let here = world.material(material).replica(&n[0]).is_some();
                assert!(elsewhere >= 2 || here, "{:?}", world.material(material));
            }
        }
    }
    assert_eq!(started, 2 * materials.len(), "one for the node that is emptied, one for the one that was down");
    world.run_for(10, &[&n[0], &n[1], &n[2], &n[3]]);
    assert!(drain_progress(&world, &n[0]).is_done());
    assert!(materials.iter().all(|material| world.material(material).is_fully_replicated()));
}

#[test]
fn removing_a_node_with_a_sole_replica_requires_force() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let only = world.stored(7, 1, &[&n[0]]);
    let both = world.stored(5, 2, &[&n[0], &n[1]]);
    let action = |world: &TestCluster, force| {
        let options = OperationOptions { dry_run: true, force };
        preview(&world.snapshot(), &n[0], Operation::Remove, options).unwrap().unwrap()
    };
    let (impact, rejection) = action(&world, false);
    let departure = impact.departure.unwrap();
    assert_eq!((departure.held, departure.only_here), (amount(2, 12), amount(1, 7)));
    assert_eq!((departure.to_copy, departure.only_here_materials), (amount(1, 5), vec![only.clone()]));
    let rejection = rejection.unwrap();
    assert_eq!((rejection.code, Some(&rejection.detail)), (Code::Conflict, impact.refusal.as_ref()));
    assert!(
        rejection.detail.contains("on no other node (1, 7 B in total)")
            && rejection.way_out.contains("microtome nodes drain n-1 --wait")
    );
    assert_eq!(world.rejected(remove(&n[0], false)), Code::Conflict, "even without a preview");
    assert_eq!(action(&world, true).1, None);
    world.accept(remove(&n[0], true));
    world.run_for(3, &[&n[1], &n[2]]);
    assert_eq!(world.material(&both).verified().count(), 2);
    assert_eq!(world.snapshot().material(&only).unwrap().unwrap().state, MaterialState::Unavailable);
    // Removing it again succeeds, but it cannot be uncordoned.
    let (again, rejection) = action(&world, false);
    assert_eq!((again.changes, again.departure, rejection), (false, None, None));
    let (_, rejection) =
        preview(&world.snapshot(), &n[0], Operation::Uncordon, OperationOptions::default()).unwrap().unwrap();
    assert_eq!(rejection.unwrap().code, Code::Gone);
    assert_eq!(
        preview(&world.snapshot(), &"n-9".parse().unwrap(), Operation::Drain, OperationOptions::default()).unwrap(),
        None
    );
}

#[test]
fn a_holder_that_is_down_is_not_relied_on() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    world.stored(5, 2, &[&n[0], &n[1]]);
    let (upload, _) = world.upload(9, 1, &n[0]);
    assert_eq!(removal_impact(&world, &n[0], RemovalMode::Removed).only_here, amount(0, 0));
    world.advance(10, &[&n[0]]);
    let impact = removal_impact(&world, &n[0], RemovalMode::Removed);
    assert_eq!((impact.only_here, impact.uploads), (amount(1, 5), 1));
    assert_eq!(world.rejected(remove(&n[0], false)), Code::Conflict, "its upload would be aborted");
    world.accept(Command::DeleteMaterial { material: upload });
    world.accept(remove(&n[0], false));
}

#[test]
fn the_last_replica_on_a_member_is_not_deleted_for_one_on_a_removed_node() {
    // The other holder is removed after the deletion of a surplus replica was planned.
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let m = world.stored(5, 1, &[&n[0], &n[1]]);
    let second = world.generation(&m, &n[1]);
    world.accept(remove(&n[0], false));
    assert_eq!(world.rejected(drop_replica(&m, &n[1], second)), Code::Conflict);
    assert_eq!(world.rejected(remove(&n[1], false)), Code::Conflict);
}
