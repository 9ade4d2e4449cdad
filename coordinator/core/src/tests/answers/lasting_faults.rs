//! Faults that nothing ends by itself, and that used to leave `status` saying that all is well.

use super::alerts::check;
use crate::{
    answers::alerts::delays::AlertDelays,
    compute::schedules::obstacles::failing_runs,
    data::{
        records::{background::Severity, runs::WaitingRuns},
        state::reader::TableReader as _,
    },
    tests::{
        compute::runs_batches_and_schedules::{done, every_minute, failed},
        support::*,
    },
};
use microtome_proto::{
    alert::AlertKind,
    batch::{CreateBatch, Missed, Overlap},
    disk::Disk,
    internal::{ConnectionLimit, node_credentials::NodeNews},
    node::NodeReport,
};

fn problem(world: &mut TestCluster, kind: AlertKind) -> Option<String> {
    let alerts = check(world, &mut AlertDelays::default());
    alerts.into_iter().find(|alert| alert.kind == kind).map(|alert| alert.summary)
}

#[test]
fn a_schedule_is_a_problem_until_a_run_succeeds_and_again_after_three_failures() {
    let (mut world, n, material) = TestCluster::replicated(2);
    let batch = CreateBatch { force: true, ..CreateBatch::of("tissue", vec![material]) };
    let schedule = world.create_schedule(every_minute(Overlap::Replace, Missed::Skip, batch));
    let severity = |world: &TestCluster| {
        failing_runs(&world.view, &world.schedule(&schedule)).unwrap().map(|failure| failure.severity)
    };
    let [hint, fault] = [Severity::Hint, Severity::Fault].map(Some);
    for (succeeds, expected) in
        [(false, fault), (true, None), (false, hint), (false, hint), (false, fault), (true, None)]
    {
        let before = severity(&world);
        world.advance(60, &[&n[0], &n[1]]);
        for command in world.due() {
            world.accept(command);
        }
        world.continue_batches();
        assert_eq!(severity(&world), before, "a batch that has only begun changes nothing");
        let (_, run) = world.view.scan_keys::<WaitingRuns>(&[], None).next().unwrap().unwrap();
        let attempt = world.assign_run(&run, &n[0]);
        world.accept(if succeeds { done(&run, attempt, &[]) } else { failed(&run, attempt, "no slide") });
        assert_eq!(severity(&world), expected);
    }
}

#[test]
fn runs_that_no_node_can_take_are_a_problem_until_one_can() {
    let (mut world, n, material) = TestCluster::replicated(2);
    let run = world.submit(&[&material]);
    world.advance(6, &[&n[0], &n[1]]);
    let without_runs = NodeReport { runs_max: Some(0), ..report(100 * GIB) };
    world.beat_as(&n[0], without_runs.clone());
    assert_eq!(problem(&mut world, AlertKind::RunsStuck), None);
    world.beat_as(&n[1], without_runs);
    let summary = problem(&mut world, AlertKind::RunsStuck).unwrap();
    assert!(summary.contains(run.as_str()) && summary.contains("runs_max above 0"), "{summary}");
    world.beat(&n[0]);
    assert_eq!(problem(&mut world, AlertKind::RunsStuck), None);
}

#[test]
fn a_disk_that_keeps_damaging_replicas_is_a_problem() {
    let (mut world, n, _) = TestCluster::replicated(2);
    for (damaged, days_ago, is_problem) in [(2, 0, false), (3, 0, true), (3, 8, false)] {
        let damaged_at = microtome_proto::Timestamp::from_millis(world.at().as_millis() - days_ago * 86_400_000);
        let disk = Disk { folder: "/srv/a".to_owned(), damaged, damaged_at: Some(damaged_at), ..Disk::default() };
        world.beat_as(&n[0], NodeReport { disks: vec![disk], ..report(100 * GIB) });
        let summary = problem(&mut world, AlertKind::WrongBytes);
        assert_eq!(summary.is_some_and(|summary| summary.contains("/srv/a")), is_problem);
    }
}

#[test]
fn a_node_without_a_free_connection_is_named_with_its_limit() {
    let (mut world, n, _) = TestCluster::replicated(2);
    let connection_limit = Some(ConnectionLimit { connections: 512, open_files: Some(1024) });
    world.observations.set_news(&n[0], NodeNews { connection_limit, ..NodeNews::default() });
    assert!(problem(&mut world, AlertKind::ConnectionsExhausted).unwrap().contains("1024 open files"));
}
