//! The container backend, which runs a package's image with podman.
//!
//! Containers get the same layout and limits as other programs. Podman's capabilities depend on its runtime and on
//! cgroups, so they are probed ([`podman`]).

mod images;
mod podman;

pub(super) use podman::Podman;

use super::{
    ProgramControl, ProgramExit, SandboxError, SandboxTask,
    confine::{SPARE_DISK_MB, SPARE_PROCESSES},
    layout::{BindMount, SandboxLayout},
    log_capture::check_final_disk_usage,
    port_forwarding,
    spawn::SandboxProcess,
    watchdog::{RootProcess, Watchdog, kernel_memory_mb},
};
use microtome_proto::pipeline::Resources;
use rustix::process::{Pid, PidfdFlags, Resource, Signal, getrlimit, pidfd_open, pidfd_send_signal};
use std::{
    ffi::OsString,
    fs, io,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};
use tokio::time::timeout;

/// Exit codes that mean 128 plus a signal number, as in shells.
const SIGNALLED: RangeInclusive<i32> = 129..=192;
/// Podman lowers its own rlimit to this value and cannot grant more.
const PROCESSES_MAX: u64 = 32_768;

/// Time for podman to remove a killed container before podman is killed too.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval between attempts to kill a container that podman is still creating.
const START_POLL: Duration = Duration::from_millis(50);

/// Counter for unique container names.
static STARTED: AtomicU64 = AtomicU64::new(0);

impl Podman {
    pub(super) async fn execute(
        &self,
        task: &SandboxTask<'_>,
        control: &ProgramControl,
    ) -> Result<ProgramExit, SandboxError> {
        let image = task.package.manifest.image.as_deref().unwrap_or_default();
        let archive = task.layer.map_or_else(|| task.package.folder.join(image), Path::to_owned);
        let image = tokio::select! {
            image = self.image(&archive) => image?,
            () = control.stopped() => return Ok(ProgramExit::Stopped),
        };
        let layout = SandboxLayout::for_task(task)?;
        let pid_file = layout.private.join("pid");
        match fs::remove_file(&pid_file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
        let name = format!("microtome-{}", STARTED.fetch_add(1, Ordering::Relaxed));
        let mut run = self.command();
        run.args(["run", "--rm", "--name", &name, "--pidfile"]).arg(&pid_file).args(self.limit_args(&task.resources));
        run.args(["--pull", "never", "--workdir", "/pipeline", "--entrypoint", ""]);
        let ports = layout.ports();
        if !ports.is_empty() {
            run.args(self.relay_mounts());
        }
        run.args(layout.gpus.devices.iter().map(|(host, guest)| format!("--device={}:{guest}", host.display())));
        run.args(mounts(&layout)?)
            .arg("--env-file")
            .arg(layout.write_private_file("environment", &environment(task)?)?);
        // An env file cannot hold multi-line values, so pass these through podman's environment.
        for (name, value) in task.environment.iter().filter(|(_, value)| value.contains('\n')) {
            run.arg(format!("--env={name}")).env(name, value);
        }
        run.arg(image);
        if !ports.is_empty() && self.has_relay() {
            run.args(port_forwarding::command(&ports, self.has_loader()));
        }
        run.args(task.command);
        // Podman must survive to remove the container even if this future is dropped.
        run.kill_on_drop(false);
        let (stdin, logs) = (fs::File::open("/dev/null")?.into(), [&task.stdout, &task.stderr]);
        let (run, outputs) = SandboxProcess::spawn(run, stdin, logs, task.slurm_job, |run| run.spawn()).await?;
        let mut running = RunningContainer { podman: self.clone(), name, pid_file, run, has_ended: false };
        let watch =
            Watchdog::new(RootProcess::PidFile(running.pid_file.clone()), task.resources, layout.writable_folders());
        let ended = match watch.supervise(running.run.wait(), control).await {
            Ok(status) => {
                let code = status?;
                // A container outlives a podman that was killed.
                running.has_ended = code.is_some();
                code
            }
            Err(ended) => {
                running.terminate().await?;
                outputs.drain().await;
                return Ok(ended);
            }
        };
        outputs.drain().await;
        let has_run = running.pid_file.exists();
        let ended = match ended {
            Some(125) if !has_run => return Err(io::Error::other(task.stderr.last_lines()).into()),
            Some(126 | 127) if !has_run || task.stderr.last_lines().contains(port_forwarding::NOT_STARTED) => {
                return Err(SandboxError::Program(task.stderr.last_lines()));
            }
            Some(code) if SIGNALLED.contains(&code) => ProgramExit::from_signal(code - 128, &task.resources),
            Some(code) => ProgramExit::Code(code),
            None => ProgramExit::Signal(Signal::KILL.as_raw()),
        };
        Ok(check_final_disk_usage(ended, &layout, task.resources.disk_mb).await?)
    }

    /// Returns the isolation and limit options. The cgroup limits are slightly above the real ones, so that the node
    /// terminates the program and can report why.
    pub(super) fn limit_args(&self, resources: &Resources) -> Vec<OsString> {
        let Resources { cpu_s, memory_mb, processes, files, disk_mb, .. } = *resources;
        // Without cgroups, this limit is shared by all containers of the node's user and does not apply to root.
        let together = if self.has_cgroups { PROCESSES_MAX } else { u64::from(processes) * 8 + 200 };
        let max = getrlimit(Resource::Nproc).maximum.unwrap_or(PROCESSES_MAX).min(PROCESSES_MAX).min(together);
        let files = getrlimit(Resource::Nofile).maximum.map_or(files.into(), |max| max.min(files.into()));
        let mut args: Vec<OsString> = [
            "--network=none",
            "--read-only",
            "--read-only-tmpfs=false",
            "--cap-drop=all",
            "--security-opt=no-new-privileges",
            // The node's files have no SELinux label for containers.
            "--security-opt=label=disable",
            // Maps to the node's user, without any capabilities.
            "--user=0:0",
            "--hostname=pipeline",
            "--log-driver=passthrough",
        ]
        .map(OsString::from)
        .into();
        let limits = [
            ("core", 0),
            ("nproc", max),
            ("nofile", files),
            ("cpu", cpu_s.saturating_add(1)),
            ("fsize", disk_mb.saturating_add(SPARE_DISK_MB).saturating_mul(1 << 20)),
        ];
        args.extend(limits.map(|(name, max)| format!("--ulimit={name}={max}:{max}").into()));
        if self.has_cgroups {
            args.push(format!("--pids-limit={}", u64::from(processes) + SPARE_PROCESSES).into());
            args.push(format!("--memory={}m", kernel_memory_mb(memory_mb)).into());
        }
        if let Some(profile) = &self.profile {
            let mut arg = OsString::from("--security-opt=seccomp=");
            arg.push(profile);
            args.push(arg);
        }
        args
    }
}

/// Returns the `--mount` options.
fn mounts(layout: &SandboxLayout) -> Result<Vec<OsString>, SandboxError> {
    let drivers = layout.gpus.files.iter().map(|(host, guest)| BindMount { host: host.clone(), guest: guest.clone() });
    let drivers: Vec<_> = drivers.filter(|bind| bind.host.exists()).collect();
    let read = layout.read.iter().chain(&layout.nested).chain(&drivers).map(|bind| (bind, ",ro"));
    let write = layout.write.iter().map(|bind| (bind, ""));
    let mount = |(bind, options): (&BindMount, &str)| {
        let host = bind.host.to_str().filter(|host| !host.contains([',', '"', '\n']));
        let host = host.ok_or_else(|| {
            SandboxError::Program(format!("podman cannot mount a path with a comma or quotes: {}", bind.host.display()))
        })?;
        Ok(format!("--mount=type=bind,src={host},dst={}{options}", bind.guest).into())
    };
    read.chain(write).map(mount).collect()
}

/// Returns an env file with the single-line variables. On the command line, any user could read them.
fn environment(task: &SandboxTask<'_>) -> Result<String, SandboxError> {
    let mut lines = "HOME=/tmp\nTMPDIR=/tmp\n".to_owned();
    for (name, value) in task.environment.iter().filter(|(_, value)| !value.contains('\n')) {
        if name.contains('\n') {
            return Err(SandboxError::Program(format!("invalid environment variable name '{}'", name.escape_debug())));
        }
        lines.extend([name, "=", value, "\n"]);
    }
    Ok(lines)
}

/// A container and the podman process that waits for it and removes it. Dropping this kills the container.
struct RunningContainer<'a> {
    podman: Podman,
    name: String,
    /// Exists once the program has started.
    pid_file: PathBuf,
    run: SandboxProcess<'a>,
    has_ended: bool,
}

impl RunningContainer<'_> {
    /// Kills the program and waits until the container is removed.
    async fn terminate(mut self) -> io::Result<()> {
        let deadline = Instant::now() + REMOVAL_TIMEOUT;
        // If podman is killed while it creates a container, the container's processes stay for ever.
        while !self.has_ended && Instant::now() < deadline {
            let wait = if self.kill() { deadline.saturating_duration_since(Instant::now()) } else { START_POLL };
            self.has_ended = timeout(wait, self.run.wait()).await.is_ok();
        }
        // Podman is stuck.
        if !self.has_ended {
            self.run.kill().await?;
            let removed = self.podman.invoke(&["rm", "--force", "--ignore", "--time", "0", &self.name]).await?;
            self.has_ended = true;
            removed.map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Kills the container's init, and with it all other processes. Returns false if it has not started yet.
    fn kill(&self) -> bool {
        let pid = fs::read_to_string(&self.pid_file).ok().and_then(|pid| pid.trim().parse().ok());
        let kill = |pid| pidfd_send_signal(pidfd_open(pid, PidfdFlags::empty())?, Signal::KILL);
        // A process that has already exited counts as killed.
        pid.and_then(Pid::from_raw).map(kill).is_some()
    }
}

impl Drop for RunningContainer<'_> {
    fn drop(&mut self) {
        if !self.has_ended && !self.kill() {
            let (podman, name, run) = (self.podman.clone(), self.name.clone(), self.run.id());
            let is_running = move || run.is_some_and(|pid| Path::new(&format!("/proc/{pid}")).exists());
            // The pid file is deleted with the task's folder. Removal has no effect until the container is created.
            thread::spawn(move || {
                let deadline = Instant::now() + REMOVAL_TIMEOUT;
                while is_running() && Instant::now() < deadline {
                    podman.remove_now(&name);
                    thread::sleep(START_POLL);
                }
            });
        }
    }
}
