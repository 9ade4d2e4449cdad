//! A TCP proxy that records the traffic between servers.

use std::{
    io,
    sync::{Arc, Mutex},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

/// Bytes sent in one direction of a connection.
type Capture = Arc<Mutex<Vec<u8>>>;

pub struct Recorder {
    /// `HOST:PORT` that the proxy listens on.
    pub address: String,
    /// Client and server bytes of each connection.
    connections: Arc<Mutex<Vec<(Capture, Capture)>>>,
    task: tokio::task::JoinHandle<()>,
}

impl Recorder {
    /// Starts a proxy to `server` (`HOST:PORT`).
    pub async fn start(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let connections: Arc<Mutex<Vec<(Capture, Capture)>>> = Arc::default();
        let (all, server) = (Arc::clone(&connections), server.to_owned());
        let task = tokio::spawn(async move {
            loop {
                let (caller, _) = listener.accept().await.unwrap();
                let (all, server) = (Arc::clone(&all), server.clone());
                tokio::spawn(async move {
                    let Ok(upstream) = TcpStream::connect(server).await else { return };
                    let capture = (Capture::default(), Capture::default());
                    all.lock().unwrap().push(capture.clone());
                    let (from_caller, to_caller) = caller.into_split();
                    let (from_upstream, to_upstream) = upstream.into_split();
                    let sent = forward(from_caller, to_upstream, capture.0);
                    let _ = tokio::join!(sent, forward(from_upstream, to_caller, capture.1));
                });
            }
        });
        Self { address, connections, task }
    }

    /// Returns the first bytes that the client sent on each connection.
    pub fn prefixes(&self) -> Vec<Vec<u8>> {
        let all = self.connections.lock().unwrap();
        let prefix = all.iter().map(|(sent, _)| sent.lock().unwrap().iter().take(3).copied().collect::<Vec<u8>>());
        prefix.filter(|prefix| !prefix.is_empty()).collect()
    }

    /// Whether any stream contains these bytes.
    pub fn contains(&self, needle: &[u8]) -> bool {
        let all = self.connections.lock().unwrap();
        let mut capture = all.iter().flat_map(|(sent, received)| [sent, received]);
        capture.any(|capture| capture.lock().unwrap().windows(needle.len()).any(|part| part == needle))
    }
}

async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    capture: Capture,
) -> io::Result<()> {
    let mut bytes = vec![0; 64 << 10];
    loop {
        let len = from.read(&mut bytes).await?;
        if len == 0 {
            return to.shutdown().await;
        }
        capture.lock().unwrap().extend_from_slice(&bytes[..len]);
        to.write_all(&bytes[..len]).await?;
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.task.abort();
    }
}
