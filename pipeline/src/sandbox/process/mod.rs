//! The process backend. Programs run in bubblewrap namespaces and see only `/usr` and their mounts. If namespaces are
//! unavailable and the operator allows it, they run directly on the host.
//!
//! A launcher inside the sandbox starts the program ([`confine`](super::confine)). It kills everything when its control
//! socket closes, so nothing outlives a killed node. bubblewrap's `--die-with-parent` would not work: it tracks the
//! spawning thread, and runtime threads come and go.

mod activation;
mod cgroup;
mod visible_host_files;

use super::{
    ExceededLimit, ProgramControl, ProgramExit, SandboxError, SandboxSettings, SandboxTask,
    confine::SPARE_PROCESSES,
    find_executable,
    launcher_protocol::{CONFINE, LaunchRequest, LauncherEvent},
    layout::SandboxLayout,
    log_capture::check_final_disk_usage,
    process_tree::ProcessTree,
    slurm::SlurmJob,
    spawn::SandboxProcess,
    watchdog::{RootProcess, Watchdog},
};
use crate::Log;
use cgroup::Cgroup;
use microtome_proto::pipeline::{Paths, Resources};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use std::{
    io,
    os::{fd::OwnedFd, unix::net},
    path::PathBuf,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    process::Command,
};

/// Hint shown when namespaces are unavailable.
const NAMESPACES_HINT: &str = "it needs user namespaces: use 'sysctl' to set user.max_user_namespaces above 0 and, if they exist, \
     kernel.unprivileged_userns_clone=1 and kernel.apparmor_restrict_unprivileged_userns=0; if the node runs in a \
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
                format!("{} cannot create a sandbox on this machine: {reason}; {NAMESPACES_HINT}", bwrap.display())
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
            result => result.map(|warnings| (launcher, warnings)),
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
        let (node, launcher) = net::UnixStream::pair()?;
        node.set_nonblocking(true)?;
        let mut launch = match &self.bwrap {
            Some(bwrap) => {
                let mut bwrap = Command::new(bwrap);
                bwrap.args(visible_host_files::bwrap_args(&self.program, &self.read, invocation.layout)?);
                bwrap
            }
            None => Command::new(&self.program),
        };
        launch.arg(CONFINE).env_clear();
        let logs = [&invocation.stdout, &invocation.stderr];
        let mut group = None;
        // Not called for a job, whose processes must stay in Slurm's cgroup.
        let start = |launch: &mut Command| {
            if !cgroup::is_needed() {
                return launch.spawn();
            }
            let (child, created) =
                Cgroup::spawn_in_new(launch, u64::from(invocation.resources.processes) + SPARE_PROCESSES)?;
            group = Some(created);
            Ok(child)
        };
        let (mut child, outputs) =
            SandboxProcess::spawn(launch, launcher.into(), logs, invocation.slurm_job, start).await?;
        let ended = self.supervise(UnixStream::from_std(node)?, child.id(), &invocation, control).await;
        child.wait().await?;
        // This removes the cgroup, which is possible only after its processes have exited.
        let cgroup_error = group.and_then(Result::err);
        outputs.drain().await;
        match ended? {
            Some((ended, mut missing)) => {
                missing.extend(cgroup_error.map(|error| format!("{}: {error}", cgroup::NO_CGROUP_WARNING)));
                Ok((check_final_disk_usage(ended, invocation.layout, invocation.resources.disk_mb).await?, missing))
            }
            None => Err(io::Error::other(invocation.stderr.last_lines()).into()),
        }
    }

    /// Sends the launch request and waits for the program to exit. All its processes are killed on return. Returns
    /// `None` if the launcher exited early; the reason is then in the stderr log.
    async fn supervise(
        &self,
        launcher: UnixStream,
        started: Option<u32>,
        invocation: &Invocation<'_>,
        control: &ProgramControl,
    ) -> Result<Option<(ProgramExit, Vec<String>)>, SandboxError> {
        let mut launcher = BufReader::new(launcher);
        let Some(LauncherEvent::Ready) = read_event(&mut launcher).await? else { return Ok(None) };
        let Some(first) = self.launcher_pid(started) else { return Ok(None) };
        // Without namespaces, killing the launcher would orphan the others. It kills them when its socket closes.
        let _end = self.bwrap.as_ref().map(|_| KillOnDrop::new(first)).transpose()?;
        let request = match &self.bwrap {
            Some(_) => visible_host_files::namespaced_request(invocation),
            None => visible_host_files::unconfined_request(invocation, &self.read)?,
        };
        let mut line = serde_json::to_vec(&request).map_err(io::Error::from)?;
        line.push(b'\n');
        launcher.write_all(&line).await?;
        let missing = match read_event(&mut launcher).await? {
            Some(LauncherEvent::Started(missing)) => missing,
            Some(LauncherEvent::Failed(reason)) => return Err(SandboxError::Program(reason)),
            _ => return Ok(None),
        };
        let watch =
            Watchdog::new(RootProcess::Launcher(first), invocation.resources, invocation.layout.writable_folders());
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

/// Kills a namespace's init, and thus the whole namespace, when dropped.
struct KillOnDrop(OwnedFd);

impl KillOnDrop {
    fn new(first: i32) -> io::Result<Self> {
        let first = Pid::from_raw(first).ok_or(io::ErrorKind::NotFound)?;
        Ok(Self(pidfd_open(first, PidfdFlags::empty())?))
    }
}

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = pidfd_send_signal(&self.0, Signal::KILL);
    }
}

/// Reads the next event. Returns `None` if the launcher has exited.
async fn read_event(launcher: &mut BufReader<UnixStream>) -> io::Result<Option<LauncherEvent>> {
    let mut line = String::new();
    match launcher.read_line(&mut line).await? {
        0 => Ok(None),
        _ => Ok(Some(serde_json::from_str(&line)?)),
    }
}
