//! Lets a second `serve` change the settings of the one that runs, through a socket in the data folder.
//!
//! The running one talks to one caller at a time. So between its greeting and the request, `cluster.toml` is the caller's.

use anyhow::{Context as _, bail, ensure};
use std::{
    fs::{self, File},
    io,
    os::fd::AsRawFd as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{UnixListener, UnixStream},
    time::{sleep, timeout},
};

const SOCKET: &str = "serve.socket";
const PATIENCE: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Request {
    /// Only folders and backups have changed, so nobody is interrupted.
    Reload = 1,
    Restart,
    Stop,
}

/// The path of a socket has at most 107 bytes, so it leads through the open folder.
fn socket_in(folder: &File) -> PathBuf {
    format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd()).into()
}

/// Returns the first request that ends this server. The caller has the lock of the data folder.
pub(super) async fn answer(data: &Path, reload: impl Fn() -> anyhow::Result<()>) -> io::Result<Request> {
    let folder = File::open(data)?;
    let _ = fs::remove_file(data.join(SOCKET));
    let listener = UnixListener::bind(socket_in(&folder))?;
    loop {
        let (mut caller, _) = listener.accept().await?;
        let greeted = caller.write_u8(0).await;
        let (Ok(()), Ok(Ok(request))) = (greeted, timeout(PATIENCE, caller.read_u8()).await) else { continue };
        if request == Request::Restart as u8 {
            return Ok(Request::Restart);
        } else if request == Request::Stop as u8 {
            return Ok(Request::Stop);
        } else if let Err(error) = reload() {
            let _ = caller.write_all(format!("{error:#}").as_bytes()).await;
        }
    }
}

pub(super) struct RunningServer(UnixStream);

impl RunningServer {
    /// Waits for a server that is starting. `has_ended` says that none will come.
    pub(super) async fn reach(data: &Path, has_ended: impl Fn() -> bool) -> anyhow::Result<Self> {
        let folder = File::open(data)?;
        let began = Instant::now();
        loop {
            if let Ok(mut stream) = UnixStream::connect(socket_in(&folder)).await
                && let Ok(Ok(_)) = timeout(PATIENCE, stream.read_u8()).await
            {
                return Ok(Self(stream));
            }
            if began.elapsed() > PATIENCE || has_ended() {
                bail!("the 'microtome serve' that uses {} does not answer: see its messages", data.display());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    pub(super) async fn ask(mut self, request: Request) -> anyhow::Result<()> {
        self.0.write_u8(request as u8).await.context("the running server has gone")?;
        let mut error = String::new();
        self.0.read_to_string(&mut error).await?;
        ensure!(error.is_empty(), "the running server cannot use the new settings: {error}");
        Ok(())
    }
}
