//! Starts launchers through a [fork server](crate::sandbox::confine::fork_server).

use super::bubblewrap;
use crate::sandbox::stream_passing::send_streams;
use std::{
    fs, io,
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
}

impl ForkServerClient {
    pub(super) fn new(bwrap: &Path, launcher: &Path) -> Self {
        let launcher = fs::canonicalize(launcher).unwrap_or_else(|_| launcher.to_owned());
        Self { bwrap: bwrap.to_owned(), launcher, socket: Mutex::default() }
    }

    /// Starts a launcher with these standard streams. If the server cannot fork, it closes them.
    pub(super) async fn fork(&self, streams: [OwnedFd; 3]) -> io::Result<()> {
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
