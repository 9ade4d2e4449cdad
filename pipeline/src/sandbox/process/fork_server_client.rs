//! Starts launchers through a [fork server](crate::sandbox::confine::fork_server).

use super::bubblewrap;
use crate::sandbox::stream_passing::send_streams;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::{
    fs,
    io::{self, PipeReader},
    os::{fd::OwnedFd, unix::net},
    path::{Path, PathBuf},
    process::Stdio,
};
use tokio::{net::UnixStream, sync::Mutex};

/// The server is started on demand, and exits when this is dropped.
#[derive(Debug)]
pub(super) struct ForkServerClient {
    bwrap: PathBuf,
    launcher: PathBuf,
    socket: Mutex<Option<UnixStream>>,
    /// Waits for the next run.
    spare: parking_lot::Mutex<Option<ForkedLauncher>>,
}

/// The node's ends of a launcher's standard streams. If the server cannot fork, it closes the other ends.
#[derive(Debug)]
pub(super) struct ForkedLauncher {
    pub(super) socket: net::UnixStream,
    pub(super) outputs: [PipeReader; 2],
}

impl ForkedLauncher {
    /// A launcher sends nothing before its first request, so any event means that it has exited.
    fn is_waiting(&self) -> bool {
        poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&Timespec::default())) == Ok(0)
    }
}

impl ForkServerClient {
    pub(super) fn new(bwrap: &Path, launcher: &Path) -> Self {
        let launcher = fs::canonicalize(launcher).unwrap_or_else(|_| launcher.to_owned());
        Self { bwrap: bwrap.to_owned(), launcher, socket: Mutex::default(), spare: parking_lot::Mutex::default() }
    }

    /// Returns a launcher that no run has used.
    pub(super) async fn launcher(&self) -> io::Result<ForkedLauncher> {
        let spare = self.spare.lock().take();
        match spare.filter(ForkedLauncher::is_waiting) {
            Some(spare) => Ok(spare),
            None => self.fork().await,
        }
    }

    /// Starts the launcher for the next run. If that fails, the run tries again.
    pub(super) async fn prepare_spare(&self) {
        if self.spare.lock().is_none() {
            let spare = self.fork().await.ok();
            *self.spare.lock() = spare;
        }
    }

    async fn fork(&self) -> io::Result<ForkedLauncher> {
        let ((socket, stdin), stdout, stderr) = (net::UnixStream::pair()?, io::pipe()?, io::pipe()?);
        self.send([stdin.into(), stdout.1.into(), stderr.1.into()]).await?;
        Ok(ForkedLauncher { socket, outputs: [stdout.0, stderr.0] })
    }

    async fn send(&self, streams: [OwnedFd; 3]) -> io::Result<()> {
        let mut socket = self.socket.lock().await;
        if let Some(socket) = &*socket
            && send_streams(socket, &streams).await.is_ok()
        {
            return Ok(());
        }
        send_streams(socket.insert(self.start_server()?), &streams).await
    }

    fn start_server(&self) -> io::Result<UnixStream> {
        let (client, server) = net::UnixStream::pair()?;
        let mut command = bubblewrap::fork_server(&self.bwrap, &self.launcher);
        // The runtime reaps a dropped child.
        command.env_clear().stdin(OwnedFd::from(server)).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        client.set_nonblocking(true)?;
        UnixStream::from_std(client)
    }
}
