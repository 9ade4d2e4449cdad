//! Single requests: redirects, retries and errors.

use crate::fake_server::{FakeRequest, FakeServer, id, ready, unused_address};
use microtome_client::{Client, ClientError};
use microtome_proto::{
    Code, Generation, RunId, Timestamp,
    page::PageQuery,
    run::{CreateRun, Progress, Run, RunState, Tails},
    space::{SpaceFile, SpaceFiles},
};
use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

/// For the tests that run into it.
const SHORT_DEADLINE: Duration = Duration::from_secs(3);

fn cluster(servers: &[&str]) -> Client {
    let servers = servers.iter().map(|server| (*server).to_owned()).collect();
    Client::new(servers, Some("secret-token".to_owned())).with_deadline(Duration::from_secs(10))
}

fn tissue() -> CreateRun {
    CreateRun::of("tissue", vec![id()])
}

fn run() -> Run {
    Run {
        id: RunId::from_counter(1),
        pipeline: "tissue".to_owned(),
        name: "tissue".to_owned(),
        inputs: vec![id()],
        parameters: serde_json::json!({}),
        state: RunState::Waiting,
        progress: Progress::default(),
        node: None,
        attempt: Generation(1),
        attempts: 1,
        outputs: Vec::new(),
        result: None,
        reason: None,
        logs: Tails::default(),
        bytes_moved: 0,
        priority: 0,
        parts: Vec::new(),
        part_of: None,
        batch: None,
        created_at: Timestamp::from_millis(0),
        started_at: None,
        ended_at: None,
    }
}

fn respond_with_material(request: FakeRequest) {
    request.respond_json(&ready(b"x", &[]));
}

#[tokio::test]
async fn a_redirect_keeps_method_body_token_and_key() {
    let recorded = Arc::new(Mutex::new(None));
    let recorder = Arc::clone(&recorded);
    let leader = FakeServer::start(move |mut request| {
        let body = request.json();
        let token = request.header("authorization").to_owned();
        let key = request.header("idempotency-key").to_owned();
        *recorder.lock().unwrap() = Some((request.method.clone(), body, token, key));
        request.respond_json(&run());
    });
    let to = leader.url.clone();
    let follower = FakeServer::start(move |request| request.redirect(&to));

    let run = cluster(&[&follower.url]).create_run(&tissue()).await.unwrap();

    assert_eq!(run.id.as_str(), "r-1");
    let (method, body, token, key) = recorded.lock().unwrap().take().unwrap();
    assert_eq!((method.as_str(), token.as_str()), ("POST", "Bearer secret-token"));
    assert_eq!(body["inputs"][0], id().as_str());
    assert_eq!(key.len(), 32);
}

#[tokio::test]
async fn a_sign_on_server_gets_no_request_even_if_the_redirect_keeps_the_path() {
    let sign_on = FakeServer::start(respond_with_material);
    for (status, path) in [(307, "/login?next="), (307, ""), (308, "")] {
        let target = format!("{}{path}", sign_on.url);
        let proxy = FakeServer::start(move |mut request| {
            request.body(usize::MAX);
            let location = format!("{target}{}", request.path);
            request.respond(status, &[("location", &location)], b"");
        });
        let error = cluster(&[&proxy.url]).create_run(&tissue()).await.unwrap_err().to_string();
        assert!(error.contains(&sign_on.url) && error.contains("not part of the cluster"), "{error}");
    }
    assert!(sign_on.requests().is_empty(), "{:?}", sign_on.requests());
}

#[tokio::test]
async fn anything_may_redirect_to_a_server_that_the_user_has_named() {
    let named = FakeServer::start(respond_with_material);
    let location = format!("{}/moved", named.url);
    let balancer = FakeServer::start(move |request| request.respond(307, &[("location", &location)], b""));
    cluster(&[&balancer.url, &named.url]).material(&id()).await.unwrap();
    assert_eq!(named.requests(), ["GET /moved"]);
}

#[tokio::test]
async fn a_redirect_loop_fails() {
    let fake = FakeServer::start(|request| {
        let here = format!("http://{}", request.header("host"));
        request.redirect(&here);
    });
    let error = cluster(&[&fake.url]).with_deadline(SHORT_DEADLINE).material(&id()).await.unwrap_err();
    assert!(matches!(&error, ClientError::Protocol { what, .. } if what.contains("redirects")), "{error}");
}

#[tokio::test]
async fn an_attempt_cut_short_by_the_deadline_does_not_hide_an_earlier_error() {
    let requests = AtomicU32::new(0);
    let (hold, held) = std::sync::mpsc::channel::<()>();
    let held = Mutex::new(held);
    let fake = FakeServer::start(move |request| {
        if requests.fetch_add(1, Ordering::SeqCst) == 0 {
            request.reject(Code::NoLeader);
        } else {
            let _ = held.lock().unwrap().recv(); // No response until the test ends.
        }
    });
    let error = cluster(&[&fake.url]).with_deadline(SHORT_DEADLINE).material(&id()).await.unwrap_err();
    assert_eq!(error.code(), Some(Code::NoLeader), "{error}");
    drop(hold);
}

#[tokio::test]
async fn a_server_without_a_leader_is_skipped_and_the_working_one_preferred() {
    let leaderless = FakeServer::start(|request| request.reject(Code::NoLeader));
    let healthy = FakeServer::start(respond_with_material);
    let cluster = cluster(&[&leaderless.url, &healthy.url]);
    cluster.material(&id()).await.unwrap();
    cluster.material(&id()).await.unwrap();
    assert_eq!((leaderless.requests().len(), healthy.requests().len()), (1, 2));
    assert_eq!(cluster.servers(), [healthy.url.clone(), leaderless.url.clone()]);
}

#[tokio::test]
async fn a_leader_that_dies_is_replaced_by_another_server() {
    let (first, second) = (FakeServer::start(respond_with_material), FakeServer::start(respond_with_material));
    let cluster = cluster(&[&first.url, &second.url]);
    cluster.material(&id()).await.unwrap();
    drop(first);
    cluster.material(&id()).await.unwrap();
    assert_eq!(second.requests().len(), 1);
}

#[tokio::test]
async fn a_permanent_error_is_not_retried() {
    let fake = FakeServer::start(|request| request.reject(Code::NotFound));
    let other = FakeServer::start(respond_with_material);
    let error = cluster(&[&fake.url, &other.url]).material(&id()).await.unwrap_err();
    assert_eq!(error.code(), Some(Code::NotFound));
    assert!(error.to_string().contains("Check the name"), "a remedy: {error}");
    assert_eq!((fake.requests().len(), other.requests().len()), (1, 0));
}

#[tokio::test]
async fn a_create_with_a_lost_response_is_retried_with_the_same_key() {
    let keys = Arc::new(Mutex::new(Vec::new()));
    let recorder = Arc::clone(&keys);
    let fake = FakeServer::start(move |mut request| {
        let _ = request.body(usize::MAX);
        let mut keys = recorder.lock().unwrap();
        keys.push(request.header("idempotency-key").to_owned());
        if keys.len() > 1 {
            request.respond_json(&run());
        }
    });
    cluster(&[&fake.url]).create_run(&tissue()).await.unwrap();
    let keys = keys.lock().unwrap();
    assert_eq!(keys.len(), 2);
    assert_eq!(keys[0], keys[1]);
}

#[tokio::test]
async fn a_delete_with_a_lost_response_succeeds() {
    let tries = AtomicU32::new(0);
    let fake = FakeServer::start(move |request| {
        if tries.fetch_add(1, Ordering::SeqCst) > 0 {
            request.reject(Code::NotFound);
        }
    });
    cluster(&[&fake.url]).delete_material(&id()).await.unwrap();

    let empty = FakeServer::start(|request| request.reject(Code::NotFound));
    let error = cluster(&[&empty.url]).delete_material(&id()).await.unwrap_err();
    assert_eq!(error.code(), Some(Code::NotFound));
}

#[tokio::test]
async fn refused_connections_fail_early_and_name_all_servers() {
    let (a, b) = (unused_address(), unused_address());
    let start = Instant::now();
    let patient = cluster(&[&a, &b]).with_deadline(Duration::from_secs(600));
    let fail_fast = patient.with_refused_max(Duration::from_millis(300));
    let error = fail_fast.nodes(&PageQuery::default()).await.unwrap_err().to_string();
    assert!(error.contains(&a) && error.contains(&b) && error.contains("refused"), "{error}");
    assert!(start.elapsed() < Duration::from_secs(60));
}

#[tokio::test]
async fn a_lost_majority_is_named_although_the_other_servers_are_off() {
    let leaderless = FakeServer::start(|request| request.reject(Code::NoLeader));
    let cluster = cluster(&[&unused_address(), &leaderless.url, &unused_address()]).with_deadline(SHORT_DEADLINE);
    let error = cluster.material(&id()).await.unwrap_err();
    assert_eq!(error.code(), Some(Code::NoLeader), "{error}");
}

#[tokio::test]
async fn dropped_connections_are_retried_until_the_deadline() {
    let fake = FakeServer::start(drop);
    let cluster = cluster(&[&fake.url]).with_deadline(SHORT_DEADLINE);
    let error = cluster.material(&id()).await.unwrap_err();
    assert!(matches!(error, ClientError::Unreachable { .. }), "{error}");
    assert!(fake.requests().len() > 1);
}

#[tokio::test]
async fn a_response_from_another_service_is_a_protocol_error() {
    let fake = FakeServer::start(|request| request.respond(400, &[], b"<html>"));
    let error = cluster(&[&fake.url]).material(&id()).await.unwrap_err();
    assert!(matches!(&error, ClientError::Protocol { server, .. } if *server == fake.url), "{error}");

    let fake = FakeServer::start(|request| request.respond(200, &[], b"<html>"));
    assert!(matches!(cluster(&[&fake.url]).material(&id()).await, Err(ClientError::Protocol { .. })));
    assert!(matches!(cluster(&["not an address"]).material(&id()).await, Err(ClientError::Address(_))));
}

/// Microtome's HTTP layer returns a bare status for oversized headers, so that alone does not imply a proxy.
#[tokio::test]
async fn a_bare_error_status_is_not_blamed_on_a_proxy() {
    let fake = FakeServer::start(|request| request.respond(431, &[], b""));
    let error = cluster(&[&fake.url]).material(&id()).await.unwrap_err();
    assert!(error.code() == Some(Code::HeadTooLarge) && !error.to_string().contains("proxy"), "{error}");
    let nginx = FakeServer::start(|request| request.respond(431, &[("server", "nginx/1.22.1")], b""));
    assert!(cluster(&[&nginx.url]).material(&id()).await.unwrap_err().to_string().contains("4 64k"));
}

#[tokio::test]
async fn discovered_coordinators_are_used_for_failover() {
    let second = FakeServer::start(respond_with_material);
    let urls = second.url.clone();
    let first = FakeServer::start(move |request| {
        let coordinator =
            |id: u64, url: &str| serde_json::json!({"id": id, "url": url, "leader": id == 1, "live": true});
        let here = format!("http://{}", request.header("host"));
        let cluster = serde_json::json!({
            "id": "c-1", "name": "test", "version": "0", "protocol": 10, "term": 1, "leader": 1,
            "nodes": 0, "nodes_up": 0,
            "coordinators": [coordinator(1, &here), coordinator(2, &urls)], "materials": 0, "bytes": 0,
            "healing": {"materials": 0, "copies": 0, "bytes_left": 0, "bytes_per_s": 0.0},
        });
        request.respond_json(&cluster);
    });
    let cluster = cluster(&[&first.url]);
    cluster.learn().await.unwrap();
    drop(first);
    cluster.material(&id()).await.unwrap();
    assert_eq!(second.requests(), [format!("GET /v1/materials/{}", id())]);
}

/// The server stores keys in NFC, while macOS writes NFD.
#[tokio::test]
async fn a_key_is_found_in_both_forms_of_unicode() {
    let (composed, decomposed) = ("Caf\u{e9}", "Cafe\u{301}");
    let stored = |keys: &'static [&str]| {
        FakeServer::start(move |request| {
            let file = |key: &&str| SpaceFile {
                key: (*key).to_owned(),
                material: id(),
                size: key.len() as u64,
                etag: String::new(),
                media_type: String::new(),
                created_at: Timestamp::from_millis(0),
            };
            // A page has one file.
            let nth: usize = request.path.split_once("cursor=").map_or(0, |(_, cursor)| cursor.parse().unwrap());
            let next_cursor = (nth + 1 < keys.len()).then(|| (nth + 1).to_string());
            request.respond_json(&SpaceFiles { items: vec![file(&keys[nth])], next_cursor, ..SpaceFiles::default() });
        })
    };
    let (new, old) =
        (stored(&["Caf\u{e9}", "Caf\u{e9}.info"]), stored(&["Cafe\u{301}", "Cafe\u{301}.info", "Caf\u{e9}"]));
    for key in [composed, decomposed] {
        let found = cluster(&[&new.url]).file_under("lab", key).await.unwrap();
        assert_eq!(found.unwrap().key, composed);
        let found = cluster(&[&old.url]).file_under("lab", key).await.unwrap();
        assert_eq!(found.unwrap().key, key, "both are stored, as two files");
    }
    assert!(cluster(&[&new.url]).file_under("lab", "Caf").await.unwrap().is_none());
}
