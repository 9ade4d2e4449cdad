//! The container backend, which runs a package's image with podman.
//!
//! Containers get the same layout and limits as other programs. Podman's capabilities depend on its runtime and on
//! cgroups, so they are probed ([`podman`]).

mod images;
mod podman;

pub(super) use podman::Podman;

use super::{
    Control, Ended, SandboxError, Task,
    confine::{SPARE_DISK_MB, SPARE_PROCESSES},
    outputs::{Outputs, judged},
    places::{Place, Places},
    relay,
    watch::{First, Watch},
};
use microtome_proto::pipeline::Resources;
use rustix::process::{Pid, PidfdFlags, Resource, Signal, getrlimit, pidfd_open, pidfd_send_signal};
use std::{
    ffi::OsString,
    fs, io,
    ops::RangeInclusive,
    path::PathBuf,
    process::Stdio,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::Duration,
};
use tokio::{process::Child, time::timeout};

/// Exit codes that mean 128 plus a signal number, as in shells.
const SIGNALLED: RangeInclusive<i32> = 129..=192;
/// Podman lowers its own rlimit to this value and cannot grant more.
const PROCESSES_MAX: u64 = 32_768;

/// Time for podman to remove a killed container before podman is killed too.
const REMOVED_WITHIN: Duration = Duration::from_secs(60);

/// Counter for unique container names.
static STARTED: AtomicU64 = AtomicU64::new(0);

impl Podman {
    pub(super) async fn carry_out(&self, task: &Task<'_>, control: &Control) -> Result<Ended, SandboxError> {
        let image = task.package.manifest.image.as_deref().unwrap_or_default();
        let archive = task.package.folder.join(image);
        let image = tokio::select! {
            image = self.image(&archive) => image?,
            () = control.stopped() => return Ok(Ended::Stopped),
        };
        let places = Places::of(task)?;
        let pid_file = places.own.join("pid");
        match fs::remove_file(&pid_file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
        let name = format!("microtome-{}", STARTED.fetch_add(1, Ordering::Relaxed));
        let mut run = self.command();
        run.args(["run", "--rm", "--name", &name, "--pidfile"]).arg(&pid_file).args(self.bounds(&task.resources));
        run.args(["--pull", "never", "--workdir", "/pipeline", "--entrypoint", ""]);
        let ports = places.ports();
        if !ports.is_empty() {
            run.args(self.relay_mounts());
        }
        run.args(mounts(&places)?).arg("--env-file").arg(places.own_file("environment", &environment(task)?)?);
        // An env file cannot hold multi-line values, so pass these through podman's environment.
        for (name, value) in task.environment.iter().filter(|(_, value)| value.contains('\n')) {
            run.arg(format!("--env={name}")).env(name, value);
        }
        run.arg(image);
        if !ports.is_empty() && self.has_relay() {
            run.args(relay::command(&ports, self.has_loader()));
        }
        run.args(task.command);
        // Podman must survive to remove the container even if this future is dropped.
        run.kill_on_drop(false).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());

        let mut running = Running { podman: self.clone(), name, pid_file, run: run.spawn()?, has_ended: false };
        let outputs = Outputs::of(&mut running.run, &task.stdout, &task.stderr);
        let watch = Watch::new(First::InFile(running.pid_file.clone()), task.resources, places.written());
        let ended = match watch.until(running.run.wait(), control).await {
            Ok(status) => {
                running.has_ended = true;
                status?.code()
            }
            Err(ended) => {
                running.end().await?;
                outputs.heard().await;
                return Ok(ended);
            }
        };
        outputs.heard().await;
        let has_run = running.pid_file.exists();
        let ended = match ended {
            Some(125) if !has_run => return Err(io::Error::other(task.stderr.last_lines()).into()),
            Some(126 | 127) if !has_run || task.stderr.last_lines().contains(relay::NOT_STARTED) => {
                return Err(SandboxError::Program(task.stderr.last_lines()));
            }
            Some(code) if SIGNALLED.contains(&code) => Ended::by_signal(code - 128, &task.resources),
            Some(code) => Ended::Code(code),
            None => Ended::Signal(Signal::KILL.as_raw()),
        };
        Ok(judged(ended, &places, task.resources.disk_mb).await?)
    }

    /// Returns the isolation and limit options. The cgroup limits are slightly above the real ones, so that the node
    /// terminates the program and can report why.
    pub(super) fn bounds(&self, resources: &Resources) -> Vec<OsString> {
        let Resources { cpu_s, memory_mb, processes, files, disk_mb, .. } = *resources;
        // Without cgroups, this limit is shared by all containers of the node's user and does not apply to root.
        let together = if self.has_groups { PROCESSES_MAX } else { u64::from(processes) * 8 + 200 };
        let most = getrlimit(Resource::Nproc).maximum.unwrap_or(PROCESSES_MAX).min(PROCESSES_MAX).min(together);
        let files = getrlimit(Resource::Nofile).maximum.map_or(files.into(), |most| most.min(files.into()));
        let mut words: Vec<OsString> = [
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
            ("nproc", most),
            ("nofile", files),
            ("cpu", cpu_s.saturating_add(1)),
            ("fsize", disk_mb.saturating_add(SPARE_DISK_MB).saturating_mul(1 << 20)),
        ];
        words.extend(limits.map(|(name, most)| format!("--ulimit={name}={most}:{most}").into()));
        if self.has_groups {
            words.push(format!("--pids-limit={}", u64::from(processes) + SPARE_PROCESSES).into());
            words.push(format!("--memory={}m", memory_mb.saturating_add(memory_mb / 2).saturating_add(256)).into());
        }
        if let Some(profile) = &self.profile {
            let mut word = OsString::from("--security-opt=seccomp=");
            word.push(profile);
            words.push(word);
        }
        words
    }
}

/// Returns the `--mount` options.
fn mounts(places: &Places) -> Result<Vec<OsString>, SandboxError> {
    let read = places.read.iter().map(|place| (place, ",ro"));
    let write = places.write.iter().map(|place| (place, ""));
    let mount = |(place, how): (&Place, &str)| {
        let here = place.here.to_str().filter(|here| !here.contains([',', '"', '\n']));
        let here = here.ok_or_else(|| {
            SandboxError::Program(format!("podman cannot mount a path with a comma or quotes: {}", place.here.display()))
        })?;
        Ok(format!("--mount=type=bind,src={here},dst={}{how}", place.inside).into())
    };
    read.chain(write).map(mount).collect()
}

/// Returns an env file with the single-line variables. On the command line, any user could read them.
fn environment(task: &Task<'_>) -> Result<String, SandboxError> {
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
struct Running {
    podman: Podman,
    name: String,
    /// Exists once the program has started.
    pid_file: PathBuf,
    run: Child,
    has_ended: bool,
}

impl Running {
    /// Kills the program and waits until the container is removed.
    async fn end(mut self) -> io::Result<()> {
        if self.kill() && timeout(REMOVED_WITHIN, self.run.wait()).await.is_ok() {
            self.has_ended = true;
        }
        // Podman was still starting the container, or is stuck.
        if !self.has_ended {
            self.run.kill().await?;
            let removed = self.podman.ask(&["rm", "--force", "--ignore", "--time", "0", &self.name]).await?;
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

impl Drop for Running {
    fn drop(&mut self) {
        if !self.has_ended && !self.kill() {
            // It may have exited already.
            let _ = self.run.start_kill();
            let (podman, name) = (self.podman.clone(), self.name.clone());
            thread::spawn(move || podman.remove_now(&name));
        }
    }
}
