//! Test helpers: in-process coordinators, fake nodes and polling with a deadline.

#![allow(dead_code, clippy::unwrap_used, clippy::expect_used, clippy::panic, unreachable_pub)]

mod node;
mod seed_state;

pub use node::{FakeNode, report};
pub use seed_state::SeedState;
pub use test_servers::{TIMEOUT, eventually, free_port};

use axum::Router;
use microtome_coordinator::{Config, CoordinatorError, RaftSettings, run};
use microtome_proto::{
    cluster::Cluster as Info,
    material::Material,
    token::{Claims, Role, now_s},
};
use reqwest::{RequestBuilder, Response, StatusCode};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};
use test_servers::{Seen as _, saw};
use tokio::{sync::oneshot, task::JoinHandle};
use tokio_util::sync::CancellationToken;

pub fn http() -> reqwest::Client {
    reqwest::Client::builder()
        .tls_certs_only([])
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .timeout(Duration::from_secs(20))
        .build()
        .unwrap()
}

/// Small, so that snapshots and purges happen after few writes.
pub fn small() -> RaftSettings {
    RaftSettings { snapshot_every: 40, kept_entries: 100, ..RaftSettings::default() }
}

/// A coordinator in this process.
pub struct Server {
    pub config: Config,
    pub url: String,
    /// The temporary folder, if this server owns one.
    root: Option<tempfile::TempDir>,
    running: Option<(CancellationToken, JoinHandle<Result<(), CoordinatorError>>)>,
}

impl Server {
    /// Starts a single coordinator in a temporary folder and waits until it is ready.
    pub async fn alone() -> Self {
        let root = tempfile::tempdir().unwrap();
        Self::start_in(alone(root.path().join("one")), root).await
    }

    async fn start_in(config: Config, root: tempfile::TempDir) -> Self {
        let mut server = Self::start(config).await.unwrap();
        server.root = Some(root);
        server.ready().await;
        server
    }

    pub async fn start(config: Config) -> Result<Self, CoordinatorError> {
        let mut server = Self { config, url: String::new(), root: None, running: None };
        server.restart().await?;
        Ok(server)
    }

    pub async fn restart(&mut self) -> Result<(), CoordinatorError> {
        let stop = CancellationToken::new();
        let (ready, listening) = oneshot::channel::<SocketAddr>();
        let task = tokio::spawn(run(self.config.clone(), Router::new(), stop.clone(), ready));
        match listening.await {
            Ok(bound) => {
                self.url = format!("http://{bound}");
                self.running = Some((stop, task));
                Ok(())
            }
            Err(_) => Err(task.await.unwrap().unwrap_err()),
        }
    }

    pub async fn stop(&mut self) {
        if let Some((stop, task)) = self.running.take() {
            stop.cancel();
            task.await.unwrap().unwrap();
        }
    }

    /// Waits for the coordinator to fail and returns the error.
    pub async fn ended(&mut self) -> CoordinatorError {
        let (_, task) = self.running.take().unwrap();
        tokio::time::timeout(TIMEOUT, task).await.expect("the coordinator is still running").unwrap().unwrap_err()
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Waits until the cluster has a leader and uses this coordinator's protocol.
    pub async fn ready(&self) {
        self.wait_for_leader().await;
        eventually("its protocol", || async {
            let info: Info = saw(self.get("/v1/cluster").await);
            (info.protocol == self.config.raft.protocol).then_some(())
        })
        .await;
    }

    pub async fn wait_for_leader(&self) {
        eventually("a leader", || async {
            let response = http().get(format!("{}/readyz", self.url)).send().await.seen()?;
            response.status().is_success().then_some(())
        })
        .await;
    }

    /// A number from `/metrics`.
    pub async fn metric(&self, name: &str) -> Option<u64> {
        let text = self.as_server(http().get(format!("{}/metrics", self.url))).send().await.ok()?.text().await.ok()?;
        let line = text.lines().find(|line| line.starts_with(&format!("microtome_{name} ")))?;
        line.split(' ').nth(1)?.parse().ok()
    }

    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> T {
        read(send(self.as_server(http().get(format!("{}{path}", self.url)))).await, StatusCode::OK).await
    }

    /// Adds a server token if authentication is on.
    pub fn as_server(&self, request: RequestBuilder) -> RequestBuilder {
        match self.config.auth.signer().unwrap() {
            Some(signer) => request.bearer_auth(signer.sign(&Claims::new("node", Role::Server, now_s(), 600)).unwrap()),
            None => request,
        }
    }
}

/// Sends a request and retries on 503, which can occur during an election or a leadership check.
pub async fn send(request: RequestBuilder) -> Response {
    eventually("an answer", || async {
        let response = saw(request.try_clone().unwrap().send().await.unwrap());
        (response.status() != StatusCode::SERVICE_UNAVAILABLE).then_some(response)
    })
    .await
}

/// Checks the status and reads the body.
pub async fn read<T: DeserializeOwned>(response: Response, status: StatusCode) -> T {
    let found = response.status();
    let text = response.text().await.unwrap();
    assert_eq!(found, status, "{text}");
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// A problem's code, after its status was checked.
pub async fn code(response: Response) -> String {
    let status = response.status().as_u16();
    assert_eq!(response.headers()["content-type"], "application/problem+json");
    let problem: serde_json::Value = response.json().await.unwrap();
    assert_eq!(problem["status"], status);
    problem["code"].as_str().unwrap().to_owned()
}

/// Coordinators that form one cluster.
pub struct Cluster {
    pub servers: Vec<Server>,
    _root: tempfile::TempDir,
}

impl Cluster {
    pub async fn start(count: u64, raft: RaftSettings, change: impl Fn(&mut Config)) -> Self {
        let root = tempfile::tempdir().unwrap();
        let configs = configs(root.path(), count, change);
        let mut servers = Vec::new();
        for config in configs {
            servers.push(Server::start(Config { raft, ..config }).await.unwrap());
        }
        let cluster = Self { servers, _root: root };
        for server in &cluster.servers {
            server.ready().await;
        }
        cluster
    }

    /// Returns the leader's index in `servers`.
    pub async fn leader(&self) -> usize {
        eventually("a leader", || async {
            for (index, server) in self.servers.iter().enumerate().filter(|(_, server)| server.is_running()) {
                if saw(server.metric("raft_is_leader").await) == Some(1) {
                    return Some(index);
                }
            }
            None
        })
        .await
    }

    pub async fn follower(&self) -> &Server {
        let leader = self.leader().await;
        let others = self.servers.iter().enumerate().filter(|(index, server)| *index != leader && server.is_running());
        others.map(|(_, server)| server).next().unwrap()
    }

    /// Waits until all running coordinators have applied the same index, greater than `least`.
    pub async fn wait_in_sync(&self, least: u64) {
        eventually("all at the same entry", || async {
            let mut applied = Vec::new();
            for server in self.servers.iter().filter(|server| server.is_running()) {
                applied.push(saw(server.metric("raft_last_applied").await)?);
            }
            applied.iter().all(|index| *index == applied[0] && *index > least).then_some(())
        })
        .await;
    }

    pub async fn stop(&mut self) {
        for server in &mut self.servers {
            server.stop().await;
        }
    }
}

pub fn configs(root: &Path, count: u64, change: impl Fn(&mut Config)) -> Vec<Config> {
    // All different.
    let mut ports = BTreeSet::new();
    while (ports.len() as u64) < count {
        ports.insert(free_port());
    }
    let all: BTreeMap<u64, String> =
        (1..=count).zip(&ports).map(|(id, port)| (id, format!("http://127.0.0.1:{port}"))).collect();
    (1..=count)
        .zip(&ports)
        .map(|(id, port)| {
            let mut config = alone(root.join(format!("coordinator-{id}")));
            config.id = id;
            config.listen = format!("127.0.0.1:{port}");
            config.coordinators = all.clone();
            change(&mut config);
            config
        })
        .collect()
}

/// Configures a single coordinator on an ephemeral port. Timeouts are long because fake nodes only send heartbeats on
/// demand.
pub fn alone(data_dir: PathBuf) -> Config {
    Config {
        listen: "127.0.0.1:0".to_owned(),
        data_dir,
        heartbeat_ms: 100,
        unreachable_after_ms: 60_000,
        down_after_ms: 120_000,
        ..Config::default()
    }
}

pub async fn post_as_server<T: DeserializeOwned>(coordinator: &Server, path: &str, body: &impl Serialize) -> T {
    let request = coordinator.as_server(http().post(format!("{}{path}", coordinator.url)));
    read(send(request.json(body)).await, StatusCode::OK).await
}

/// Sends a request to create a material.
pub async fn create(coordinator: &Server, name: &str, key: &str) -> Response {
    let body = json!({ "name": name, "size": 1000 });
    let request = http().post(format!("{}/v1/materials", coordinator.url)).json(&body);
    request.header("idempotency-key", key).send().await.unwrap()
}

/// Creates a material, retrying on 503 with the same idempotency key.
pub async fn created(coordinator: &Server, name: &str, key: &str) -> Material {
    eventually("a new material", || async {
        let response = saw(create(coordinator, name, key).await);
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            return None;
        }
        assert!(response.status().is_success(), "{}", response.text().await.unwrap());
        Some(response.json().await.unwrap())
    })
    .await
}

/// Creates a material on `node`, sending heartbeats until the current leader knows the node.
pub async fn created_on(node: &FakeNode, coordinator: &Server, name: &str, key: &str) -> Material {
    eventually("a new material", || async {
        node.beat(coordinator).await;
        let response = saw(create(coordinator, name, key).await);
        (response.status() != StatusCode::SERVICE_UNAVAILABLE).then_some(())
    })
    .await;
    created(coordinator, name, key).await
}

/// Creates a material with one verified replica on `node`.
pub async fn ready(coordinator: &Server, node: &FakeNode, name: &str) -> Material {
    let material: Material = created_on(node, coordinator, name, name).await;
    let generation = material.replicas[0].generation;
    assert_eq!(material.replicas[0].node, node.id);
    node.verified(coordinator, &material.id, generation, 1000).await;
    coordinator.get(&format!("/v1/materials/{}", material.id)).await
}
