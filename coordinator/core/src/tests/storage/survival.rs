//! What may fail now, and when a machine may stop.

use crate::{
    answers::alerts::delays::AlertDelays,
    data::commands::command::Command,
    storage::survival::{
        stopping::{Danger, DangerKind},
        votes::{Attendance, Attendee},
    },
    tests::{answers::alerts, support::*},
};
use microtome_proto::{
    NodeId,
    alert::AlertKind,
    material::MaterialState,
    node::Scheduling,
    placement::{FailureDomain, PlacementStatus},
};

/// A coordinator on each of these hosts. A node's host is its name.
fn coordinators_on(hosts: &[&str]) -> Attendance {
    let attendee = |(id, host)| Attendee { id, url: format!("http://{host}:7400"), machine: None, runs: true };
    let coordinators: Vec<_> = (1..).zip(hosts).map(attendee).collect();
    let voters = vec![coordinators.iter().map(|one| one.id).collect()];
    Attendance { coordinators, voters, ..Attendance::default() }
}

/// Three servers in these zones, each with a coordinator, and a file on the first and the last.
fn three_servers(zones: [Option<&str>; 3]) -> (TestCluster, [NodeId; 3], Attendance) {
    let mut world = TestCluster::new();
    let names = ["a", "b", "c"];
    let nodes = [0, 1, 2].map(|nth| world.node(names[nth], zones[nth]));
    world.stored(5, 2, &[&nodes[0], &nodes[2]]);
    (world, nodes, coordinators_on(&names))
}

pub(super) fn danger_of(world: &TestCluster, attendance: &Attendance, node: &NodeId) -> Option<Danger> {
    world.plan();
    let totals = world.cache.borrow().0.totals();
    world.snapshot().survival(&totals, attendance).unwrap().danger_of_stopping(node)
}

#[track_caller]
fn assert_danger(danger: Option<Danger>, kind: DangerKind, words: &str) {
    assert!(danger.as_ref().is_some_and(|danger| danger.kind == kind && danger.text.contains(words)), "{danger:?}");
}

fn begin_maintenance(world: &mut TestCluster, node: &NodeId) {
    world.accept(Command::MaintainNode { node: node.clone(), for_ms: Some(3_600_000) });
}

fn survives(status: &PlacementStatus, of: FailureDomain) -> bool {
    status.losses.iter().any(|loss| loss.of == of && loss.is_survived)
}

#[test]
fn three_rooms_are_safe_and_two_are_not() {
    let (world, _, attendance) = three_servers([Some("one"), Some("two"), Some("three")]);
    let status = world.placement_with(&attendance);
    assert_eq!(status.summary, "the loss of any one zone or any one machine");
    assert_eq!(status.repair_room, "enough to replace any one zone");
    assert!(status.hints.is_empty(), "{status:?}");

    let (world, _, attendance) = three_servers([Some("one"), Some("one"), Some("three")]);
    let status = world.placement_with(&attendance);
    assert_eq!(status.summary, "the loss of any one machine; the loss of zone one stops the cluster");
    assert_eq!(status.losses[0].stops_cluster, ["zone one"]);
    assert!(status.hints[0].contains("coordinators in three zones"), "{status:?}");
}

#[test]
fn a_coordinator_whose_zone_is_not_known_may_be_in_any() {
    let (world, _, beside_nodes) = three_servers([Some("one"), None, Some("three")]);
    for attendance in [beside_nodes, coordinators_on(&["x", "y", "z"])] {
        let status = world.placement_with(&attendance);
        assert!(survives(&status, FailureDomain::Machine) && !survives(&status, FailureDomain::Zone), "{status:?}");
        assert!(status.hints[0].contains("coordinator 2 on"), "{status:?}");
    }
}

#[test]
fn with_one_or_two_coordinators_no_safe_moment_comes() {
    let (world, [a, _, c], _) = three_servers([None; 3]);
    for hosts in [&["a"][..], &["a", "b"], &["a", "a", "b"]] {
        let attendance = coordinators_on(hosts);
        let status = world.placement_with(&attendance);
        assert!(!survives(&status, FailureDomain::Machine), "{status:?}");
        assert_eq!(status.summary.ends_with("no coordinator may fail"), hosts.len() < 3, "{status:?}");
        assert_danger(danger_of(&world, &attendance, &a), DangerKind::Lasting, "No safe moment will come");
        assert_eq!(danger_of(&world, &attendance, &c), None, "it has no coordinator");
    }
    let elsewhere = world.placement_with(&coordinators_on(&["x", "y"]));
    assert_eq!(elsewhere.losses[0].stops_cluster, ["the machine of coordinator 1", "the machine of coordinator 2"]);
}

#[test]
fn a_coordinator_in_a_container_is_found_by_its_kernel() {
    let (mut world, [a, ..], _) = three_servers([None; 3]);
    world.accept(register_labelled("a", None, &[("machine", "boot")]));
    let mut attendance = coordinators_on(&["pod"]);
    assert_eq!(danger_of(&world, &attendance, &a), None);
    attendance.coordinators[0].machine = Some("boot".to_owned());
    assert_danger(danger_of(&world, &attendance, &a), DangerKind::Lasting, "would stop the cluster");
}

#[test]
fn a_learner_has_no_vote_and_a_change_needs_both_majorities() {
    let (world, [a, _, c], mut attendance) = three_servers([None; 3]);
    for voters in [vec![[1, 2].into()], vec![[1, 2].into(), [1, 2, 3].into()]] {
        attendance.voters = voters;
        assert!(danger_of(&world, &attendance, &a).is_some());
        assert_eq!(danger_of(&world, &attendance, &c), None);
    }
}

/// The first server did not come back, and the second was announced with an exit code of 0.
#[test]
fn the_second_server_waits_for_the_first() {
    let (mut world, [a, b, c], mut attendance) = three_servers([None; 3]);
    assert_eq!(danger_of(&world, &attendance, &a), None);
    let earlier_totals = world.cache.borrow().0.totals();
    begin_maintenance(&mut world, &a);
    let too_early = world.snapshot().survival(&earlier_totals, &Attendance::default()).unwrap();
    assert_danger(too_early.danger_of_stopping(&c), DangerKind::Unknown, "until all materials are checked");
    assert_danger(danger_of(&world, &attendance, &b), DangerKind::Passing, "in maintenance: coordinator 1 on a");
    assert_danger(danger_of(&world, &Attendance::default(), &c), DangerKind::Passing, "1 file unreadable");
    assert_eq!(danger_of(&world, &attendance, &a), None, "its own maintenance can be extended");

    world.accept(Command::MaintainNode { node: a.clone(), for_ms: None });
    attendance.coordinators[0].runs = false;
    assert_danger(danger_of(&world, &attendance, &b), DangerKind::Passing, "would stop the cluster");
    attendance.coordinators[0].runs = true;
    world.restart(&a);
    assert_danger(danger_of(&world, &attendance, &c), DangerKind::Unknown, "a (n-1) lists its files");
    world.observations.inventory_reconciled(&a);
    assert_eq!(danger_of(&world, &attendance, &c), None);
}

#[test]
fn a_maintenance_takes_the_other_nodes_of_its_machine_along() {
    let (mut world, [_, b, c], _) = three_servers([None; 3]);
    for name in ["a", "b"] {
        world.accept(register_labelled(name, None, &[("machine", "host")]));
    }
    begin_maintenance(&mut world, &b);
    assert_danger(danger_of(&world, &Attendance::default(), &c), DangerKind::Passing, "1 file unreadable");
}

#[test]
fn a_file_with_one_copy_holds_its_machine_until_a_forced_maintenance_has_cloned_it() {
    let (mut world, nodes, attendance) = three_servers([None; 3]);
    world.stored(7, 1, &[&nodes[1]]);
    assert_danger(
        danger_of(&world, &attendance, &nodes[1]),
        DangerKind::Lasting,
        "1 file unreadable, whose population",
    );
    assert_eq!(danger_of(&world, &attendance, &nodes[0]), None);
    begin_maintenance(&mut world, &nodes[1]);
    assert_danger(danger_of(&world, &attendance, &nodes[1]), DangerKind::Passing, "1 file unreadable");
    world.run_for(3, &nodes.each_ref());
    assert_eq!(danger_of(&world, &attendance, &nodes[1]), None);
}

#[test]
fn files_that_cannot_be_read_are_called_that_and_come_first() {
    let (mut world, [_, b, _], _) = three_servers([None; 3]);
    world.advance(20, &[&b]);
    assert_eq!(world.placement().summary, "no further loss: 1 file cannot be read");
    assert_eq!(world.healing().unreadable, 1);
    let alerts = alerts::check(&mut world, &mut AlertDelays::default());
    assert_eq!((alerts[0].kind, &*alerts[0].summary), (AlertKind::UnreadableFiles, "1 file cannot be read"));
    assert!(alerts[0].remedy.contains("a (n-1) and c (n-3)"), "{alerts:?}");
}

#[test]
fn a_drain_is_no_repair_and_stopping_it_is_advised_when_another_node_fails() {
    let (mut world, [a, b, c], _) = three_servers([None; 3]);
    world.accept(Command::ScheduleNode { node: a.clone(), scheduling: Scheduling::Draining });
    let healing = world.healing();
    assert_eq!((healing.to_drain, healing.materials, healing.single_copy, healing.bytes_left), (1, 0, 0, 0));
    assert_eq!(alerts::check(&mut world, &mut AlertDelays::default()), []);
    world.advance(20, &[&a, &c]);
    let alerts = alerts::check(&mut world, &mut AlertDelays::default());
    let advice = alerts.iter().find(|alert| alert.kind == AlertKind::MissingReplicas).map(|alert| &alert.remedy);
    assert!(advice.is_some_and(|text| text.contains(b.as_str()) && text.contains("nodes uncordon n-1")), "{alerts:?}");
}

/// After a reboot the repair filled the other disks, and nothing had said that it would not fit.
#[test]
fn the_room_for_a_repair_is_known_beforehand() {
    let (mut world, [a, b, c], attendance) = three_servers([None; 3]);
    world.stored(30 * GIB, 2, &[&a, &b]);
    world.beat(&a);
    world.beat(&b);
    // The room on the other holder is of no use.
    world.beat_as(&c, report(20 * GIB));
    let status = world.placement_with(&attendance);
    assert_eq!(status.losses[0].repair_lacks / GIB, 10);
    assert!(status.repair_room.contains("too little to replace node"), "{status:?}");
    assert!(status.hints[0].starts_with("A repair would not fit"), "{status:?}");
    assert_eq!(danger_of(&world, &attendance, &a), None, "a maintenance starts no repair");
    world.beat_as(&c, report(31 * GIB));
    assert_eq!(world.placement_with(&attendance).repair_room, "enough to replace any one machine");
}

#[test]
fn one_copy_is_complete_until_a_second_node_joins_and_never_again() {
    let mut world = TestCluster::new();
    let labels = [("machine", "host")];
    let first = world.node("first", None);
    world.accept(register_labelled("first", None, &labels));
    let file = world.stored(5, 2, &[&first]);
    let state = |world: &TestCluster| world.snapshot().material(&file).unwrap().unwrap().state;
    assert_eq!((state(&world), world.healing().materials), (MaterialState::Ready, 0));
    assert_eq!(alerts::check(&mut world, &mut AlertDelays::default()), []);
    let status = world.placement();
    assert!(status.waits.is_empty() && status.hints[0].contains("one copy of a file counts as complete"), "{status:?}");
    assert_danger(danger_of(&world, &Attendance::default(), &first), DangerKind::Lasting, "No safe moment will come");

    let second = world.node("second", None);
    world.accept(register_labelled("second", None, &labels));
    assert_eq!(state(&world), MaterialState::Degraded);
    assert_eq!(world.plan_and_execute(), [add(&file, &second)]);
    world.accept(Command::RemoveNode { node: second, force: true });
    assert_eq!((state(&world), world.healing().materials), (MaterialState::Degraded, 1));
}
