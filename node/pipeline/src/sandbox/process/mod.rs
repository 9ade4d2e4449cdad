//! The process backend. Programs run in namespaces and see only `/usr` and their mounts. If namespaces are unavailable
//! and the operator allows it, they run directly on the host.
//!
//! bubblewrap creates the namespaces, and a launcher inside them starts the program ([`confine`](super::confine)). It
//! kills everything when its control socket closes, so nothing outlives a killed node. `--die-with-parent` would not
//! work: it tracks the spawning thread, and runtime threads come and go.

mod activation;
mod bubblewrap;
pub(crate) mod cgroup;
mod namespace_init;
mod visible_host_files;

use super::{
    ExceededLimit, ProgramControl, ProgramExit, SandboxError, SandboxSettings, SandboxTask,
    confine::SPARE_PROCESSES,
    find_executable,
    launcher_protocol::{CONFINE, LauncherEvent},
    layout::SandboxLayout,
    log_capture::{OutputCapture, check_final_disk_usage},
    process_tree::ProcessTree,
    slurm::SlurmJob,
    spawn::SandboxProcess,
    watchdog::{RootProcess, Watchdog, kernel_memory_mb},
};
use crate::Log;
use cgroup::KernelLimits;
use microtome_proto::pipeline::{Paths, Resources};
use namespace_init::NamespaceInit;
use rustix::process::Signal;
use serde::Serialize;
use std::{io, os::unix::net, path::PathBuf};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    process::Command,
};

/// Hint shown when namespaces are unavailable.
const NAMESPACES_HINT: &str = "it needs user namespaces: use 'sysctl' to set user.max_user_namespaces above 0 and, if it exists, \
     kernel.unprivileged_userns_clone=1; on Ubuntu, install the AppArmor profile (docs/reference/install.md); if the node runs in a \
     container, allow the container to create namespaces";

/// Starts programs.
#[derive(Debug)]
pub(super) struct Launcher {
    program: PathBuf,
    /// `None` if namespaces are unavailable.
    bwrap: Option<PathBuf>,
    /// Further folders that programs may read.
    read: Vec<PathBuf>,
}

struct Invocation<'a> {
    layout: &'a SandboxLayout,
    command: &'a [String],
    environment: &'a [(String, String)],
    resources: Resources,
    slurm_job: Option<&'a SlurmJob>,
    stdout: Log,
    stderr: Log,
}

impl Invocation<'_> {
    fn processes_max(&self) -> u64 {
        u64::from(self.resources.processes) + SPARE_PROCESSES
    }
}

struct StartedLauncher<'a> {
    socket: BufReader<UnixStream>,
    child: SandboxProcess<'a>,
    outputs: OutputCapture,
    limits: KernelLimits,
}

impl Launcher {
    /// Probes this backend. Also returns warnings about restrictions that cannot be enforced.
    ///
    /// # Errors
    /// Returns the cause and the fix if programs cannot run.
    pub(super) async fn probe(settings: &SandboxSettings) -> Result<(Self, Vec<String>), String> {
        let Some(program) = find_executable(&settings.launcher) else {
            return Err(format!("programs cannot be started: {} was not found", settings.launcher.display()));
        };
        let mut launcher = Self { program, bwrap: find_executable(&settings.bwrap), read: settings.read.clone() };
        let result = match &launcher.bwrap {
            Some(bwrap) => launcher.run_probe(settings).await.map_err(|reason| {
                // In a user namespace, even root cannot enter another user's private folder.
                let hint = if reason.contains("Can't find source path") {
                    "the data folder must belong to the node's user"
                } else {
                    NAMESPACES_HINT
                };
                format!("{} cannot create a sandbox on this machine: {reason}; {hint}", bwrap.display())
            }),
            None => Err("programs need bubblewrap: install the package 'bubblewrap'".to_owned()),
        };
        match result {
            Err(reason) if settings.unconfined => {
                launcher.bwrap = None;
                let mut warnings = launcher.run_probe(settings).await?;
                warnings.insert(0, format!("programs run unconfined, as the configuration allows: {reason}"));
                Ok((launcher, warnings))
            }
            result => Ok((launcher, result?)),
        }
    }

    /// Runs `true` in the sandbox.
    async fn run_probe(&self, settings: &SandboxSettings) -> Result<Vec<String>, String> {
        let folder = settings.folder.join("examination");
        let result = async {
            let layout = SandboxLayout::bare(&folder, &folder, &Paths::default())?;
            let invocation = Invocation {
                layout: &layout,
                command: &["true".to_owned()],
                environment: &[],
                resources: Resources::default(),
                slurm_job: None,
                stdout: Log::create(&folder.join("stdout"))?,
                stderr: Log::create(&folder.join("stderr"))?,
            };
            self.run(invocation, &ProgramControl::default()).await
        };
        let result = Box::pin(result).await;
        if let Err(error) = crate::remove_tree(&folder) {
            tracing::warn!(%error, folder = %folder.display(), "a folder cannot be removed");
        }
        match result {
            Ok((ProgramExit::Code(0), missing)) => Ok(missing),
            Ok((ended, _)) => Err(ended.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    pub(super) fn has_namespaces(&self) -> bool {
        self.bwrap.is_some()
    }

    pub(super) async fn execute(
        &self,
        task: &SandboxTask<'_>,
        control: &ProgramControl,
    ) -> Result<ProgramExit, SandboxError> {
        let invocation = Invocation {
            layout: &SandboxLayout::for_task(task)?,
            command: &activation::activated(task.command, task.layer),
            environment: &task.environment,
            resources: task.resources,
            slurm_job: task.slurm_job,
            stdout: task.stdout.clone(),
            stderr: task.stderr.clone(),
        };
        self.run(invocation, control).await.map(|(ended, _)| ended)
    }

    /// Runs a program. Also returns the restrictions that were not enforced.
    async fn run(
        &self,
        invocation: Invocation<'_>,
        control: &ProgramControl,
    ) -> Result<(ProgramExit, Vec<String>), SandboxError> {
        let StartedLauncher { socket, mut child, outputs, limits } = self.spawn(&invocation).await?;
        let ended = self.run_in_launcher(socket, child.id(), &limits, &invocation, control).await;
        child.wait().await?;

        outputs.drain().await;
        match ended? {
            Some((ended, mut missing)) => {
                missing.extend(limits.warning());
                let is_killed = ended != ProgramExit::Stopped && limits.has_killed_for_memory();
                let ended = if is_killed {
                    ProgramExit::Limit(ExceededLimit::Memory(invocation.resources.memory_mb))
                } else {
                    ended
                };
                Ok((check_final_disk_usage(ended, invocation.layout, invocation.resources.disk_mb).await?, missing))
            }
            None => Err(io::Error::other(invocation.stderr.last_lines()).into()),
        }
    }

    async fn spawn<'a>(&self, invocation: &Invocation<'a>) -> io::Result<StartedLauncher<'a>> {
        let mut command = match &self.bwrap {
            Some(bwrap) => bubblewrap::sandbox(bwrap, &self.program, &self.read, invocation.layout)?,
            None => {
                let mut command = Command::new(&self.program);
                command.arg(CONFINE);
                command
            }
        };
        command.env_clear();
        let (logs, mut limits) = ([&invocation.stdout, &invocation.stderr], KernelLimits::default());
        // Not called for a job, whose processes must stay in Slurm's cgroup.
        let start = |command: &mut Command| {
            limits.spawn(command, invocation.processes_max(), kernel_memory_mb(invocation.resources.memory_mb))
        };
        let (socket, stdin) = net::UnixStream::pair()?;
        let socket = buffered(socket)?;
        let (child, outputs) = SandboxProcess::spawn(command, stdin.into(), logs, invocation.slurm_job, start).await?;
        Ok(StartedLauncher { socket, child, outputs, limits })
    }

    /// Runs the program, and then kills all its processes. Returns `None` if the launcher exited early; the reason is
    /// then in the stderr log.
    async fn run_in_launcher(
        &self,
        mut launcher: BufReader<UnixStream>,
        child: Option<u32>,
        limits: &KernelLimits,
        invocation: &Invocation<'_>,
        control: &ProgramControl,
    ) -> Result<Option<(ProgramExit, Vec<String>)>, SandboxError> {
        let Some(LauncherEvent::Ready) = read_event(&mut launcher).await? else { return Ok(None) };
        let Some(pid) = self.launcher_pid(child) else { return Ok(None) };
        limits.adopt(pid).await?;
        // Without namespaces, killing the launcher would orphan the others. It kills them when its socket closes.
        let init = self.has_namespaces().then(|| NamespaceInit::open(pid)).transpose()?;
        let ended = self.supervise(launcher, pid, invocation, control).await;
        if let Some(init) = init {
            init.kill_and_wait().await?;
        }
        ended
    }

    /// Sends the launch request and waits for the program to exit.
    async fn supervise(
        &self,
        mut launcher: BufReader<UnixStream>,
        pid: i32,
        invocation: &Invocation<'_>,
        control: &ProgramControl,
    ) -> Result<Option<(ProgramExit, Vec<String>)>, SandboxError> {
        let request = match &self.bwrap {
            Some(_) => visible_host_files::namespaced_request(invocation),
            None => visible_host_files::unconfined_request(invocation, &self.read)?,
        };
        send_request(&mut launcher, &request).await?;
        let missing = match read_event(&mut launcher).await? {
            Some(LauncherEvent::Started(missing)) => missing,
            Some(LauncherEvent::Failed(reason)) => return Err(SandboxError::Program(reason)),
            _ => return Ok(None),
        };
        let watch =
            Watchdog::new(RootProcess::Launcher(pid), invocation.resources, invocation.layout.writable_folders());
        let ended = match watch.supervise(read_event(&mut launcher), control).await {
            Ok(Ok(Some(LauncherEvent::Code(code)))) => ProgramExit::Code(code),
            Ok(Ok(Some(LauncherEvent::TooManyProcesses))) => {
                ProgramExit::Limit(ExceededLimit::Processes(invocation.resources.processes))
            }
            Ok(Ok(Some(LauncherEvent::Signal(signal)))) => ProgramExit::from_signal(signal, &invocation.resources),
            // The launcher itself was killed.
            Ok(_) => ProgramExit::Signal(Signal::KILL.as_raw()),
            Err(ended) => ended,
        };
        Ok(Some((ended, missing)))
    }

    /// Returns the launcher's host pid. With bubblewrap, it is the only child.
    fn launcher_pid(&self, started: Option<u32>) -> Option<i32> {
        let started = started?.cast_signed();
        match &self.bwrap {
            Some(_) => ProcessTree::scan(started, true, u64::MAX).pids.get(1).copied(),
            None => Some(started),
        }
    }
}

fn buffered(socket: net::UnixStream) -> io::Result<BufReader<UnixStream>> {
    socket.set_nonblocking(true)?;
    UnixStream::from_std(socket).map(BufReader::new)
}

async fn send_request(launcher: &mut BufReader<UnixStream>, request: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(request)?;
    line.push(b'\n');
    launcher.write_all(&line).await
}

/// Reads the next event. Returns `None` if the launcher has exited.
async fn read_event(launcher: &mut BufReader<UnixStream>) -> io::Result<Option<LauncherEvent>> {
    let mut line = String::new();
    match launcher.read_line(&mut line).await {
        Ok(0) => Ok(None),
        // It has exited without reading a request.
        Err(error) if error.kind() == io::ErrorKind::ConnectionReset => Ok(None),
        read => read.and_then(|_| Ok(Some(serde_json::from_str(&line)?))),
    }
}
