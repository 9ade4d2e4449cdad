//! When alerts begin and end.

use crate::{
    answers::alerts::{
        activity,
        conditions::{AlertInputs, LastHealth},
        delays::AlertDelays,
        disk_forecast::{due_samples, room_trend},
        settings::AlertSettings,
    },
    data::{
        commands::{alerts::AlertCommand, command::Command},
        records::{
            alerts::{ActiveAlerts, DiskHistory},
            notifications::{NotificationSubject, Notifications},
        },
        state::reader::TableReader as _,
    },
    laboratory::intake::plan::next_step,
    storage::nodes::observations::Observations,
    tests::support::*,
};
use microtome_proto::{
    NodeId, Timestamp,
    alert::{Alert, AlertKind},
    cluster::Coordinator,
    intake::ScanReport,
    internal::{Aged, DiskHealth, HealthReport, ReplicaHealth},
    material::Content,
    node::{NodeReport, ScrubReport},
};
use std::collections::BTreeMap;

/// Does what the leader does at each check. Returns the alerts to show.
pub(crate) fn check(world: &mut TestCluster, delays: &mut AlertDelays) -> Vec<Alert> {
    check_with(world, delays, &HealthReport::default(), &[])
}

/// Each coordinator, and each node that is up, responds with `report`.
fn check_with(
    world: &mut TestCluster,
    delays: &mut AlertDelays,
    report: &HealthReport,
    coordinators: &[Coordinator],
) -> Vec<Alert> {
    let (healing, snapshot) = (world.healing(), world.snapshot());
    let active = world
        .view
        .scan_records::<ActiveAlerts>(&[], None)
        .map(Result::unwrap)
        .map(|(key, stored)| (key, stored.0))
        .collect();
    let (settings, statuses) = (&AlertSettings::default(), snapshot.statuses().unwrap());
    let response = |server| (server, LastHealth { at: world.at(), is_current: true, report: report.clone() });
    let nodes = statuses.iter().filter(|(_, status)| status.is_up()).map(|(id, _)| format!("node {id}"));
    let health = &nodes.chain(coordinators.iter().map(|one| format!("coordinator {}", one.id))).map(response).collect();
    let inputs = AlertInputs {
        snapshot: &snapshot,
        settings,
        at: world.at(),
        coordinators,
        healing: &healing,
        placement: &world.cache.borrow().0.totals(),
        health,
        active: &active,
        gone: &delays.gone(),
        jobs: &[],
    };
    let (alerts, mut commands) = inputs.alerts(&inputs.evidence().unwrap(), delays, &["to".to_owned()]);
    commands.extend(due_samples(&snapshot, world.at()).unwrap());
    for command in commands {
        world.accept(Command::Alert(command));
    }
    alerts
}

fn watch(world: &mut TestCluster, delays: &mut AlertDelays, seconds: u64, nodes: &[&NodeId]) {
    for _ in 0..seconds {
        world.run_for(1, nodes);
        check(world, delays);
    }
}

/// Returns the kind of each queued message, and whether it tells of an end.
fn messages(world: &TestCluster) -> Vec<(AlertKind, bool)> {
    let queued = world.view.scan_records::<Notifications>(&[], None).map(|entry| entry.unwrap().1.subject);
    let summarise = |subject| match subject {
        NotificationSubject::Alert { alert, ended_at, .. } => (alert.kind, ended_at.is_some()),
        other => panic!("{other:?}"),
    };
    queued.map(summarise).collect()
}

#[test]
fn a_brief_outage_sends_nothing_and_a_long_one_two_messages_despite_a_new_leader() {
    let (mut world, n, _) = TestCluster::replicated(3);
    let (all, delays) = ([&n[0], &n[1], &n[2]], &mut AlertDelays::default());
    watch(&mut world, delays, 40, &all[1..]);
    watch(&mut world, delays, 70, &all);
    assert_eq!(messages(&world), []);
    watch(&mut world, delays, 100, &all[1..]);
    assert_eq!(messages(&world), [(AlertKind::NodeDown, false)], "the replicas were repaired");
    (world.observations, *delays) = (Observations::new(world.now_ms), AlertDelays::default());
    watch(&mut world, delays, 100, &all[1..]);
    watch(&mut world, delays, 70, &all);
    assert_eq!(messages(&world), [(AlertKind::NodeDown, false), (AlertKind::NodeDown, true)]);
}

#[test]
fn a_node_that_keeps_failing_gives_one_alert() {
    for (down_s, up_s) in [(45, 15), (15, 90)] {
        let (mut world, n, _) = TestCluster::replicated(3);
        let all = [&n[0], &n[1], &n[2]];
        let delays = &mut AlertDelays::default();
        for _ in 0..6 {
            watch(&mut world, delays, down_s, &all[1..]);
            watch(&mut world, delays, up_s, &all);
        }
        assert_eq!(messages(&world), [(AlertKind::NodeDown, false)]);
        watch(&mut world, delays, 600, &all);
        assert_eq!(messages(&world), [(AlertKind::NodeDown, false), (AlertKind::NodeDown, true)]);
    }
}

#[test]
fn replicas_that_cannot_be_made_raise_an_alert() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let delays = &mut AlertDelays::default();
    world.accept(set_population(&m, 3));
    watch(&mut world, delays, 70, &[&n[0], &n[1]]);
    assert_eq!(messages(&world), [(AlertKind::MissingReplicas, false)]);
}

#[test]
fn a_slide_that_gets_no_verdict_raises_an_alert_until_it_has_one() {
    let (mut world, n, material) = TestCluster::replicated(2);
    let (nodes, delays) = (&[&n[0], &n[1]], &mut AlertDelays::default());
    let contents = vec![(material.clone(), Content::Slide { barcode: None })];
    world.accept(Command::RecordContents { contents, shows_tissue: Vec::new(), dicom: Vec::new() });
    watch(&mut world, delays, 800, nodes);
    assert_eq!(messages(&world), []);
    watch(&mut world, delays, 200, nodes);
    assert_eq!(check(&mut world, delays)[0].kind, AlertKind::IntakeFailing);
    world.accept(next_step(&world.view, &material, Some(ScanReport::default())).unwrap().unwrap());
    watch(&mut world, delays, 70, nodes);
    assert_eq!(messages(&world), [(AlertKind::IntakeFailing, false), (AlertKind::IntakeFailing, true)]);
}

#[test]
fn a_filling_disk_is_forecast_before_it_passes_the_threshold() {
    let mut world = TestCluster::new();
    let (node, delays) = (world.node("a", None), &mut AlertDelays::default());
    let mut first_seen = BTreeMap::new();
    // 6 of 100 GiB a day.
    for hour in 1..350 {
        world.now_ms += 3_600_000;
        world.beat_as(&node, report(100 * GIB - hour * GIB / 4));
        for alert in check(&mut world, delays) {
            first_seen.entry(alert.kind).or_insert(hour);
        }
    }
    let expected = [(AlertKind::DiskUsage, 340), (AlertKind::DiskForecast, 400 - 7 * 24 + 1)];
    assert_eq!(first_seen, expected.into());
    let left = world.snapshot().node_statistics().unwrap()[0].disk_full_in.unwrap();
    assert_eq!((left.as_secs_f64() / 3_600.0).round(), 51.0);
    let now = world.view.get_record::<DiskHistory>(&node).unwrap().unwrap().last().unwrap().0;
    let (room, full_at) = room_trend(&world.snapshot(), now).unwrap();
    assert_eq!(room[100].bytes - room[124].bytes, 6 * GIB);
    assert_eq!((full_at.unwrap().millis_since(now) as f64 / 3.6e6).round(), 51.0);
}

#[test]
fn tiles_are_counted_once_across_restarts_of_a_node() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    for (minute, uptime_s, tiles_served, expected) in
        [(0, 60, 10, 10), (50, 3_060, 25, 25), (70, 30, 40, 65), (1_450, 82_830, 41, 41)]
    {
        world.beat_as(&node, NodeReport { uptime_s, tiles_served, ..report(GIB) });
        let record = activity::count(&world.snapshot(), Timestamp::from_millis((14_400 + minute) * 60_000)).unwrap();
        assert_eq!(record.hours.iter().map(|hour| hour.tiles).sum::<u64>(), expected);
        world.accept(Command::Alert(AlertCommand::RecordActivity { record }));
    }
}

#[test]
fn the_alert_about_a_silent_nodes_damage_does_not_end() {
    let mut world = TestCluster::new();
    let (node, delays) = (world.node("a", None), &mut AlertDelays::default());
    for _ in 0..70 {
        world.now_ms += 1_000;
        world.beat_as(&node, NodeReport { damaged: 1, ..report(50 * GIB) });
        check(&mut world, delays);
    }
    world.observations = Observations::new(world.now_ms);
    watch(&mut world, delays, 100, &[]);
    assert_eq!(messages(&world), [(AlertKind::DamagedReplicas, false), (AlertKind::NodeDown, false)]);
}

#[test]
fn a_hanging_disk_and_an_overdue_scrub_become_alerts_only_if_they_last() {
    let mut world = TestCluster::new();
    let (node, delays) = (world.node("a", None), &mut AlertDelays::default());
    let scrub = ScrubReport { started_at: world.at(), finished_at: None, read: 0, left: 1, damaged: 0 };
    world.now_ms += 86_400_000;
    let health = HealthReport {
        folder: Some("/data".to_owned()),
        disk: Some(Aged { age_ms: 31_000, value: DiskHealth::default() }),
        replicas: Some(ReplicaHealth { scrub_cycle_s: Some(3_600), ..ReplicaHealth::default() }),
        ..HealthReport::default()
    };
    let heartbeat = NodeReport { scrub: Some(scrub), ..report(50 * GIB) };
    for expected in [&[][..], &[], &[("scrub", "node n-1"), ("disk", "node n-1")]] {
        world.now_ms += 60_000;
        world.beat_as(&node, heartbeat.clone());
        let alerts = check_with(&mut world, delays, &health, &[]);
        let subjects: Vec<_> = alerts.iter().map(|alert| (alert.kind.topic(), alert.subject.as_str())).collect();
        assert_eq!(subjects, expected);
    }
}

#[test]
fn an_upload_whose_clone_is_about_to_start_is_no_problem() {
    let (mut world, n, _) = TestCluster::replicated(3);
    world.stored(GIB, 2, &[&n[0]]);
    assert_eq!(world.healing().materials, 1);
    assert_eq!(check(&mut world, &mut AlertDelays::default()), []);
}

#[test]
fn unknown_files_are_a_problem_until_their_node_reports_none() {
    let mut world = TestCluster::new();
    let (node, delays) = (world.node("a", None), &mut AlertDelays::default());
    for (unknown_copies, expected) in [(2, &[AlertKind::UnknownFiles][..]), (0, &[])] {
        world.beat_as(&node, NodeReport { unknown_copies, ..report(50 * GIB) });
        assert_eq!(check(&mut world, delays).into_iter().map(|alert| alert.kind).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_coordinator_that_responds_but_applies_nothing_has_an_alert_until_it_catches_up() {
    let (mut world, delays) = (TestCluster::new(), &mut AlertDelays::default());
    let follower = [Coordinator {
        id: 2,
        url: "http://b".to_owned(),
        leader: false,
        live: true,
        lag: Some(0),
        clock_offset_ms: None,
    }];
    let (begin, end) = ((AlertKind::LogBehind, false), (AlertKind::LogBehind, true));
    let node = world.node("a", None);
    for (behind, expected) in [(0, &[][..]), (7, &[begin]), (0, &[begin, end])] {
        let health = HealthReport { entries_behind: Some(behind), ..HealthReport::default() };
        for _ in 0..70 {
            world.run_for(1, &[&node]);
            check_with(&mut world, delays, &health, &follower);
        }
        assert_eq!(messages(&world), expected);
    }
}
