//! Upload checks that accept, reject or are inconclusive.

use crate::support::{FakeCoordinator, TestNode, bytes, code, config, hash, material, number, reserve};
use axum::{Json, Router, extract::State, http::StatusCode as Status, response::IntoResponse as _, routing::post};
use microtome_node::CheckConfig;
use microtome_proto::{
    Generation, MaterialId, Problem,
    internal::{ReplicaReport, Reserve, UploadContext},
};
use reqwest::{Response, StatusCode};
use serde_json::Value;
use std::{
    fs,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};
use test_servers::{Seen as _, eventually};
use tokio::sync::Notify;

const SIZE: u64 = 3_000_000;

/// A node whose check is a shell script.
async fn node(script: &str) -> TestNode {
    node_on(Arc::new(tempfile::tempdir().unwrap()), FakeCoordinator::start().await, script).await
}

async fn node_on(folder: Arc<tempfile::TempDir>, coordinator: Arc<FakeCoordinator>, script: &str) -> TestNode {
    let program = ["/bin/sh", "-c", script, "check", "{file}"].map(str::to_owned).to_vec();
    start(
        folder,
        coordinator,
        CheckConfig { program, timeout: Duration::from_secs(60), concurrency: 2, ..CheckConfig::default() },
    )
    .await
}

async fn start(folder: Arc<tempfile::TempDir>, coordinator: Arc<FakeCoordinator>, checks: CheckConfig) -> TestNode {
    let beats = coordinator.heartbeats();
    let mut config = config(folder.path(), coordinator.url());
    config.checks = Some(checks);
    let node = TestNode::start_with(config, folder, coordinator).await;
    node.coordinator.wait("a heartbeat", |seen| seen.heartbeats > beats).await;
    node
}

/// Uploads a file in one request.
async fn send(node: &TestNode, id: &MaterialId, data: &[u8]) -> Response {
    assert_eq!(node.reserve(&reserve(id, data.len() as u64)).await.status(), StatusCode::NO_CONTENT);
    node.patch(id, 0, data.to_vec()).send().await.unwrap()
}

fn is_rejected(report: &ReplicaReport) -> bool {
    matches!(report, ReplicaReport::Refused { generation: Generation(1), .. })
}

fn is_verified(report: &ReplicaReport) -> bool {
    matches!(report, ReplicaReport::Verified { .. })
}

fn has_incoming_folder(node: &TestNode, id: &MaterialId) -> bool {
    node.folder.path().join("incoming").join(id.as_str()).exists()
}

#[tokio::test]
async fn the_check_sees_the_whole_file_and_an_accepted_file_is_published() {
    let data = bytes(SIZE as usize, 1);
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("copy");
    let script = format!(
        "cp \"$1\" {} && [ $MICROTOME_SIZE = {SIZE} ] && [ \"$MICROTOME_BLAKE3\" = {} ]",
        copy.display(),
        hash(&data)
    );
    let node = node(&script).await;
    let id = material(1);
    assert_eq!(send(&node, &id, &data).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(fs::read(copy).unwrap(), data);
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
    node.coordinator.wait_for_report(&id, is_verified).await;
}

#[tokio::test]
async fn a_rejected_file_is_deleted_and_the_client_gets_the_reason() {
    let node = node("echo 'Eicar FOUND'; exit 1").await;
    let (id, empty) = (material(1), material(2));
    let response = send(&node, &id, &bytes(SIZE as usize, 1)).await;
    assert_eq!(response.status(), StatusCode::UNPROCESSABLE_ENTITY);
    let problem: Problem = response.json().await.unwrap();
    assert_eq!((problem.code.as_str(), problem.detail.as_str()), ("refused_by_check", "Eicar FOUND"));
    node.coordinator.wait_for_report(&id, is_rejected).await;
    assert!(!has_incoming_folder(&node, &id) && !node.path(&id, "file").exists(), "the data is deleted");
    assert!(!node.coordinator.seen().reports.iter().any(|(_, report)| is_verified(report)));
    // A client that lost the response gets the same error again, and the space is released.
    assert_eq!(node.head(&id).await.status(), StatusCode::UNPROCESSABLE_ENTITY);
    let again = node.patch(&id, SIZE, "").send().await.unwrap();
    assert_eq!(code(again).await, "refused_by_check");
    assert_eq!(node.file(&id).await.status(), StatusCode::NOT_FOUND);
    let is_free = |seen: &crate::support::FakeCoordinatorState| {
        seen.last_heartbeat.as_ref().is_some_and(|it| it.report.disk_promised == 0)
    };
    node.coordinator.wait("the space to be released", is_free).await;
    // Empty files and run outputs are not checked.
    assert_eq!(node.reserve(&reserve(&empty, 0)).await.status(), StatusCode::NO_CONTENT);
    node.coordinator.wait_for_report(&empty, is_verified).await;
    let belonging = UploadContext { is_output: true, ..UploadContext::default() };
    let output = Reserve { belonging, ..reserve(&material(3), 5) };
    assert_eq!(node.reserve(&output).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(node.patch(&material(3), 0, "bytes").send().await.unwrap().status(), StatusCode::NO_CONTENT);
}

/// The check is inconclusive until a flag file appears. The upload is neither acknowledged nor restarted meanwhile.
#[tokio::test]
async fn an_inconclusive_check_is_retried() {
    let flag = tempfile::tempdir().unwrap();
    let flag = flag.path().join("scanner-runs");
    let node = node(&format!("[ -e {} ] || {{ echo no scanner; exit 127; }}", flag.display())).await;
    let (id, data) = (material(1), bytes(SIZE as usize, 1));
    let response = send(&node, &id, &data).await;
    assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    let problem: Problem = response.json().await.unwrap();
    assert_eq!(problem.code.as_str(), "not_checked");
    assert!(problem.detail.contains("127") && problem.detail.contains("no scanner"), "{}", problem.detail);
    let reports_status = |seen: &crate::support::FakeCoordinatorState| {
        let incoming = seen.last_heartbeat.iter().flat_map(|beat| &beat.incoming);
        incoming.filter_map(|it| it.check.as_deref()).any(|check| check.starts_with("cannot be checked: "))
    };
    node.coordinator.wait("the check status", reports_status).await;
    // A tus client would take the full offset for success, and any other error for a lost upload.
    assert_eq!(node.head(&id).await.status(), StatusCode::LOCKED);
    assert_eq!(node.file(&id).await.status(), StatusCode::NOT_FOUND);
    fs::create_dir_all(flag.parent().unwrap()).unwrap();
    fs::write(&flag, "").unwrap();
    node.coordinator.wait_for_report(&id, is_verified).await;
    assert_eq!(node.offset(&id).await, SIZE);
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

/// Waits until the check has written its process id to `mark`, and returns the id.
async fn wait_for_start(mark: &Path) -> String {
    let read = || async { fs::read_to_string(mark).seen().filter(|text| text.ends_with('\n')) };
    eventually("the check starts", read).await.trim().to_owned()
}

async fn wait_for_exit(process: &str) {
    eventually("the check ends", || async {
        let status = fs::read_to_string(format!("/proc/{process}/stat")).seen().unwrap_or_default();
        (status.is_empty() || status.contains(") Z ")).then_some(())
    })
    .await;
}

#[tokio::test]
async fn deleting_an_upload_cancels_its_check_and_a_restart_repeats_it() {
    let marks = tempfile::tempdir().unwrap();
    let (mark, script) = {
        let mark = marks.path().join("begun");
        (mark.clone(), format!("echo $$ > {}; exec sleep 1000", mark.display()))
    };
    let node = node(&script).await;
    let (deleted, kept, data) = (material(1), material(2), bytes(SIZE as usize, 1));
    let checking = |id: &MaterialId, node: &TestNode| {
        let (request, id) = (node.patch(id, 0, data.clone()), id.clone());
        tokio::spawn(async move { (id, request.send().await) })
    };
    node.reserve(&reserve(&deleted, SIZE)).await;
    let sent = checking(&deleted, &node);
    let process = wait_for_start(&mark).await;
    let end = node.request("DELETE", &format!("/v1/uploads/{deleted}")).header("tus-resumable", "1.0.0");
    assert_eq!(end.send().await.unwrap().status(), StatusCode::NO_CONTENT);
    wait_for_exit(&process).await;
    assert!(!sent.await.unwrap().1.unwrap().status().is_success());
    assert!(!has_incoming_folder(&node, &deleted));

    fs::remove_file(&mark).unwrap();
    node.reserve(&reserve(&kept, SIZE)).await;
    let _sent = checking(&kept, &node);
    let process = wait_for_start(&mark).await;
    let (folder, coordinator) = node.stop().await;
    wait_for_exit(&process).await;
    let node = node_on(folder, coordinator, "exit 0").await;
    node.coordinator.wait_for_report(&kept, is_verified).await;
    assert_eq!(node.file(&kept).await.bytes().await.unwrap(), data);
}

#[tokio::test]
async fn a_hanging_check_is_killed_and_does_not_block_other_uploads() {
    let marks = tempfile::tempdir().unwrap();
    let mark = marks.path().join("begun");
    let script = format!("[ $MICROTOME_SIZE = 5 ] && exit 0; echo $$ > {}; exec sleep 1000", mark.display());
    let program = ["/bin/sh", "-c", &script].map(str::to_owned).to_vec();
    let checks = CheckConfig { program, timeout: Duration::from_secs(3), concurrency: 2, ..CheckConfig::default() };
    let node = start(Arc::new(tempfile::tempdir().unwrap()), FakeCoordinator::start().await, checks).await;
    let (hangs, other) = (material(1), material(2));
    node.reserve(&reserve(&hangs, SIZE)).await;
    let request = node.patch(&hangs, 0, bytes(SIZE as usize, 1));
    let sent = tokio::spawn(request.send());
    let process = wait_for_start(&mark).await;
    assert_eq!(send(&node, &other, b"quick").await.status(), StatusCode::NO_CONTENT);
    let response = sent.await.unwrap().unwrap();
    assert_eq!((response.status(), code(response).await.as_str()), (StatusCode::SERVICE_UNAVAILABLE, "not_checked"));
    wait_for_exit(&process).await;
}

/// A mock check service that records requests and downloaded files.
#[derive(Default)]
struct Scanner {
    responses: Mutex<Vec<(Status, String)>>,
    requests: Mutex<Vec<(Value, Vec<u8>)>>,
    changed: Notify,
}

async fn scan(State(scanner): State<Arc<Scanner>>, Json(subject): Json<Value>) -> axum::response::Response {
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    let file = http.get(subject["file"].as_str().unwrap()).send().await.unwrap().bytes().await.unwrap();
    scanner.requests.lock().unwrap().push((subject, file.to_vec()));
    scanner.changed.notify_waiters();
    scanner.responses.lock().unwrap().pop().unwrap_or((Status::OK, String::new())).into_response()
}

#[tokio::test]
async fn a_check_service_downloads_the_file_from_a_temporary_url() {
    let scanner = Arc::<Scanner>::default();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/scan", listener.local_addr().unwrap());
    let router = Router::new().route("/scan", post(scan)).with_state(Arc::clone(&scanner));
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    let checks =
        CheckConfig { url: Some(url), timeout: Duration::from_secs(60), concurrency: 2, ..CheckConfig::default() };
    let node = start(Arc::new(tempfile::tempdir().unwrap()), FakeCoordinator::start().await, checks).await;
    let data = bytes(SIZE as usize, 1);
    let (rejected, delayed) = (material(1), material(2));

    let infected = r#"{"title":"Infected","detail":"Eicar"}"#.to_owned();
    scanner.responses.lock().unwrap().push((Status::UNPROCESSABLE_ENTITY, infected));
    let response = send(&node, &rejected, &data).await;
    let problem: Problem = response.json().await.unwrap();
    assert_eq!((problem.code.as_str(), problem.detail.as_str()), ("refused_by_check", "Eicar"));
    let (subject, file) = scanner.requests.lock().unwrap().pop().unwrap();
    assert!(file == data, "the service downloaded different data");
    assert_eq!(subject["id"], rejected.as_str());
    assert_eq!((&subject["size"], &subject["blake3"]), (&SIZE.into(), &hash(&data).into()));
    assert_eq!(node.http.get(subject["file"].as_str().unwrap()).send().await.unwrap().status(), StatusCode::NOT_FOUND);

    scanner.responses.lock().unwrap().push((Status::INTERNAL_SERVER_ERROR, String::new()));
    let response = send(&node, &delayed, &data).await;
    assert_eq!(code(response).await, "not_checked");
    node.coordinator.wait_for_report(&delayed, is_verified).await;
    assert_eq!(number(&node.head(&delayed).await, "upload-offset"), SIZE);
}

#[tokio::test]
async fn a_concatenated_file_is_checked_but_its_parts_are_not() {
    let node = node("echo whole; exit 1").await;
    let (parts, whole) = ([material(1), material(2)], material(3));
    for part in &parts {
        let request = Reserve { concat: Some("partial".to_owned()), ..reserve(part, 5) };
        assert_eq!(node.reserve(&request).await.status(), StatusCode::NO_CONTENT);
        assert_eq!(node.patch(part, 0, "bytes").send().await.unwrap().status(), StatusCode::NO_CONTENT);
    }
    let concat_header = format!("final;/v1/uploads/{} /v1/uploads/{}", parts[0], parts[1]);
    let request = Reserve { concat: Some(concat_header), ..reserve(&whole, 10) };
    node.coordinator.order(microtome_proto::internal::Order::Join { wanted: request, parts: parts.to_vec() });
    node.coordinator.wait_for_report(&whole, is_rejected).await;
    assert_eq!(node.head(&whole).await.status(), StatusCode::UNPROCESSABLE_ENTITY);
}
