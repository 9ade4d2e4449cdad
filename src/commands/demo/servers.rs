//! The demo's servers: child processes of this binary that exit with it.

use super::ports::{Listeners, PORTS_FILE, ports};
use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    env,
    fs::{self, File},
    net::TcpListener,
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    time::Duration,
};
use tokio::process::{Child, Command};

/// Short timeouts make repair quick to watch. They are no shorter because all servers share one disk, which can delay
/// heartbeats by a second or two.
const CONFIG: &str = "\
[cluster]
name = \"demo\"
population = 2
heartbeat_ms = 500
unreachable_after_ms = 3000
down_after_ms = 6000
";
/// How long a server may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);

pub(crate) struct DemoServer {
    pub(crate) name: String,
    pub(crate) url: String,
    log: PathBuf,
    child: Child,
    /// Whether the exit was requested or has already been reported.
    exited: bool,
}

pub(crate) struct DemoServers {
    servers: Vec<DemoServer>,
    coordinators: Vec<String>,
}

/// Refuses a folder in which the demo would take over another cluster's configuration, data or logs.
pub(super) fn ensure_not_foreign(folder: &Path) -> anyhow::Result<()> {
    if folder.join(PORTS_FILE).exists() {
        return Ok(());
    }
    let mut names = vec!["cluster.toml".to_owned()];
    for server in ["coordinator-1", "coordinator-2", "coordinator-3", "node-1", "node-2", "node-3"] {
        names.extend(["", ".log", ".pid"].map(|ending| format!("{server}{ending}")));
    }
    if let Some(name) = names.iter().find(|name| folder.join(name).exists()) {
        bail!("cannot use {}: its {name} is not from a demo. Give --data a new folder", folder.display());
    }
    Ok(())
}

impl DemoServers {
    /// Starts three coordinators and three nodes with their data and logs in `folder`.
    pub(crate) fn start(folder: &Path, listeners: Listeners) -> anyhow::Result<Self> {
        let program = env::current_exe().context("cannot find the current executable")?;
        let config = folder.join("cluster.toml");
        let coordinators = ports(&listeners.coordinators)?.map(|port| format!("http://127.0.0.1:{port}")).to_vec();
        let entries =
            (1..).zip(&coordinators).map(|(id, url)| format!("\n[[coordinators]]\nid = {id}\nurl = \"{url}\"\n"));
        let text: String = std::iter::once(CONFIG.to_owned()).chain(entries).collect();
        // The user may have edited that of an earlier run.
        if !config.exists() {
            fs::write(&config, text).with_context(|| format!("cannot write {}", config.display()))?;
        }

        let mut fleet = Self { servers: Vec::new(), coordinators };
        for (number, listener) in (1..).zip(listeners.coordinators) {
            let name = format!("coordinator-{number}");
            let mut command = Command::new(&program);
            command.arg("coordinator").args(["--id", &number.to_string()]).arg("--config").arg(&config);
            fleet.spawn(&mut command, &name, listener, folder)?;
        }
        for (number, listener) in (1..).zip(listeners.nodes) {
            let name = format!("node-{number}");
            let mut command = Command::new(&program);
            command.arg("node").args(["--name", &name]).arg("--config").arg(&config);
            fleet.spawn(&mut command, &name, listener, folder)?;
        }
        Ok(fleet)
    }

    fn spawn(&mut self, command: &mut Command, name: &str, listener: TcpListener, folder: &Path) -> anyhow::Result<()> {
        let address = listener.local_addr()?;
        let log = folder.join(format!("{name}.log"));
        let file = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
        // The user's server settings must not affect the demo.
        for (variable, _) in env::vars_os() {
            if variable.to_str().is_some_and(|name| name.starts_with("MICROTOME_") && name != "MICROTOME_LOG") {
                command.env_remove(variable);
            }
        }
        command
            .args(["--listen", &address.to_string()])
            .arg("--data-dir")
            .arg(folder.join(name))
            .args(["--exit-with-parent", &std::process::id().to_string()])
            .stdin(Stdio::from(OwnedFd::from(listener)))
            .stdout(file.try_clone()?)
            .stderr(file)
            // Only the demo receives Ctrl-C, so that it can stop the servers in order.
            .process_group(0)
            .kill_on_drop(true);
        let child = command.spawn().with_context(|| format!("cannot start {name}"))?;
        let id_file = log.with_extension("pid");
        fs::write(&id_file, child.id().map(|id| id.to_string()).unwrap_or_default())
            .with_context(|| format!("cannot write {}", id_file.display()))?;
        let url = format!("http://{address}");
        self.servers.push(DemoServer { name: name.to_owned(), url, log, child, exited: false });
        Ok(())
    }

    /// The coordinators' addresses.
    pub(crate) fn coordinators(&self) -> &[String] {
        &self.coordinators
    }

    /// The name of the server at this address.
    pub(crate) fn name_of<'a>(&'a self, url: &'a str) -> &'a str {
        self.servers.iter().find(|server| server.url == url).map_or(url, |server| server.name.as_str())
    }

    /// Returns a message with the last log line for each server that has exited since the previous call.
    pub(crate) fn exited(&mut self) -> anyhow::Result<Vec<String>> {
        let mut exited = Vec::new();
        for server in self.servers.iter_mut().filter(|server| !server.exited) {
            if let Some(status) = server.child.try_wait()? {
                server.exited = true;
                exited.push(format!("{} exited ({status}). Its log ends: {}", server.name, last_line(&server.log)));
            }
        }
        Ok(exited)
    }

    /// Returns an error if a server has exited unexpectedly.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        match self.exited()?.into_iter().next() {
            Some(exited) => bail!(exited),
            None => Ok(()),
        }
    }

    /// Sends SIGKILL to the server at `url` and returns its name.
    pub(crate) async fn kill(&mut self, url: &str) -> anyhow::Result<String> {
        let server = self.servers.iter_mut().find(|server| server.url == url);
        let server = server.with_context(|| format!("there is no demo server at {url}"))?;
        server.exited = true;
        server.child.kill().await.with_context(|| format!("cannot kill {}", server.name))?;
        Ok(server.name.clone())
    }

    /// Stops all servers. Nodes go first, so that they can notify the coordinators.
    pub(crate) async fn stop(&mut self) {
        for server in self.servers.iter_mut().rev() {
            server.exited = true;
            let pid = server.child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
            if let Some(pid) = pid {
                // The process may have just exited.
                let _ = kill_process(pid, Signal::TERM);
            }
        }
        for server in &mut self.servers {
            let stopped: Result<std::io::Result<ExitStatus>, _> =
                tokio::time::timeout(STOP_TIMEOUT, server.child.wait()).await;
            if stopped.is_err() {
                let _ = server.child.kill().await;
            }
        }
    }
}

/// Returns the last line of a log, which explains why the server exited.
fn last_line(log: &Path) -> String {
    let text = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let line = text.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("its log is empty");
    format!("{line} (full log: {})", log.display())
}
