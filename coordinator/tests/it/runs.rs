//! Submitting, assigning, reporting and cancelling runs over HTTP.

use crate::common::{FakeNode, SeedState, Server, code, eventually, http, read, ready, send};
use microtome_coordinator::core::data::{
    commands::{command::Command, runs::NewRun},
    records::runs::RunOptions,
};
use microtome_proto::{
    RunId, Timestamp,
    calibration::DETECTOR_VERSION,
    internal::{Order, RunBeat},
    limits::RUNS_WAITING_MAX,
    page::Page,
    pipeline::Pipeline,
    run::{Progress, Run, RunState},
};
use reqwest::StatusCode;
use serde_json::json;
use test_servers::saw;

async fn report(server: &Server, node: &FakeNode, run: &RunId, report: serde_json::Value) {
    let url = format!("{}/internal/v1/nodes/{}/runs/{run}", server.url, node.id);
    let response = http().post(url).json(&report).send().await.unwrap();
    let status = response.status();
    assert_eq!(status, StatusCode::NO_CONTENT, "{}", response.text().await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_is_assigned_started_and_finished() {
    let mut server = Server::alone().await;
    let pipelines: Page<Pipeline> = server.get("/v1/pipelines").await;
    assert_eq!(pipelines.items[0].id, "tissue");
    let node = FakeNode::join(&server, "first").await;
    let material = ready(&server, &node, "slide.svs").await;
    let other = ready(&server, &node, "other.svs").await;
    let submit = |body: serde_json::Value| http().post(format!("{}/v1/runs", server.url)).json(&body).send();
    let run: Run =
        read(submit(json!({ "pipeline": "tissue", "inputs": [material.id] })).await.unwrap(), StatusCode::CREATED)
            .await;
    let attempt = eventually("an order to run", || async {
        saw(node.beat(&server).await.orders).iter().find_map(|order| match order {
            Order::Run { run: ordered, attempt, .. } if *ordered == run.id => Some(*attempt),
            _ => None,
        })
    })
    .await;
    report(&server, &node, &run.id, json!({ "report": "started", "attempt": attempt })).await;
    let progress = Progress { value: 0.5, label: "half".to_owned() };
    let beat = RunBeat { run: run.id.clone(), attempt, progress, bytes_moved: 0, held: false };
    node.beat_with(&server, vec![], vec![beat]).await;
    let fetched: Run = server.get(&format!("/v1/runs/{}", run.id)).await;
    assert_eq!((fetched.state, fetched.progress.value), (RunState::Running, 0.5));
    let result = json!({ "fraction": 0.3, "method": { "version": DETECTOR_VERSION } });
    let done = json!({ "report": "done", "attempt": attempt, "outputs": [], "result": result, "bytes_moved": 0 });
    report(&server, &node, &run.id, done).await;
    let fetched: Run = server.get(&format!("/v1/runs/{}", run.id)).await;
    assert_eq!((fetched.state, fetched.result), (RunState::Done, Some(result)));
    let outputs: Page<serde_json::Value> = server.get(&format!("/v1/runs/{}/outputs", run.id)).await;
    assert!(outputs.items.is_empty());
    let cancel = |id: &RunId| http().post(format!("{}/v1/runs/{id}/cancel", server.url)).send();
    assert_eq!(code(cancel(&run.id).await.unwrap()).await, "conflict");
    let second: Run =
        read(submit(json!({ "pipeline": "tissue", "inputs": [material.id] })).await.unwrap(), StatusCode::CREATED)
            .await;
    let canceled: Run = read(cancel(&second.id).await.unwrap(), StatusCode::OK).await;
    assert_eq!(canceled.state, RunState::Canceled);
    for (pipeline, inputs) in
        [("other", vec![&material.id]), ("tissue", vec![]), ("tissue", vec![&material.id, &other.id])]
    {
        let rejected = submit(json!({ "pipeline": pipeline, "inputs": inputs })).await.unwrap();
        assert_eq!(code(rejected).await, "bad_run", "{pipeline} {inputs:?}");
    }
    server.stop().await;
}

/// Regression test: a script could queue unlimited runs, and every planning round scanned all of them.
#[tokio::test(flavor = "multi_thread")]
async fn the_run_queue_is_limited() {
    let mut state = SeedState::new(Timestamp::now());
    let (_, material, _) = state.write_upload(&"0".repeat(32));
    for nth in 0..RUNS_WAITING_MAX {
        state.write(Command::CreateRun(NewRun {
            request: Some(format!("key-{nth}")),
            pipeline: "tissue".to_owned(),
            name: "tissue".to_owned(),
            inputs: vec![material.clone()],
            parameters: json!({}),
            owner: None,
            options: RunOptions::default(),
        }));
    }
    let mut server = state.serve().await;
    let submit = |key: &str| {
        let run = json!({ "pipeline": "tissue", "inputs": [material], "parameters": {} });
        send(http().post(format!("{}/v1/runs", server.url)).header("idempotency-key", key).json(&run))
    };
    let rejected = submit("one-more").await;
    assert_eq!(rejected.status(), StatusCode::TOO_MANY_REQUESTS);
    assert_eq!(code(rejected).await, "too_many_requests");
    let known: Run = read(submit("key-7").await, StatusCode::CREATED).await;
    assert_eq!(send(http().post(format!("{}/v1/runs/{}/cancel", server.url, known.id))).await.status(), StatusCode::OK);
    assert_eq!(submit("one-more").await.status(), StatusCode::CREATED);
    server.stop().await;
}
