//! Rebalancing.

use crate::{
    data::{
        commands::command::Command,
        records::{cluster::Meta, materials::replicas::NodeTotals},
        state::reader::TableReader,
    },
    storage::rebalancing::TOLERANCE,
    tests::{simulated_cluster::Simulation, support::*, virtual_node::DISK},
};
use microtome_proto::{NodeId, material::ReplicaState::*, node::Scheduling};

const START: Command = Command::Rebalance { wanted: true };
const END: Command = Command::Rebalance { wanted: false };

fn stored(world: &TestCluster, node: &NodeId) -> u64 {
    world.view.get_record::<NodeTotals>(node).unwrap().unwrap_or_default().bytes
}

fn is_rebalancing(world: &TestCluster) -> bool {
    world.view.get_record::<Meta>(&()).unwrap().unwrap().rebalancing_since.is_some()
}

fn moves(planned: &[Command]) -> usize {
    planned.iter().filter(|command| matches!(command, Command::MoveReplica { .. })).count()
}

#[test]
fn rebalancing_moves_few_replicas_and_then_stops() {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let n = world.nodes(3);
    for (node, count) in [(&n[0], 12), (&n[1], 4), (&n[2], 2)] {
        (0..count).for_each(|_| drop(world.stored(5 * GIB, 1, &[node])));
    }
    let preview = world.snapshot().rebalance_preview().unwrap();
    assert_eq!((preview.to_move.copies, preview.to_move.bytes, preview.evens_out), (6, 30 * GIB, true));
    assert_eq!(preview.nodes.iter().map(|node| node.used).collect::<Vec<_>>(), [0.6, 0.2, 0.1]);
    assert!(preview.nodes.iter().all(|node| (node.used_then - 0.3).abs() < 0.001), "{:?}", preview.nodes);
    assert_eq!(world.plan(), [], "rebalancing is off");

    world.accept(START);
    let planned = world.plan_and_apply();
    assert_eq!((planned.len(), moves(&planned)), (2, 2), "limited by the planner: {planned:?}");
    let progress = world.snapshot().rebalance_progress().unwrap().unwrap();
    assert_eq!((progress.copies, progress.bytes_left), (2, 28 * GIB), "two moves in progress and 18 GiB of excess");
    for command in planned {
        let Command::MoveReplica { material, from, node } = command else { panic!() };
        let generation = world.generation(&material, &node);
        assert_eq!(world.material(&material).verified().count(), 1, "the clone comes first");
        world.verify(&material, &node, generation);
        assert_eq!(world.material(&material).replica(&from).unwrap().state, Verified);
    }
    let planned = world.run_for(20, &[&n[0], &n[1], &n[2]]);
    assert_eq!(moves(&planned), 4, "{planned:?}");
    assert_eq!(n.iter().map(|node| stored(&world, node) / GIB).collect::<Vec<_>>(), [30, 30, 30]);
    assert_eq!(planned.last(), Some(&END));
    assert!(!is_rebalancing(&world) && world.plan().is_empty());
    assert!(world.snapshot().rebalance_progress().unwrap().is_none());
}

#[test]
fn nearly_balanced_nodes_are_left_alone() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    for (node, gib) in [(&n[0], 42), (&n[1], 39)] {
        (0..gib).for_each(|_| drop(world.stored(GIB, 1, &[node])));
    }
    assert_eq!(world.snapshot().rebalance_preview().unwrap().to_move.copies, 0);
    world.accept(START);
    assert_eq!(world.plan_and_apply(), [END]);
}

#[test]
fn rebalancing_stops_if_nothing_can_be_moved() {
    // Moving the large replica would only reverse the gap, and both nodes have the other material.
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    world.stored(50 * GIB, 1, &[&n[0]]);
    world.stored(10 * GIB, 2, &[&n[0], &n[1]]);
    let preview = world.snapshot().rebalance_preview().unwrap();
    assert_eq!((preview.to_move.copies, preview.evens_out), (0, false));
    world.accept(START);
    assert_eq!(world.plan_and_apply(), [END]);
}

#[test]
fn immovable_replicas_do_not_hide_movable_ones() {
    // More replicas than one round samples cannot move. The movable ones come after them.
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let n = world.nodes(2);
    (0..1_100).for_each(|_| drop(world.stored(GIB / 100, 2, &[&n[0], &n[1]])));
    (0..20).for_each(|_| drop(world.stored(GIB, 1, &[&n[0]])));
    world.accept(START);
    let moved = moves(&world.run_for(60, &[&n[0], &n[1]]));
    assert!((8..=9).contains(&moved), "{moved}, to within 2 % of the mean");
    assert!(!is_rebalancing(&world));
}

#[test]
fn zones_stay_apart() {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let [a1, b1, a2, b2] =
        [("a1", "a"), ("b1", "b"), ("a2", "a"), ("b2", "b")].map(|(name, zone)| world.node(name, Some(zone)));
    let materials: Vec<_> = (0..20).map(|_| world.stored(2 * GIB, 2, &[&a1, &b1])).collect();
    world.accept(START);
    let all = [&a1, &b1, &a2, &b2];
    world.run_for(60, &all);
    assert!(!is_rebalancing(&world));
    for node in all {
        assert!((18..=22).contains(&(stored(&world, node) / GIB)), "{}", stored(&world, node));
    }
    for material in &materials {
        let record = world.material(material);
        assert!(record.is_fully_replicated());
        let in_a = record.verified().filter(|replica| replica.node == a1 || replica.node == a2).count();
        assert_eq!(in_a, 1, "{record:?}");
    }
}

#[test]
fn repair_comes_first_and_a_move_becomes_a_repair_if_its_source_dies() {
    let mut world = TestCluster::new();
    world.limits.moves_per_node_max = 1;
    let n = world.nodes(3);
    let materials: Vec<_> = (0..10).map(|_| world.stored(5 * GIB, 2, &[&n[0], &n[1]])).collect();
    world.accept(START);
    let planned = world.plan_and_apply();
    let [Command::MoveReplica { material, from, node }] = &planned[..] else { panic!("{planned:?}") };
    assert_eq!(node, &n[2]);
    let others: Vec<_> = n.iter().filter(|other| *other != from).collect();
    world.advance(10, &others);
    let planned = world.plan();
    assert_eq!(moves(&planned), 0, "{planned:?}");
    assert!(!planned.iter().any(|command| matches!(command, Command::DropReplica { .. })), "{planned:?}");
    let (state, generation) = world.replica(material, node).unwrap();
    assert_eq!(state, Copying, "it is needed now");
    world.verify(material, node, generation);
    world.run_for(30, &others);
    assert!(materials.iter().all(|id| world.material(id).verified().filter(|it| it.node != *from).count() == 2));
}

#[test]
fn a_cordoned_node_and_a_silent_one_are_left_out() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    (0..10).for_each(|_| drop(world.stored(5 * GIB, 1, &[&n[0]])));
    schedule(&mut world, &n[1], Scheduling::Cordoned);
    world.accept(START);
    world.advance(4, &[&n[0], &n[1], &n[2]]);
    let preview = world.snapshot().rebalance_preview().unwrap();
    assert_eq!((preview.waits_for.as_slice(), world.plan()), (&n[3..], vec![]), "it may be back in a moment");
    world.advance(10, &[&n[0], &n[1], &n[2]]);
    let planned = world.plan_and_apply();
    assert!(moves(&planned) > 0, "{planned:?}");
    assert!(planned.iter().all(|it| matches!(it, Command::MoveReplica { node, .. } if *node == n[2])), "{planned:?}");
}

#[test]
fn cancelling_abandons_moves_in_progress() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    (0..10).for_each(|_| drop(world.stored(5 * GIB, 1, &[&n[0]])));
    world.accept(START);
    let started = world.plan_and_apply();
    assert_eq!(moves(&started), 2);
    world.accept(END);
    let planned = world.plan_and_apply();
    assert_eq!(planned.len(), 2);
    assert!(planned.iter().all(|it| matches!(it, Command::DropReplica { node, .. } if *node == n[1])), "{planned:?}");
    assert_eq!(stored(&world, &n[0]), 50 * GIB);
}

#[test]
fn a_new_node_gets_its_share_across_a_leader_change() {
    let mut simulation = Simulation::new(3);
    simulation.tick();
    for _ in 0..75 {
        simulation.upload(100, 2);
        simulation.tick();
    }
    simulation.converge(60);
    simulation.add_node();
    simulation.tick();
    simulation.world.accept(START);
    (0..20).for_each(|_| simulation.tick());
    simulation.fail_over();
    simulation.converge(400);
    assert!(!is_rebalancing(&simulation.world), "it stopped automatically");
    let used: Vec<_> = simulation.nodes.iter().map(|node| node.disk.values().map(|held| held.size).sum()).collect();
    let mean = used.iter().sum::<u64>() as f64 / used.len() as f64;
    let allowed = TOLERANCE * DISK as f64;
    assert!(used.iter().all(|&used| (used as f64 - mean).abs() <= allowed), "{used:?}");
    let moved = simulation.moved_bytes;
    assert!(moved as f64 <= mean, "{moved} bytes moved for {mean} on the new node");
}

#[test]
fn a_node_just_above_the_mean_leaves_the_rest_to_a_fuller_one() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    for node in &n[..2] {
        (0..12).for_each(|_| drop(world.stored(3 * GIB, 1, &[node])));
    }
    world.stored(1 << 20, 2, &[&n[0], &n[1]]);
    n[..2].iter().for_each(|node| world.beat_as(node, report(64 * GIB - (1 << 20))));
    let preview = world.snapshot().rebalance_preview().unwrap();
    assert!(preview.evens_out && preview.to_move.bytes / GIB == 24, "{preview:?}");
}
