//! Creation of missing replicas.

use crate::{data::commands::command::Command, storage::placement::upload_target::NoCandidate, tests::support::*};
use microtome_proto::{
    NodeId,
    internal::{Incoming, Order},
    material::ReplicaState::*,
    node::{Availability, Scheduling},
};

#[test]
fn a_new_upload_gets_its_second_replica() {
    let (mut world, n, m) = TestCluster::under_replicated(2);
    assert_eq!(world.plan_and_apply(), [add(&m, &n[1])]);
    let (state, generation) = world.replica(&m, &n[1]).unwrap();
    assert_eq!(state, Copying);
    let order = Order::Copy {
        material: m.clone(),
        generation,
        size: 5,
        blake3: hash(&m),
        name: "slide.svs".to_owned(),
        media_type: "image/tiff".to_owned(),
        sources: vec![url("node-1")],
        concat: None,
        owner: None,
        description: Some(world.material(&m).description()),
    };
    assert_eq!(world.orders(&n[1]), [order]);
    world.verify(&m, &n[1], generation);
    assert_eq!((world.plan(), world.orders(&n[1])), (vec![], vec![]));
}

#[test]
fn a_dead_holder_is_replaced_only_once_it_is_down() {
    let (mut world, n, m) = TestCluster::replicated(3);
    world.advance(9, &[&n[1], &n[2]]);
    assert_eq!(world.availability(&n[0]), Availability::Unreachable);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[1], &n[2]]);
    assert_eq!(world.availability(&n[0]), Availability::Down);
    assert_eq!(world.plan_and_apply(), [add(&m, &n[2])]);
}

#[test]
fn the_lowest_population_comes_first() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    let better = world.stored(5, 3, &[&n[0], &n[1]]);
    let worse = world.stored(5, 3, &[&n[0]]);
    world.limits.copies_max = 1;
    let planned = world.plan_and_apply();
    assert!(matches!(&planned[..], [Command::AddReplica { material, .. }] if *material == worse), "{planned:?}");
    world.limits.copies_max = 3;
    let planned = world.plan_and_apply();
    assert_eq!(planned.len(), 2);
    assert!(
        planned.iter().any(|command| matches!(command, Command::AddReplica { material, .. } if *material == better))
    );
}

#[test]
fn clones_are_limited_per_node_and_overall() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    for _ in 0..20 {
        world.stored(5, 2, &[&n[0]]);
    }
    world.limits.copies_per_node_max = 3;
    assert_eq!(world.plan_and_apply().len(), 6);
    world.limits.copies_per_node_max = 100;
    world.limits.copies_max = 10;
    assert_eq!(world.plan_and_apply().len(), 4);
}

#[test]
fn clones_whose_sources_died_do_not_block_others() {
    // Ten clones wait for a source that is down. They must not use up the cluster's or their nodes' limits.
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    for _ in 0..10 {
        world.stored(5, 2, &[&n[0]]);
    }
    world.limits.copies_max = 10;
    assert_eq!(world.plan_and_apply().len(), 10);
    world.advance(10, &[&n[1], &n[2], &n[3]]);
    let m = world.stored(5, 2, &[&n[1]]);
    let planned = world.plan_and_apply();
    let is_of_m = |command: &Command| matches!(command, Command::AddReplica { material, .. } if *material == m);
    assert!(count_clones(&planned) == 1 && planned.iter().any(is_of_m), "{planned:?}");
    assert_eq!(planned.len(), 1 + 10, "{planned:?}");
    let pulls = |node: &NodeId| world.orders(node).iter().filter(|order| matches!(order, Order::Copy { .. })).count();
    assert_eq!(n[1..].iter().map(pulls).sum::<usize>(), 1, "nothing to pull the others from");
}

#[test]
fn replicas_spread_over_zones() {
    let mut world = TestCluster::new();
    let [a1, a2, b1] = [("a1", "a"), ("a2", "a"), ("b1", "b")].map(|(name, zone)| world.node(name, Some(zone)));
    let m = world.stored(5, 2, &[&a1]);
    // The node in the other zone is nearly full, and chosen all the same.
    world.beat_as(&b1, report(GIB));
    assert_eq!(world.plan_and_apply(), [add(&m, &b1)]);
    world.complete_transfer(&m, &b1);
    // A surplus replica is deleted from the zone that has two, although its disks are emptier.
    world.add_replica(&m, &a2);
    world.advance(6, &[&a1, &a2]);
    for _ in 0..6 {
        world.beat_as(&b1, report(GIB));
    }
    world.limits.trim_after_ms = 0;
    let planned = world.plan();
    assert!(matches!(&planned[..], [Command::DropReplica { node, .. }] if *node != b1), "{planned:?}");
}

#[test]
fn a_node_where_a_clone_failed_is_skipped_for_a_while() {
    let (mut world, n, m) = TestCluster::under_replicated(3);
    world.beat_as(&n[2], report(50 * GIB));
    assert_eq!(world.plan(), [add(&m, &n[1])]);
    world.observations.replica_failed(&m, &n[1], world.now_ms);
    assert_eq!(world.plan(), [add(&m, &n[2])]);
    world.observations.replica_failed(&m, &n[2], world.now_ms);
    assert_eq!(world.plan(), []);
    world.advance(60, &[&n[0], &n[1], &n[2]]);
    assert_eq!(world.plan().len(), 1);
}

#[test]
fn a_node_is_not_overcommitted() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    for _ in 0..3 {
        world.stored(40 * GIB, 2, &[&n[0]]);
    }
    assert_eq!(world.plan_and_apply().len(), 2, "two fit in 100 GiB");
    // The node starts the first clone and now reports the reservation itself.
    let (material, generation) = match &world.orders(&n[1])[0] {
        Order::Copy { material, generation, .. } => (material.clone(), *generation),
        order => panic!("{order:?}"),
    };
    let mut node_report = report(100 * GIB);
    node_report.disk_promised = 40 * GIB;
    world.beat_with(&n[1], node_report, vec![Incoming { material, generation, offset: 0, check: None }], Vec::new());
    assert_eq!(world.plan(), []);
    assert_eq!(world.candidates(20 * GIB).unwrap(), [n[0].clone(), n[1].clone()]);
    assert_eq!(world.candidates(21 * GIB).unwrap(), [n[0].clone()]);
}

#[test]
fn candidates_are_active_nodes_with_free_space_best_first() {
    let mut world = TestCluster::new();
    let n = world.nodes(6);
    world.beat_as(&n[0], report(90 * GIB));
    let mut busy = report(100 * GIB);
    busy.cpu = 1.0;
    world.beat_as(&n[1], busy);
    world.beat_as(&n[2], report(5 * GIB));
    schedule(&mut world, &n[3], Scheduling::Cordoned);
    world.accept(remove(&n[4], true));
    world.observations.inventory_started(&n[5], None);
    assert_eq!(world.candidates(10 * GIB).unwrap(), [n[1].clone(), n[0].clone()], "room goes before load");
    world.observations.inventory_reconciled(&n[5]);
    assert_eq!(world.candidates(10 * GIB).unwrap()[0], n[5]);
    for _ in 0..6 {
        world.upload(GIB, 1, &n[5]);
    }
    assert_eq!(world.candidates(10 * GIB).unwrap()[0], n[1], "uploads in progress lower its score");
    world.advance(3, &[]);
    assert_eq!(world.candidates(1), Err(NoCandidate::NoNodeUp));
}

#[test]
fn clones_to_a_dead_node_are_reassigned() {
    let (mut world, n, m) = TestCluster::under_replicated(3);
    let generation = world.assign(&m, &n[1]);
    world.advance(10, &[&n[0], &n[2]]);
    let planned = world.plan_and_apply();
    assert_eq!(planned, [replica_gone(&m, &n[1], generation), add(&m, &n[2])]);
    // The node was only partitioned and is still cloning, so it is ordered to delete the clone.
    world.beat_receiving(&n[1], &m, generation, 3);
    assert_eq!(
        world.orders(&n[1]),
        [Order::Drop { material: m, generation, half: true, blake3: None, keeps_upload: false }]
    );
}

#[test]
fn an_upload_on_a_dead_node_waits_for_it() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let (m, generation) = world.upload(5, 2, &n[0]);
    world.advance(60, &[&n[1]]);
    assert_eq!(world.plan(), []);
    assert_eq!(world.replica(&m, &n[0]), Some((Receiving, generation)));
}
