//! Runs a sandbox inside a Slurm job on this machine, so that Slurm counts and confines its resources.
//!
//! The job is this binary ([`job_process`]). It connects to the node's socket when Slurm starts it, and then starts the
//! sandbox with the node's pipes. So limits, logs and pausing work as without Slurm, also while slurmctld is down.

pub(super) mod job_process;

use super::{ProgramExit, SandboxError, launcher_protocol::CONFINE, stream_passing::send_streams};
use job_process::{JobCommand, JobEvent, SOCKET, SUBCOMMAND};
use microtome_proto::pipeline::Manifest;
use std::{
    env, fs, io,
    os::fd::{AsRawFd as _, OwnedFd},
    path::Path,
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines},
    net::{UnixListener, UnixStream},
    process::Command,
    sync::Mutex,
};

const QUEUE_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Added to a job's time, so that the node ends a program first and can say why.
const SPARE_MINUTES: u64 = 2;
const SIGTERM: i32 = 15;
/// The exit code of a shell whose command got SIGTERM.
const SIGTERM_EXIT_CODE: i32 = 128 + SIGTERM;

/// A job to submit.
#[derive(Debug)]
pub struct SlurmRequest<'a> {
    /// The job's name.
    pub name: String,
    /// The operator's options for `sbatch`, which must keep the job on this machine.
    pub options: &'a [String],
    /// This binary.
    pub launcher: &'a Path,
    /// A private folder for the job's script and socket.
    pub folder: &'a Path,
    /// The program's needs.
    pub manifest: &'a Manifest,
}

/// A running job. It is cancelled when dropped.
#[derive(Debug)]
pub struct SlurmJob {
    submitted: SubmittedJob,
    gpus: Vec<usize>,
    events: Mutex<Lines<BufReader<UnixStream>>>,
}

#[derive(Debug)]
struct SubmittedJob {
    id: String,
    has_finished: AtomicBool,
}

impl Drop for SubmittedJob {
    fn drop(&mut self) {
        if !*self.has_finished.get_mut() {
            let mut cancel = slurm_command("scancel");
            cancel.arg(&self.id).kill_on_drop(false).stdout(Stdio::null()).stderr(Stdio::null());
            // If slurmctld is down, the job ends by itself when it finds its socket closed.
            std::thread::spawn(move || cancel.as_std_mut().status());
        }
    }
}

impl SlurmJob {
    /// Submits a job and waits until it runs. `on_wait` gets Slurm's reason for the wait.
    ///
    /// # Errors
    /// Fails if Slurm refuses the job, or ends it before it runs.
    pub async fn start(request: &SlurmRequest<'_>, on_wait: impl Fn(&str)) -> Result<Self, SandboxError> {
        // Socket paths are limited to 108 bytes.
        let folder = fs::File::open(request.folder)?;
        let listener = UnixListener::bind(format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd()))?;
        let submitted = submit(request).await?;
        let connection = tokio::select! {
            connection = listener.accept() => connection?.0,
            () = wait_while_queued(&submitted.id, on_wait) => {
                let output = fs::read_to_string(request.folder.join("slurm.log")).unwrap_or_default();
                return Err(SandboxError::Program(format!("its Slurm job {} has ended early. {output}", submitted.id).trim_end().to_owned()));
            }
        };
        if connection.peer_cred()?.uid() != rustix::process::getuid().as_raw() {
            return Err(io::Error::other("another user has connected in place of the Slurm job").into());
        }
        let mut job = Self { submitted, gpus: Vec::new(), events: Mutex::new(BufReader::new(connection).lines()) };
        let Some(JobEvent::Running { gpus }) = job.next_event().await else { return Err(job.lost().into()) };
        job.gpus = gpus;
        Ok(job)
    }

    /// Slurm's indices of the job's GPUs.
    pub fn gpus(&self) -> &[usize] {
        &self.gpus
    }

    /// Returns the job's id if Slurm has caused the program's exit, for example after `scancel`.
    pub fn interrupted_id(&self, exit: ProgramExit) -> Option<&str> {
        let is_interrupted = match exit {
            // Slurm signals the processes one by one, so the program may exit before the job does.
            ProgramExit::Signal(SIGTERM) | ProgramExit::Code(SIGTERM_EXIT_CODE) => true,
            ProgramExit::Signal(_) => !self.submitted.has_finished.load(Ordering::Relaxed),
            _ => false,
        };
        is_interrupted.then_some(&self.submitted.id)
    }

    /// Starts a command in the job with these standard streams, and returns its pid.
    pub(super) async fn spawn(&self, command: &std::process::Command, streams: [OwnedFd; 3]) -> io::Result<u32> {
        {
            let mut events = self.events.lock().await;
            let connection = events.get_mut().get_mut();
            send_streams(connection, &streams).await?;
            connection.write_all(format!("{}\n", serde_json::to_string(&JobCommand::of(command)?)?).as_bytes()).await?;
        }
        match self.next_event().await {
            Some(JobEvent::Spawned { pid }) => Ok(pid),
            _ => Err(self.lost()),
        }
    }

    /// Waits for the command to exit. `None` if it or the job was killed.
    pub(super) async fn exit_code(&self) -> Option<i32> {
        let JobEvent::Exited { code } = self.next_event().await? else { return None };
        // Slurm signals all processes of a job, and the command may die first.
        self.submitted.has_finished.store(code.is_some(), Ordering::Relaxed);
        code
    }

    async fn next_event(&self) -> Option<JobEvent> {
        serde_json::from_str(&self.events.lock().await.next_line().await.ok()??).ok()
    }

    fn lost(&self) -> io::Error {
        io::Error::other(format!("the Slurm job {} has closed its connection", self.submitted.id))
    }
}

async fn submit(request: &SlurmRequest<'_>) -> Result<SubmittedJob, SandboxError> {
    let SlurmRequest { name, options, launcher, folder, manifest } = request;
    let (folder, resources) = (std::path::absolute(folder)?, manifest.resources);
    fs::write(folder.join("job.sh"), format!("#!/bin/sh\nexec \"$1\" {CONFINE} {SUBCOMMAND}\n"))?;
    let mut sbatch = slurm_command("sbatch");
    sbatch
        .args(["--parsable", "--no-requeue", "--nodes=1", "--output=slurm.log", "--job-name", name])
        .current_dir(&folder);
    sbatch.arg(format!("--cpus-per-task={}", manifest.cpus.max(1))).arg(format!("--mem={}M", resources.memory_mb));
    sbatch.arg(format!("--time={}", resources.time_s.div_ceil(60) + SPARE_MINUTES));
    sbatch.args((manifest.gpus > 0).then(|| format!("--gres=gpu:{}", manifest.gpus)));
    let output = sbatch.args(*options).arg("job.sh").arg(launcher).output().await;
    let output = output.map_err(|error| SandboxError::Unsupported(format!("sbatch cannot be started: {error}")))?;
    let [id, message] = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).trim().to_owned());
    match id.split(';').next().filter(|_| output.status.success()) {
        Some(id) => Ok(SubmittedJob { id: id.to_owned(), has_finished: false.into() }),
        // Another node, or a later attempt, may reach its controller.
        None if ["Unable to contact", "timed out", "Zero Bytes"].iter().any(|words| message.contains(words)) => {
            Err(SandboxError::Unsupported(message))
        }
        None => Err(SandboxError::Program(message)),
    }
}

/// Returns when the job has left Slurm's queue. An unreachable controller is waited for.
async fn wait_while_queued(id: &str, on_wait: impl Fn(&str)) {
    loop {
        tokio::time::sleep(QUEUE_POLL_INTERVAL).await;
        let Ok(output) = slurm_command("squeue").args(["--noheader", "--format=%r", "--jobs", id]).output().await
        else {
            continue;
        };
        let [reason, error] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
        let reason = if output.status.success() {
            reason.trim()
        } else if error.contains("Invalid job id") {
            ""
        } else {
            "slurmctld does not respond"
        };
        if reason.is_empty() {
            return;
        }
        on_wait(&format!("waiting as Slurm job {id}: {reason}"));
    }
}

/// Returns a command with only the variables that Slurm and podman need. Slurm stores a job's environment.
fn slurm_command(program: &str) -> Command {
    let mut command = Command::new(program);
    let kept = ["PATH", "HOME", "XDG_RUNTIME_DIR", "SLURM_CONF", "SLURM_CONF_SERVER"];
    command.env_clear().envs(kept.into_iter().filter_map(|name| Some((name, env::var_os(name)?))));
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}
