//! Which node gets an order from a planned command.

use crate::{data::commands::command::Command, tests::support::*};
use microtome_proto::{
    Generation, MaterialId, NodeId,
    internal::{Incoming, Order},
    node::Scheduling,
};

/// Plans and applies, then returns each target node with its orders.
fn targets(world: &mut TestCluster) -> Vec<(NodeId, Vec<Order>)> {
    let planned = world.plan_and_apply();
    let targets = planned.iter().filter_map(Command::target_node);
    targets.map(|node| (node.clone(), world.orders(node))).collect()
}

#[test]
fn the_target_nodes_of_planned_commands_get_orders() {
    let (mut world, n, m) = TestCluster::under_replicated(2);
    world.limits.trim_after_ms = 0;
    let is_target = |targets: &[(NodeId, Vec<Order>)], node: &NodeId| {
        targets.len() == 1 && targets[0].0 == *node && targets[0].1.len() == 1
    };
    let copying = targets(&mut world);
    assert!(is_target(&copying, &n[1]) && matches!(copying[0].1[0], Order::Copy { .. }), "{copying:?}");
    let generation = world.generation(&m, &n[1]);
    // A cancelled clone is deleted.
    world.beat_receiving(&n[1], &m, generation, 3);
    schedule(&mut world, &n[1], Scheduling::Draining);
    let dropping = targets(&mut world);
    assert!(is_target(&dropping, &n[1]) && matches!(dropping[0].1[0], Order::Drop { .. }), "{dropping:?}");
    let run = world.submit(&[&m]);
    let running = targets(&mut world);
    assert!(is_target(&running, &n[0]) && matches!(running[0].1[0], Order::Run { .. }), "{running:?}");
    for command in [Command::CancelRun { run }, Command::DeleteMaterial { material: m }] {
        assert_eq!(command.target_node(), None);
    }
}

#[test]
fn a_node_keeps_an_unknown_upload() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let material = MaterialId::from_random(world.at(), 7);
    let upload = Incoming { material, generation: Generation(9), offset: 3, check: None };
    world.beat_with(&n[0], report(GIB), vec![upload], Vec::new());
    assert!(matches!(world.orders(&n[0])[..], [Order::Drop { keeps_upload: true, .. }]));
}

#[test]
fn a_move_targets_the_receiving_node() {
    let (from, node) = ("n-1".parse::<NodeId>().unwrap(), "n-2".parse().unwrap());
    let command = Command::MoveReplica { material: "m-abc".parse().unwrap(), from, node };
    assert_eq!(command.target_node(), Some(&"n-2".parse().unwrap()));
}
