//! The process backend. Programs run in bubblewrap namespaces and see only `/usr` and their mounts. If namespaces are
//! unavailable and the operator allows it, they run directly on the host.
//!
//! A launcher inside the sandbox starts the program ([`confine`](super::confine)). It kills everything when its control
//! socket closes, so nothing outlives a killed node. bubblewrap's `--die-with-parent` would not work: it tracks the
//! spawning thread, and runtime threads come and go.

mod group;
mod view;

use super::{
    Control, Ended, Limit, SandboxError, Settings, Task,
    confine::{CONFINE, SPARE_PROCESSES},
    find,
    orders::{Orders, Said},
    outputs::{Outputs, judged},
    places::Places,
    processes::Family,
    watch::{First, Watch},
};
use crate::Log;
use group::Group;
use microtome_proto::pipeline::{Paths, Resources};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use std::{
    io,
    os::{fd::OwnedFd, unix::net},
    path::PathBuf,
    process::Stdio,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    process::Command,
};

/// Hint shown when namespaces are unavailable.
const NAMESPACES: &str = "it needs user namespaces: use 'sysctl' to set user.max_user_namespaces above 0 and, if they exist, \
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

struct Start<'a> {
    places: &'a Places,
    command: &'a [String],
    environment: &'a [(String, String)],
    resources: Resources,
    stdout: Log,
    stderr: Log,
}

impl Launcher {
    /// Probes this backend. Also returns warnings about restrictions that cannot be enforced.
    ///
    /// # Errors
    /// Returns the cause and the fix if programs cannot run.
    pub(super) async fn examine(settings: &Settings) -> Result<(Self, Vec<String>), String> {
        let Some(program) = find(&settings.launcher) else {
            return Err(format!("programs cannot be started: {} was not found", settings.launcher.display()));
        };
        let mut launcher = Self { program, bwrap: find(&settings.bwrap), read: settings.read.clone() };
        let tried = match &launcher.bwrap {
            Some(bwrap) => launcher.try_out(settings).await.map_err(|why| {
                format!("{} cannot create a sandbox on this machine: {why}; {NAMESPACES}", bwrap.display())
            }),
            None => Err("programs need bubblewrap: install the package 'bubblewrap'".to_owned()),
        };
        match tried {
            Err(why) if settings.unconfined => {
                launcher.bwrap = None;
                let mut notes = launcher.try_out(settings).await?;
                notes.insert(0, format!("programs run unconfined, as the configuration allows: {why}"));
                Ok((launcher, notes))
            }
            tried => tried.map(|notes| (launcher, notes)),
        }
    }

    /// Runs `true` in the sandbox.
    async fn try_out(&self, settings: &Settings) -> Result<Vec<String>, String> {
        let folder = settings.folder.join("examination");
        let tried = async {
            let places = Places::bare(&folder, &folder, &Paths::default())?;
            let start = Start {
                places: &places,
                command: &["true".to_owned()],
                environment: &[],
                resources: Resources::default(),
                stdout: Log::create(&folder.join("stdout"))?,
                stderr: Log::create(&folder.join("stderr"))?,
            };
            self.run(start, &Control::default()).await
        };
        let tried = Box::pin(tried).await;
        if let Err(error) = crate::clear(&folder) {
            tracing::warn!(%error, folder = %folder.display(), "a folder cannot be removed");
        }
        match tried {
            Ok((Ended::Code(0), missing)) => Ok(missing),
            Ok((ended, _)) => Err(ended.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    pub(super) fn has_namespaces(&self) -> bool {
        self.bwrap.is_some()
    }

    pub(super) async fn carry_out(&self, task: &Task<'_>, control: &Control) -> Result<Ended, SandboxError> {
        let start = Start {
            places: &Places::of(task)?,
            command: task.command,
            environment: &task.environment,
            resources: task.resources,
            stdout: task.stdout.clone(),
            stderr: task.stderr.clone(),
        };
        self.run(start, control).await.map(|(ended, _)| ended)
    }

    /// Runs a program. Also returns the restrictions that were not enforced.
    async fn run(&self, start: Start<'_>, control: &Control) -> Result<(Ended, Vec<String>), SandboxError> {
        let (node, launcher) = net::UnixStream::pair()?;
        node.set_nonblocking(true)?;
        let mut launch = match &self.bwrap {
            Some(bwrap) => {
                let mut bwrap = Command::new(bwrap);
                bwrap.args(view::namespaces(&self.program, &self.read, start.places)?);
                bwrap
            }
            None => Command::new(&self.program),
        };
        launch.arg(CONFINE).env_clear();
        launch.stdin(OwnedFd::from(launcher)).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = launch.spawn()?;
        // The command holds the launcher's end of the socket, which would otherwise stay open.
        drop(launch);
        let outputs = Outputs::of(&mut child, &start.stdout, &start.stderr);

        // The cgroup can only be removed after its processes have exited.
        let mut group = None;
        let ended = self.converse(UnixStream::from_std(node)?, child.id(), &start, control, &mut group).await;
        child.wait().await?;
        drop(group);
        outputs.heard().await;
        match ended? {
            Some((ended, missing)) => Ok((judged(ended, start.places, start.resources.disk_mb).await?, missing)),
            None => Err(io::Error::other(start.stderr.last_lines()).into()),
        }
    }

    /// Sends the launch request and waits for the program to exit. All its processes are killed on return. Returns
    /// `None` if the launcher exited early; the reason is then in the stderr log.
    async fn converse(
        &self,
        launcher: UnixStream,
        started: Option<u32>,
        start: &Start<'_>,
        control: &Control,
        group: &mut Option<Group>,
    ) -> Result<Option<(Ended, Vec<String>)>, SandboxError> {
        let mut launcher = BufReader::new(launcher);
        let Some(Said::Ready) = hear(&mut launcher).await? else { return Ok(None) };
        let Some(first) = self.first(started) else { return Ok(None) };
        // Without namespaces, killing the launcher would orphan the others. It kills them when its socket closes.
        let _end = self.bwrap.as_ref().map(|_| End::of(first)).transpose()?;
        let processes = u64::from(start.resources.processes) + SPARE_PROCESSES;
        let unbounded = match group::is_needed().then(|| Group::around(first, processes)).transpose() {
            Ok(made) => {
                *group = made;
                None
            }
            Err(error) => Some(error),
        };
        let orders = match &self.bwrap {
            Some(_) => view::orders_inside(start),
            None => view::orders_here(start, &self.read)?,
        };
        let mut line = serde_json::to_vec(&orders).map_err(io::Error::from)?;
        line.push(b'\n');
        launcher.write_all(&line).await?;
        let mut missing = match hear(&mut launcher).await? {
            Some(Said::Started(missing)) => missing,
            Some(Said::Failed(why)) => return Err(SandboxError::Program(why)),
            _ => return Ok(None),
        };
        if let Some(error) = unbounded {
            missing.push(format!("{}: {error}", group::UNBOUNDED));
        }
        let watch = Watch::new(First::Launcher(first), start.resources, start.places.written());
        let ended = match watch.until(hear(&mut launcher), control).await {
            Ok(Ok(Some(Said::Code(code)))) => Ended::Code(code),
            Ok(Ok(Some(Said::TooManyProcesses))) => Ended::Limit(Limit::Processes(start.resources.processes)),
            Ok(Ok(Some(Said::Signal(signal)))) => Ended::by_signal(signal, &start.resources),
            // The launcher itself was killed.
            Ok(_) => Ended::Signal(Signal::KILL.as_raw()),
            Err(ended) => ended,
        };
        Ok(Some((ended, missing)))
    }

    /// Returns the launcher's host pid. With bubblewrap, it is the only child.
    fn first(&self, started: Option<u32>) -> Option<i32> {
        let started = started?.cast_signed();
        match &self.bwrap {
            Some(_) => Family::of(started, true, u64::MAX).pids.get(1).copied(),
            None => Some(started),
        }
    }
}

/// Kills a namespace's init, and thus the whole namespace, when dropped.
struct End(OwnedFd);

impl End {
    fn of(first: i32) -> io::Result<Self> {
        let first = Pid::from_raw(first).ok_or(io::ErrorKind::NotFound)?;
        Ok(Self(pidfd_open(first, PidfdFlags::empty())?))
    }
}

impl Drop for End {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = pidfd_send_signal(&self.0, Signal::KILL);
    }
}

/// Reads the next event. Returns `None` if the launcher has exited.
async fn hear(launcher: &mut BufReader<UnixStream>) -> io::Result<Option<Said>> {
    let mut line = String::new();
    match launcher.read_line(&mut line).await? {
        0 => Ok(None),
        _ => Ok(Some(serde_json::from_str(&line)?)),
    }
}
