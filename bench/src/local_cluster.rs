//! A cluster of real processes on loopback: one coordinator and several nodes.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use microtome_client::Client;
use microtome_proto::{MaterialId, page::PageQuery};
use test_servers::Server;

use crate::process::Usage;

const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

/// A running cluster, killed on drop.
pub(crate) struct Fleet {
    pub(crate) nodes: Vec<Server>,
    coordinator: Server,
    pub(crate) cluster: Client,
}

impl Fleet {
    /// Starts a coordinator and `count` nodes, with their data and logs in `folder`, and waits until all have joined.
    pub(crate) async fn start(program: &Path, folder: &Path, count: usize) -> anyhow::Result<Self> {
        let coordinator = start(Server::isolated(program, folder, "coordinator", &["coordinator"]))?;
        let nodes = (1..=count)
            .map(|number| start_node(program, number, folder, &coordinator.url))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let cluster = Client::new(vec![coordinator.url.clone()], None);
        let fleet = Fleet { nodes, coordinator, cluster };
        let started = Instant::now();
        loop {
            // A node is an upload candidate once it is registered, alive and has reported its free space.
            let candidates = fleet.cluster.candidates(1).await.map_or(0, |page| page.items.len());
            let registered = fleet.cluster.nodes(&PageQuery::default()).await.map_or(0, |page| page.items.len());
            if candidates.min(registered) >= count {
                return Ok(fleet);
            }
            if started.elapsed() > JOIN_TIMEOUT {
                let logs: String =
                    fleet.servers().map(|server| format!("\n{}: {}", server.name, server.log())).collect();
                bail!("only {candidates} of {count} nodes joined the cluster{logs}");
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    fn servers(&self) -> impl Iterator<Item = &Server> {
        std::iter::once(&self.coordinator).chain(&self.nodes)
    }

    /// Restarts a node with the same data.
    pub(crate) fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        self.nodes[index].stop();
        self.nodes[index].start_and_wait().map_err(anyhow::Error::msg)
    }

    /// A node checks each new slide, which would count towards the first requests. CPU time tells that for earlier
    /// builds too, which report no pending work.
    pub(crate) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        const QUIET_FOR: Duration = Duration::from_secs(2);
        const IDLE_CPU_S: f64 = 0.1;
        let started = Instant::now();
        while started.elapsed() < IDLE_TIMEOUT {
            let before = self.usage()?;
            tokio::time::sleep(QUIET_FOR).await;
            if self.usage()?.cpu_s - before.cpu_s < IDLE_CPU_S {
                return Ok(());
            }
        }
        bail!("the servers stay busy without requests")
    }

    /// Total resource usage of all servers so far.
    pub(crate) fn usage(&self) -> anyhow::Result<Usage> {
        self.servers().try_fold(Usage::default(), |sum, server| Ok(sum + Usage::of(server.id())?))
    }
}

pub(crate) fn start_node(program: &Path, number: usize, folder: &Path, coordinator: &str) -> anyhow::Result<Server> {
    let name = format!("node-{number}");
    start(Server::isolated(program, folder, &name, &["node", "--name", &name, "--coordinator", coordinator]))
}

/// Starts a server that logs only warnings, and waits until it listens.
pub(crate) fn start(mut server: Server) -> anyhow::Result<Server> {
    server.with_environment("MICROTOME_LOG", "warn");
    server.start_and_wait().map_err(anyhow::Error::msg)?;
    Ok(server)
}

pub(crate) fn address_of(server: &Server) -> anyhow::Result<SocketAddr> {
    server.url.trim_start_matches("http://").parse().with_context(|| format!("invalid address {}", server.url))
}

pub(crate) fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], test_servers::free_port()))
}

/// Finds a material's file in the node folders under `folder`.
pub(crate) fn stored_file(folder: &Path, material: &MaterialId) -> anyhow::Result<PathBuf> {
    for entry in fs::read_dir(folder)? {
        let file = entry?.path().join("materials").join(material.as_str()).join("file");
        if file.exists() {
            return Ok(file);
        }
    }
    bail!("no node has a file of {material}")
}
