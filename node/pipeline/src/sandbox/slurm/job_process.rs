//! The process of a Slurm job. It starts one command for the node, and ends with the command or the node's connection.

use crate::sandbox::stream_passing::receive_streams;
use serde::{Deserialize, Serialize};
use std::{
    env,
    ffi::OsString,
    io::{self, BufRead as _, BufReader, Write as _},
    os::unix::net::UnixStream,
    path::PathBuf,
    process::{self, Command},
    thread,
};

/// Subcommand of the hidden command.
pub(in crate::sandbox) const SUBCOMMAND: &str = "slurm-job";
/// The node's socket, in the job's working folder.
pub(super) const SOCKET: &str = "slurm.sock";

/// Sent by the node as a JSON line, after the three standard streams.
#[derive(Serialize, Deserialize)]
pub(super) struct JobCommand {
    program: OsString,
    arguments: Vec<OsString>,
    variables: Vec<(OsString, OsString)>,
    /// The node's working folder, for relative paths.
    folder: PathBuf,
}

impl JobCommand {
    pub(super) fn of(command: &Command) -> io::Result<Self> {
        Ok(Self {
            program: command.get_program().to_owned(),
            arguments: command.get_args().map(ToOwned::to_owned).collect(),
            variables: command
                .get_envs()
                .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())))
                .collect(),
            folder: env::current_dir()?,
        })
    }
}

/// Sent by the job as JSON lines, in this order.
#[derive(Serialize, Deserialize)]
pub(super) enum JobEvent {
    Running { gpus: Vec<usize> },
    Spawned { pid: u32 },
    Exited { code: Option<i32> },
}

pub(in crate::sandbox) fn run() -> io::Result<()> {
    let node = UnixStream::connect(SOCKET)?;
    let send = |event: JobEvent| writeln!(&node, "{}", serde_json::to_string(&event)?);
    let gpus = env::var("SLURM_JOB_GPUS").unwrap_or_default();
    send(JobEvent::Running { gpus: gpus.split(',').filter_map(|index| index.parse().ok()).collect() })?;
    let [stdin, stdout, stderr] =
        receive_streams(&node)?.ok_or_else(|| io::Error::other("the node has withdrawn the run"))?;
    let (mut reader, mut line) = (BufReader::new(node.try_clone()?), String::new());
    reader.read_line(&mut line)?;
    let JobCommand { program, arguments, variables, folder } = serde_json::from_str(&line)?;
    let mut command = Command::new(program);
    let mut child = command
        .args(arguments)
        .envs(variables)
        .current_dir(folder)
        .stdin(stdin)
        .stdout(stdout)
        .stderr(stderr)
        .spawn()?;
    // The node waits for the end of the streams, which the command holds open.
    drop(command);
    send(JobEvent::Spawned { pid: child.id() })?;
    thread::spawn(move || {
        // The node sends nothing more. When it is gone, Slurm ends the remaining processes with the job.
        let _ = io::copy(&mut reader, &mut io::sink());
        process::exit(0);
    });
    send(JobEvent::Exited { code: child.wait()?.code() })
}
