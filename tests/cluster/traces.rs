//! Traces, received by `otlp_receiver.py`. Skipped with a message without Python.

use super::python;
use crate::{
    cluster::has_python,
    support::{
        harness::{Cluster, TEST_TIMEOUT, eventually, loopback, token},
        slides,
    },
};
use microtome_proto::{material::PatchMaterial, run::CreateRun};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{collections::BTreeSet, process::Stdio};
use test_servers::saw;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

const SECRET: &str = "a secret for tests of traces";
const PUT: &str = "PUT /v1/spaces/{space}/files/{*key}";

#[derive(Debug, Clone, Deserialize)]
struct Span {
    trace: String,
    id: String,
    parent: String,
    name: String,
    server: String,
    attributes: Value,
    duration_ns: u64,
    /// The whole export request that the span was in.
    request: String,
}

struct Receiver {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    url: String,
    spans: Vec<Span>,
}

impl Receiver {
    async fn start() -> Option<Self> {
        if !has_python() {
            return None;
        }
        let python = python::venv(&["opentelemetry-proto==1.46.2", "protobuf==7.37.1"]).unwrap();
        let mut command = Command::new(python);
        command.args(["-c", include_str!("otlp_receiver.py")]).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let url = format!("http://127.0.0.1:{}", lines.next_line().await.unwrap().unwrap());
        Some(Self { process, lines, url, spans: Vec::new() })
    }

    /// Waits for a span that satisfies `is_wanted`.
    async fn find(&mut self, what: &str, is_wanted: impl Fn(&Span) -> bool) -> Span {
        loop {
            if let Some(span) = self.spans.iter().find(|span| is_wanted(span)) {
                return span.clone();
            }
            let Ok(line) = timeout(TEST_TIMEOUT, self.lines.next_line()).await else {
                let names: Vec<_> = self.spans.iter().map(|span| (&span.server, &span.name)).collect();
                panic!("no span {what} among {names:#?}");
            };
            self.spans.push(serde_json::from_str(&line.unwrap().unwrap()).unwrap());
        }
    }

    async fn child(&mut self, parent: &Span, name: &str) -> Span {
        self.find(name, |span| (&span.trace, &span.parent) == (&parent.trace, &parent.id) && span.name == name).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_trace_spans_follower_leader_and_node_without_patient_data() {
    let Some(mut receiver) = Receiver::start().await else { return };
    let (mut specs, token) = (loopback(5), token(SECRET));
    // A quiet log must not end the traces.
    specs[..3]
        .iter_mut()
        .for_each(|spec| spec.environment.push(("MICROTOME_LOG".into(), "warn,openraft=error".into())));
    let config = format!("secret = '{SECRET}'\n[traces]\nurl = '{}'\nsample_percent = 100\n", receiver.url);
    let cluster = Cluster::start_with(&specs[..3], &specs[3..], &config, Some(token.clone())).await;
    cluster.command_json(&["nodes", "cordon", "node-2", "--token", &token]);
    let (_, slide) = slides::generate(cluster.dir.path(), 512, 512);
    let number = cluster.client.cluster().await.unwrap().leader as usize % 3;
    let (follower, node) = (&cluster.coordinators[number].url, &cluster.nodes[0].url);
    let url = format!("{follower}/v1/spaces/oncology/files/Lovelace-1815.svs?population=1&token={token}");
    assert_eq!(cluster.send(&cluster.http.put(&url).body(slide)).await.status(), 201);

    let is_created = |span: &Span| span.attributes["http.response.status_code"] == 201;
    let root = receiver.find(PUT, |span| span.name == PUT && span.parent.is_empty() && is_created(span)).await;
    let route = PUT.trim_start_matches("PUT ");
    let expected = json!({ "http.request.method": "PUT", "http.route": route, "http.response.status_code": 201 });
    assert_eq!((&root.server, &root.attributes), (&format!("coordinator {}", number + 1), &expected));
    let leader = receiver.child(&root, PUT).await;
    assert!(leader.server.starts_with("coordinator") && leader.server != root.server, "{}", leader.server);
    assert!((1..root.duration_ns).contains(&leader.duration_ns));
    assert_eq!(receiver.child(&leader, "raft commit").await.server, leader.server);
    assert_eq!(receiver.child(&leader, "POST /internal/v1/uploads").await.server, "node-1");
    let upload = receiver.child(&root, "PATCH /v1/uploads/{id}").await;
    assert_eq!(upload.server, "node-1");
    let upload = receiver.child(&upload, "upload").await;
    receiver.child(&upload, "POST /internal/v1/nodes/{id}/replicas/{material}").await;

    // A caller's trace continues across a redirect, and includes a tile that the fast path could serve.
    let id = cluster.client.file_under("oncology", "Lovelace-1815.svs").await.unwrap().unwrap().material;
    let parent = |trace: u8, flags: u8| format!("00-{trace:032x}-00000000000000aa-{flags:02x}");
    let tile = |server: &str| cluster.http.get(format!("{server}/tiles/{id}/0/0_0.jpg?token={token}"));
    cluster.client.slide_info(&id).await.unwrap();
    for request in [tile(node), tile(node), tile(follower).header("traceparent", parent(1, 0))] {
        assert_eq!(cluster.send(&request).await.status(), 200);
    }
    let strange = cluster.http.request("Lovelace".parse().unwrap(), format!("{follower}/Lovelace"));
    assert_eq!(strange.header("traceparent", "Lovelace").send().await.unwrap().status(), 404);
    assert_eq!(cluster.send(&tile(follower).header("traceparent", parent(2, 1))).await.status(), 200);
    for server in [&root.server, "node-1"] {
        let is_of_caller = |span: &Span| span.trace == format!("{:032x}", 2) && span.parent == "00000000000000aa";
        receiver.find(server, |span| is_of_caller(span) && span.server == server).await;
    }
    receiver.find("of an unknown method", |span| span.name == "_OTHER").await;

    // A run and a clone are traces of their own. The log has the same spans, with their fields.
    let run = cluster.client.create_run(&CreateRun::of("tissue", vec![id.clone()])).await.unwrap();
    let attempt = receiver.find("run", |span| span.name == "run" && span.parent.is_empty()).await;
    receiver.child(&attempt, "POST /v1/materials").await;
    let log = eventually("the log of the run", || async {
        Some(cluster.nodes[0].log()).filter(|log| log.contains("run completed"))
    })
    .await;
    for (span, event) in [
        (format!("run{{run={} ", run.id), "run completed"),
        (format!("request{{method=PATCH route=/v1/uploads/{{id}}}}:upload{{material={id} "), "upload completed"),
    ] {
        assert!(log.lines().any(|line| line.contains(&span) && line.contains(event)), "{span} in {log}");
    }
    cluster.command_json(&["nodes", "uncordon", "node-2", "--token", &token]);
    cluster
        .client
        .patch_material(&id, &PatchMaterial { population: Some(2), ..PatchMaterial::default() })
        .await
        .unwrap();
    receiver.find("clone", |span| span.name == "clone" && span.parent.is_empty()).await;

    for span in &receiver.spans {
        assert_ne!(span.trace, format!("{:032x}", 1), "the caller does not record this trace");
        assert!(!span.name.contains("heartbeat") && !span.name.contains("/raft/"), "{}", span.name);
    }
    for request in receiver.spans.iter().map(|span| &span.request).collect::<BTreeSet<_>>() {
        for private in ["Lovelace", "oncology", "population", "eyJ", "story", id.as_str(), "127.0.0.1"] {
            assert!(!request.contains(private), "{private} is in {request}");
        }
    }

    // Without a collector, requests succeed and spans are dropped.
    receiver.process.kill().await.unwrap();
    eventually("dropped spans", || async {
        assert_eq!(cluster.send(&tile(follower)).await.status(), 200);
        let metrics = saw(String::from_utf8(cluster.get(&format!("{follower}/metrics?token={token}")).await).unwrap());
        (!metrics.contains("microtome_spans_dropped_total 0\n")).then_some(())
    })
    .await;
    assert_eq!(cluster.coordinators[number].log().matches("cannot export traces").count(), 1);
}
