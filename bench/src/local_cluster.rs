//! A cluster of real processes on ephemeral loopback ports: one coordinator and several nodes.

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::mpsc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use microtome_client::Client;
use microtome_proto::{MaterialId, page::PageQuery};

use crate::process::{Process, Usage};

const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// A coordinator loads its whole state before it listens.
const READY_TIMEOUT: Duration = Duration::from_secs(300);
pub(crate) const EPHEMERAL_ADDRESS: &str = "127.0.0.1:0";
/// Number of log lines included in errors, because logs are deleted with the temporary folder.
const LAST_LINES: usize = 20;

/// A Microtome server process.
pub(crate) struct Server {
    pub(crate) process: Process,
    /// Base URL.
    pub(crate) url: String,
}

impl Server {
    pub(crate) fn address(&self) -> anyhow::Result<SocketAddr> {
        self.url.trim_start_matches("http://").parse().with_context(|| format!("invalid address {}", self.url))
    }
}

/// A running cluster, stopped on drop.
pub(crate) struct Fleet {
    // Nodes are dropped first, so that they can notify the coordinator.
    pub(crate) nodes: Vec<Server>,
    coordinator: Server,
    pub(crate) cluster: Client,
    program: PathBuf,
    folder: PathBuf,
}

impl Fleet {
    /// Starts a coordinator and `count` nodes, with their data and logs in `folder`, and waits until all have joined.
    pub(crate) async fn start(program: &Path, folder: &Path, count: usize) -> anyhow::Result<Self> {
        let coordinator =
            start(program, "coordinator", EPHEMERAL_ADDRESS, folder, |command| command.arg("coordinator"))?;
        let nodes = (1..=count)
            .map(|number| start_node(program, number, folder, &coordinator.url))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let cluster = Client::new(vec![coordinator.url.clone()], None);
        let fleet = Fleet { nodes, coordinator, cluster, program: program.to_owned(), folder: folder.to_owned() };
        let started = Instant::now();
        loop {
            // A node is an upload candidate once it is registered, alive and has reported its free space.
            let candidates = fleet.cluster.candidates(1).await.map_or(0, |page| page.items.len());
            let registered = fleet.cluster.nodes(&PageQuery::default()).await.map_or(0, |page| page.items.len());
            if candidates.min(registered) >= count {
                return Ok(fleet);
            }
            if started.elapsed() > JOIN_TIMEOUT {
                let nodes = (1..=count).map(|number| format!("node-{number}"));
                let logs = std::iter::once("coordinator".to_owned()).chain(nodes);
                let tails: String = logs.map(|name| format!("\n{name}: {}", log_tail(folder, &name))).collect();
                bail!("only {candidates} of {count} nodes joined the cluster{tails}");
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Restarts a node with the same data on a new port.
    pub(crate) fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        // Two processes cannot share a data folder.
        drop(self.nodes.remove(index));
        let node = start_node(&self.program, index + 1, &self.folder, &self.coordinator.url)?;
        self.nodes.insert(index, node);
        Ok(())
    }

    /// A node checks each new slide, which would count towards the first requests.
    pub(crate) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        const QUIET_FOR: Duration = Duration::from_secs(2);
        const IDLE_CPU_S: f64 = 0.1;
        let started = Instant::now();
        while started.elapsed() < READY_TIMEOUT {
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
        self.nodes.iter().try_fold(self.coordinator.process.usage()?, |sum, node| Ok(sum + node.process.usage()?))
    }
}

pub(crate) fn start_node(program: &Path, number: usize, folder: &Path, coordinator: &str) -> anyhow::Result<Server> {
    let name = format!("node-{number}");
    start(program, &name, EPHEMERAL_ADDRESS, folder, |command| {
        command.args(["node", "--name", &name, "--coordinator", coordinator])
    })
}

/// Starts a server and waits until it prints its URL.
pub(crate) fn start(
    program: &Path,
    name: &str,
    listen: &str,
    folder: &Path,
    arguments: impl FnOnce(&mut Command) -> &mut Command,
) -> anyhow::Result<Server> {
    let log = log_of(folder, name);
    let file = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
    let mut command = Command::new(program);
    for (variable, _) in std::env::vars_os() {
        if variable.to_str().is_some_and(|name| name.starts_with("MICROTOME_")) {
            command.env_remove(variable);
        }
    }
    arguments(&mut command)
        .args(["--json", "--listen", listen, "--exit-with-parent", &std::process::id().to_string()])
        .arg("--data-dir")
        .arg(folder.join(name))
        .env("MICROTOME_LOG", "warn")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(file);
    let mut process = Process::spawn(name, &mut command)?;
    let output = process.child.stdout.take().context("no pipe from the server")?;
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        let mut line = String::new();
        // The receiver is gone after a timeout.
        let _ = sender.send(BufReader::new(output).read_line(&mut line).map(|_| line));
    });
    let line = match receiver.recv_timeout(READY_TIMEOUT) {
        Ok(line) => line.with_context(|| format!("cannot read the output of {name}"))?,
        Err(_) => bail!("{name} did not become ready: {}", log_tail(folder, name)),
    };
    let ready: serde_json::Value =
        serde_json::from_str(&line).with_context(|| format!("{name} failed to start: {}", log_tail(folder, name)))?;
    let url = ready["url"].as_str().with_context(|| format!("{name} did not print its URL: {line}"))?;
    Ok(Server { process, url: url.to_owned() })
}

fn log_of(folder: &Path, name: &str) -> PathBuf {
    folder.join(format!("{name}.log"))
}

fn log_tail(folder: &Path, name: &str) -> String {
    let text = fs::read_to_string(log_of(folder, name)).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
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
