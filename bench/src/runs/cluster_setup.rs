//! A cluster for the run benchmarks, with configurable coordinators, nodes and slots.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use microtome_client::{Client, FileSource};
use microtome_proto::material::CreateMaterial;
use microtome_proto::run::{Run, RunState};
use microtome_proto::{MaterialId, RunId};

use crate::local_cluster::{self, EPHEMERAL_ADDRESS, Server};

const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(1800);
/// Does not affect the results, because the cluster reports end times to the millisecond.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug)]
pub(super) struct RunClusterSize {
    pub(super) coordinators: usize,
    pub(super) nodes: usize,
    /// Concurrent runs per node.
    pub(super) slots: usize,
}

/// A running cluster, stopped on drop.
pub(super) struct RunCluster {
    // Nodes are dropped first, so that they can notify the coordinators.
    pub(super) nodes: Vec<Server>,
    pub(super) coordinators: Vec<Server>,
    pub(super) cluster: Client,
    program: PathBuf,
    folder: PathBuf,
}

impl RunCluster {
    /// Creates `folder`, starts the servers in it and waits until all nodes have joined.
    pub(super) async fn start(program: &Path, folder: &Path, size: RunClusterSize) -> anyhow::Result<Self> {
        fs::create_dir_all(folder)?;
        let addresses = free_addresses(size.coordinators)?;
        let urls: Vec<_> = addresses.iter().map(|address| format!("http://{address}")).collect();
        let coordinator = |(at, address): (usize, &SocketAddr)| {
            local_cluster::start(program, &format!("coordinator-{}", at + 1), &address.to_string(), folder, |command| {
                command.args(["coordinator", "--id", &(at + 1).to_string()]);
                let all = urls.iter().enumerate().map(|(at, url)| format!("{}={url}", at + 1));
                all.fold(command, |command, one| command.args(["--coordinator", &one]))
            })
        };
        let coordinators = addresses.iter().enumerate().map(coordinator).collect::<anyhow::Result<Vec<_>>>()?;
        let node = |number: usize| {
            let name = format!("node-{number}");
            local_cluster::start(program, &name, EPHEMERAL_ADDRESS, folder, |command| {
                command.args(["node", "--name", &name, "--coordinator", &urls[0]]);
                command.env("MICROTOME_NODE_RUNS_MAX", size.slots.to_string())
            })
        };
        let nodes = (1..=size.nodes).map(node).collect::<anyhow::Result<Vec<_>>>()?;
        let cluster = Client::new(urls, None);
        let started = Instant::now();
        while cluster.candidates(1).await.map_or(0, |page| page.items.len()) < size.nodes {
            ensure!(started.elapsed() < JOIN_TIMEOUT, "not all of {} nodes joined the cluster", size.nodes);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(Self { nodes, coordinators, cluster, program: program.to_owned(), folder: folder.to_owned() })
    }

    /// Uploads a file and waits until it is fully replicated.
    pub(super) async fn put(&self, file: &Path, replicas: u32) -> anyhow::Result<MaterialId> {
        let name = file.file_name().map_or("slide".into(), |name| name.to_string_lossy().into_owned());
        let size = file.metadata()?.len();
        let request = CreateMaterial { name, size, population: Some(replicas), ..CreateMaterial::default() };
        let material = self.cluster.create_material(&request).await?;
        let uploaded = self.cluster.upload(&material, Arc::new(FileSource::open(file)?), &|_| {}).await;
        uploaded.with_context(|| format!("cannot upload {}", file.display()))?;
        let started = Instant::now();
        while self.cluster.material(&material.id).await?.population_live < replicas {
            ensure!(
                started.elapsed() < REPLICATION_TIMEOUT,
                "timed out waiting for {replicas} replicas of {}",
                file.display()
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(material.id)
    }

    /// Path of a material's file on the node with index `node`.
    pub(super) fn stored(&self, node: usize, material: &MaterialId) -> PathBuf {
        self.folder.join(format!("node-{}", node + 1)).join("materials").join(material.as_str()).join("file")
    }

    /// Installs a command as a pipeline and returns the pipeline's reference.
    pub(super) async fn install(&self, name: &str, command: &[&str]) -> anyhow::Result<String> {
        let package = self.folder.join(name);
        fs::create_dir_all(&package)?;
        let manifest = format!(
            "name = \"{name}\"\nversion = \"1.0.0\"\ndescription = \"For a benchmark\"\nkind = \"process\"\n\
             command = {}\n[resources]\ntime_s = 86400\n",
            serde_json::to_string(command)?
        );
        fs::write(package.join("pipeline.toml"), manifest)?;
        fs::write(package.join("form.json"), r#"{"type": "object"}"#)?;
        let servers: Vec<_> = self.coordinators.iter().map(|server| server.url.as_str()).collect();
        let mut install = tokio::process::Command::new(&self.program);
        install.args(["pipelines", "install"]).arg(&package);
        install.env("MICROTOME_SERVER", servers.join(",")).env("HOME", &self.folder);
        let output = install.kill_on_drop(true).output().await?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "cannot install the pipeline '{name}': {}", stderr.trim());
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }

    /// Waits until a run is done.
    pub(super) async fn wait_until_done(&self, run: &RunId) -> anyhow::Result<Run> {
        self.wait_for_state(run, RunState::Done).await
    }

    /// Waits until a run is in this state.
    pub(super) async fn wait_for_state(&self, run: &RunId, state: RunState) -> anyhow::Result<Run> {
        loop {
            let run = self.cluster.run(run).await?;
            if run.state == state {
                return Ok(run);
            }
            if run.state.is_final() {
                bail!(
                    "run {} of '{}' ended as {:?}: {}",
                    run.id,
                    run.pipeline,
                    run.state,
                    run.reason.unwrap_or_default()
                );
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Finds free ports.
fn free_addresses(count: usize) -> std::io::Result<Vec<SocketAddr>> {
    // Keep all listeners open until the end, so that no port is returned twice.
    let bind = |_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let listeners = (0..count).map(bind).collect::<std::io::Result<Vec<_>>>()?;
    listeners.iter().map(TcpListener::local_addr).collect()
}

/// Returns whether bubblewrap is installed. Prints installation advice if not.
pub(super) fn has_sandbox() -> bool {
    let result = std::process::Command::new("bwrap").arg("--version").output();
    let available = result.is_ok_and(|output| output.status.success());
    if !available {
        crate::report::note("bwrap not found, skipping sandboxed programs (apt-get install bubblewrap)");
    }
    available
}

/// Evicts a file from the page cache.
pub(super) fn evict(file: &Path) -> anyhow::Result<()> {
    let file = fs::File::open(file).with_context(|| format!("cannot open {}", file.display()))?;
    Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?)
}
