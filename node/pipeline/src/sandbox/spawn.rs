//! Starts the process that creates a sandbox, as a child of the node or inside a Slurm job.

use super::{log_capture::OutputCapture, slurm::SlurmJob};
use crate::Log;
use std::{io, os::fd::OwnedFd};
use tokio::process::{Child, Command};

pub(super) enum SandboxProcess<'a> {
    Child(Box<Child>),
    InJob(&'a SlurmJob, u32),
}

impl<'a> SandboxProcess<'a> {
    /// Starts `command`, with `start` unless there is a job, and copies its output into the logs.
    pub(super) async fn spawn(
        mut command: Command,
        stdin: OwnedFd,
        logs: [&Log; 2],
        job: Option<&'a SlurmJob>,
        start: impl FnOnce(&mut Command) -> io::Result<Child>,
    ) -> io::Result<(Self, OutputCapture)> {
        let (outputs, [stdout, stderr]) = OutputCapture::new(logs)?;
        let process = match job {
            Some(job) => Self::InJob(job, job.spawn(command.as_std(), [stdin, stdout, stderr]).await?),
            None => Self::Child(Box::new(start(command.stdin(stdin).stdout(stdout).stderr(stderr))?)),
        };
        Ok((process, outputs))
    }

    pub(super) fn id(&self) -> Option<u32> {
        match self {
            Self::Child(child) => child.id(),
            Self::InJob(_, pid) => Some(*pid),
        }
    }

    /// Waits for the exit code. `None` if the process was killed.
    pub(super) async fn wait(&mut self) -> io::Result<Option<i32>> {
        match self {
            Self::Child(child) => Ok(child.wait().await?.code()),
            Self::InJob(job, _) => Ok(job.exit_code().await),
        }
    }

    /// Kills a child. A process in a job is killed when the job is dropped.
    pub(super) async fn kill(&mut self) -> io::Result<()> {
        match self {
            Self::Child(child) => child.kill().await,
            Self::InJob(..) => Ok(()),
        }
    }
}
