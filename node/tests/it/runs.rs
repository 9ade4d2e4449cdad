//! Runs as the coordinator sees them.

use crate::support::{FakeCoordinator, TestNode, bytes, coordinator::FakeCoordinatorState, material, runs::tissue};
use microtome_proto::{
    Code, Generation, MaterialId, RunId,
    internal::{Order, RunDetails, RunReport},
};
use microtome_slide::synthetic;
use std::sync::OnceLock;

/// A slide, and its tissue fraction.
fn slide() -> &'static (Vec<u8>, f64) {
    static SLIDE: OnceLock<(Vec<u8>, f64)> = OnceLock::new();
    SLIDE.get_or_init(|| {
        let path = tempfile::NamedTempFile::new().unwrap();
        let options = synthetic::Options { width: 3000, height: 2400, seed: 5 };
        let truth = synthetic::write(path.path(), &options, &mut |_| {}).unwrap();
        (std::fs::read(path.path()).unwrap(), truth.tissue_fraction)
    })
}

async fn node_with(data: &[u8]) -> (TestNode, MaterialId) {
    let (node, id) = (TestNode::start().await, material(1));
    node.put(&id, data).await;
    (node, id)
}

fn is_done(report: &RunReport) -> bool {
    matches!(report, RunReport::Done { .. })
}

fn has_no_runs(node: &TestNode) -> bool {
    nothing_runs(&node.coordinator.seen())
}

fn nothing_runs(seen: &FakeCoordinatorState) -> bool {
    seen.last_heartbeat.as_ref().is_some_and(|beat| beat.runs.is_empty())
}

#[tokio::test]
async fn tissue_is_found_and_its_outputs_are_materials() {
    let (data, truth) = slide();
    let (node, id) = node_with(data).await;
    node.coordinator.order(tissue(1, 5, &[&id]));
    let report = node.coordinator.run_report("the end", is_done).await;
    let RunReport::Done { attempt, outputs, result, bytes_moved, .. } = report else { unreachable!() };
    assert_eq!((attempt, bytes_moved), (Generation(5), 0));
    let fraction = result["fraction"].as_f64().unwrap();
    assert!((fraction - truth).abs() < 0.1, "{fraction} is far from {truth}");
    assert!(result["tissue_mm2"].as_f64().unwrap() > 0.0);
    assert_eq!((result["width"].as_u64(), result["height"].as_u64()), (Some(3000), Some(2400)));

    let names: Vec<_> = outputs.iter().map(|output| output.name.as_str()).collect();
    assert_eq!(names, ["mask", "summary", "table"]);
    let mask = node.file(&outputs[0].material).await;
    assert_eq!(mask.headers()["content-type"], "image/png");
    let mask = image::load_from_memory(&mask.bytes().await.unwrap()).unwrap().into_luma8();
    assert_eq!(u64::from(mask.width()), result["mask"]["width"].as_u64().unwrap());
    let white = mask.pixels().filter(|pixel| pixel.0 == [255]).count() as f64;
    assert!((white / f64::from(mask.width() * mask.height()) - fraction).abs() < 1e-9);
    let summary: serde_json::Value = node.file(&outputs[1].material).await.json().await.unwrap();
    assert_eq!(summary, result);

    let created = node
        .coordinator
        .seen()
        .runs
        .created
        .iter()
        .map(|(key, request, _)| (key.clone(), request.clone()))
        .collect::<Vec<_>>();
    // The keys are unique per attempt and output, and fit in a header.
    let keys: std::collections::BTreeSet<_> = created.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(keys.len(), 3, "{keys:?}");
    assert!(keys.iter().all(|key| key.starts_with("r-1-5-") && key.len() <= 128), "{keys:?}");
    assert_eq!(created[0].1.name, "Präparat 7.tissue.png");
    let origin = created[1].1.origin.clone().unwrap();
    assert_eq!((origin.run, origin.attempt), (RunId::from_counter(1), Generation(5)));

    // Every heartbeat repeats the order. A finished attempt does not run again and leaves no files.
    node.coordinator.wait_for_heartbeats(2).await;
    let is_idle = |seen: &FakeCoordinatorState| seen.last_heartbeat.as_ref().is_some_and(|beat| beat.runs.is_empty());
    node.coordinator.wait("the run to be cleaned up", is_idle).await;
    node.coordinator.wait_for_heartbeats(5).await;
    let reports = node.coordinator.seen().runs.reports.len();
    assert_eq!(reports, 3, "{:?}", node.coordinator.seen().runs.reports);
    assert!(has_no_runs(&node));
    assert_eq!(std::fs::read_dir(node.folder.path().join("runs")).unwrap().count(), 0);
}

#[tokio::test]
async fn an_attempt_repeated_after_a_restart_publishes_once() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.order(tissue(1, 5, &[&id]));
    let first = node.coordinator.run_report("the end", is_done).await;
    std::fs::create_dir_all(node.folder.path().join("runs/r-1-5/half")).unwrap();
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().runs.reports.clear();
    let node = TestNode::start_on(folder, coordinator).await;
    let second = node.coordinator.run_report("the end again", is_done).await;
    assert_eq!(first, second);
    assert_eq!(node.coordinator.seen().runs.created.len(), 3);
}

#[tokio::test]
async fn failures_are_reported_with_a_clear_reason() {
    let (node, id) = node_with(&bytes(50_000, 4)).await;
    let missing = material(99);
    let run = |number, pipeline: &str, inputs: &[&MaterialId], parameters: serde_json::Value| Order::Run {
        run: RunId::from_counter(number),
        attempt: Generation(1),
        pipeline: pipeline.to_owned(),
        inputs: inputs.iter().map(|&id| id.clone()).collect(),
        parameters: parameters.into(),
        particulars: RunDetails::default(),
    };
    let none = serde_json::json!({});
    node.coordinator.order(run(1, "tissue", &[&id], none.clone()));
    node.coordinator.order(run(2, "tissue", &[&missing], none.clone()));
    node.coordinator.order(run(3, "dream", &[&id], none.clone()));
    node.coordinator.order(run(4, "tissue", &[&id, &id], none));
    node.coordinator.order(run(5, "tissue", &[&id], serde_json::json!({"speed": 9})));
    // A report may be sent twice if its response is slow.
    let is_end = |report: &RunReport| matches!(report, RunReport::Failed { .. } | RunReport::Refused { .. });
    let has_ended = |seen: &FakeCoordinatorState, number| {
        seen.runs.reports.iter().any(|(run, report)| *run == RunId::from_counter(number) && is_end(report))
    };
    node.coordinator.wait("five reports", |seen| (1..=5).all(|number| has_ended(seen, number))).await;
    let reports = node.coordinator.seen().runs.reports.clone();
    let of = |number| {
        let of_run = |(run, report): &&(RunId, RunReport)| *run == RunId::from_counter(number) && is_end(report);
        &reports.iter().find(of_run).unwrap().1
    };
    for (number, words) in
        [(1, "cannot be read as a slide"), (3, "no built-in pipeline 'dream'"), (4, "one slide, not 2"), (5, "'speed'")]
    {
        let RunReport::Failed { reason, .. } = of(number) else { panic!("{:?}", of(number)) };
        assert!(reason.contains(words), "{reason}");
    }
    let RunReport::Refused { reason, .. } = of(2) else { panic!("{:?}", of(2)) };
    assert!(reason.contains(missing.as_str()), "{reason}");
}

#[tokio::test]
async fn a_stale_attempt_ends_quietly() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_reports = Some(Code::StaleGeneration);
    node.coordinator.order(tissue(1, 5, &[&id]));
    node.coordinator.wait("a report", |seen| seen.runs.rejected > 0).await;
    node.coordinator
        .wait("the end", |seen| seen.last_heartbeat.as_ref().is_some_and(|beat| beat.runs.is_empty()))
        .await;
    node.coordinator.wait_for_heartbeats(3).await;
    let seen = node.coordinator.seen();
    assert_eq!((seen.runs.rejected, seen.runs.created.len(), seen.runs.reports.len()), (1, 0, 0));
}

#[tokio::test]
async fn a_report_waits_for_a_leader_until_the_attempt_is_stopped() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_reports = Some(Code::NoLeader);
    node.coordinator.order(tissue(1, 5, &[&id]));
    node.coordinator.wait("two tries", |seen| seen.runs.rejected >= 2).await;
    let beat = |seen: &FakeCoordinatorState| seen.last_heartbeat.as_ref().map_or(0, |beat| beat.runs.len());
    node.coordinator.wait("the run in a heartbeat", |seen| beat(seen) == 1).await;

    node.coordinator.seen().orders = vec![Order::Stop { run: RunId::from_counter(1), attempt: Generation(5) }];
    node.coordinator.wait("the end", |seen| beat(seen) == 0).await;
    node.coordinator.seen().runs.rejects_reports = None;
    node.coordinator.wait_for_heartbeats(3).await;
    assert!(node.coordinator.seen().runs.reports.is_empty());

    // A newer attempt of the same run starts normally.
    node.coordinator.seen().runs.rejects_reports = Some(Code::NoLeader);
    let rejected = node.coordinator.seen().runs.rejected;
    node.coordinator.seen().orders = vec![tissue(1, 6, &[&id])];
    node.coordinator.wait("a try", |seen| seen.runs.rejected > rejected).await;
    node.coordinator.seen().runs.rejects_reports = None;
    node.coordinator.run_report("the end", is_done).await;
}

#[tokio::test]
async fn runs_beyond_the_slot_limit_wait_and_appear_in_heartbeats() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_reports = Some(Code::NoLeader);
    for run in 1..=3 {
        node.coordinator.order(tissue(run, 1, &[&id]));
    }
    let labels = |seen: &FakeCoordinatorState| {
        let runs = seen.last_heartbeat.iter().flat_map(|beat| &beat.runs);
        runs.filter(|run| run.progress.label == "waiting for a free slot").count()
    };
    node.coordinator
        .wait("all three in a heartbeat", |seen| {
            seen.last_heartbeat.as_ref().is_some_and(|beat| beat.runs.len() == 3) && labels(seen) >= 2
        })
        .await;
    node.coordinator.seen().runs.rejects_reports = None;
    let ended = |seen: &FakeCoordinatorState| seen.runs.reports.iter().filter(|(_, report)| is_done(report)).count();
    node.coordinator.wait("all three", |seen| ended(seen) == 3).await;
}

#[tokio::test]
async fn a_stopping_node_gives_its_runs_back() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_reports = Some(Code::NoLeader);
    node.coordinator.order(tissue(1, 5, &[&id]));
    node.coordinator.wait("a try", |seen| seen.runs.rejected >= 1).await;
    node.coordinator.seen().runs.rejects_reports = None;
    // The attempt ends with a report whether or not it had started.
    let (_, coordinator): (_, std::sync::Arc<FakeCoordinator>) = node.stop().await;
    let reports = coordinator.seen().runs.reports.clone();
    let last = &reports.last().unwrap().1;
    assert!(matches!(last, RunReport::Refused { .. } | RunReport::Done { .. }), "{reports:?}");
}

/// A wrong clock or a missing secret can be transient. Giving up would leave the coordinator waiting for the attempt.
#[tokio::test]
async fn a_report_is_retried_after_an_authentication_error() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_reports = Some(Code::Unauthorized);
    node.coordinator.order(tissue(1, 5, &[&id]));
    node.coordinator.wait("a report", |seen| seen.runs.rejected > 0).await;
    node.coordinator.seen().runs.rejects_reports = None;
    node.coordinator.run_report("the end", is_done).await;
}

/// The stop order was stale, and the run order is repeated.
#[tokio::test]
async fn a_stopped_attempt_runs_if_it_is_ordered_again() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_reports = Some(Code::NoLeader);
    node.coordinator.order(tissue(1, 5, &[&id]));
    node.coordinator
        .wait("it runs", |seen| seen.last_heartbeat.as_ref().is_some_and(|beat| !beat.runs.is_empty()))
        .await;
    let stop = Order::Stop { run: RunId::from_counter(1), attempt: Generation(5) };
    node.coordinator.seen().orders = vec![stop];
    node.coordinator
        .wait("the end", |seen| seen.last_heartbeat.as_ref().is_some_and(|beat| beat.runs.is_empty()))
        .await;
    {
        let mut seen = node.coordinator.seen();
        (seen.orders, seen.runs.rejects_reports) = (vec![tissue(1, 5, &[&id])], None);
    }
    node.coordinator.run_report("the end", is_done).await;
}

#[tokio::test]
async fn an_attempt_runs_again_if_its_output_was_deleted() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.gone = 1;
    node.coordinator.order(tissue(1, 5, &[&id]));
    node.coordinator.run_report("the end", is_done).await;
    let seen = node.coordinator.seen();
    assert_eq!((seen.runs.gone, seen.runs.created.len()), (0, 3));
}

/// An oversized output, for example, would be rejected on any node.
#[tokio::test]
async fn a_rejected_output_fails_the_run_with_the_coordinators_message() {
    let (node, id) = node_with(&slide().0).await;
    node.coordinator.seen().runs.rejects_materials = Some(Code::TooLarge);
    node.coordinator.order(tissue(1, 5, &[&id]));
    let is_failed = |report: &RunReport| matches!(report, RunReport::Failed { .. });
    let RunReport::Failed { attempt, reason, .. } = node.coordinator.run_report("a failure", is_failed).await else {
        unreachable!()
    };
    assert_eq!(attempt, Generation(5));
    assert!(reason.contains("'mask'") && reason.contains("the test wants it"), "{reason}");
    node.coordinator.wait("the end", nothing_runs).await;
    assert_eq!(std::fs::read_dir(node.folder.path().join("runs")).unwrap().count(), 0);
}
