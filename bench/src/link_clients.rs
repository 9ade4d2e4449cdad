//! The load that mounts and Zarr readers put on a share link: long ranges that are dropped, and missing keys.

use anyhow::{Context as _, ensure};
use microtome_client::Client;
use microtome_proto::{
    MaterialId,
    redaction::Redaction,
    share::{CreateShare, ShareTarget},
};
use std::{net::SocketAddr, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    task::JoinSet,
    time::{Instant, interval_at},
};

pub(crate) const RANGE_CLIENTS: u32 = 1000;
/// Each client reads the start of a range, hangs for this long, drops it and opens another.
const HANG: Duration = Duration::from_secs(10);
pub(crate) const MISSING_KEYS_PER_S: u32 = 1000;
const MISSING_KEY_CLIENTS: u32 = 10;

#[derive(Clone)]
pub(crate) struct Link {
    address: SocketAddr,
    /// The path of the slide's file.
    path: String,
    size: u64,
}

impl Link {
    pub(crate) async fn create(cluster: &Client, address: SocketAddr, id: &MaterialId) -> anyhow::Result<Self> {
        let target = ShareTarget::Material(id.clone());
        let request = CreateShare {
            target,
            expires_in_s: 86_400,
            label: None,
            hide: Some(Redaction::Nothing),
            s3: None,
            attributes: false,
            annotations: false,
            pictures: Vec::new(),
        };
        let (created, material) = (cluster.create_share(&request).await?, cluster.material(id).await?);
        let path = created.path.context("no link")?.0 + &microtome_proto::text::percent_encoded(&material.name);
        Ok(Self { address, path: path.replace("%2E", "."), size: material.size })
    }

    /// Returns when all clients are active. They run until the set is dropped, unless they fail.
    pub(crate) async fn start_clients(&self) -> JoinSet<anyhow::Result<()>> {
        let mut clients = JoinSet::new();
        for number in 0..RANGE_CLIENTS {
            clients.spawn(self.clone().drop_ranges(Instant::now() + HANG * number / RANGE_CLIENTS));
        }
        for _ in 0..MISSING_KEY_CLIENTS {
            clients.spawn(self.clone().ask_for_missing_keys());
        }
        tokio::time::sleep(HANG).await;
        clients
    }

    async fn drop_ranges(self, start: Instant) -> anyhow::Result<()> {
        let mut ticks = interval_at(start, HANG);
        ticks.tick().await;
        loop {
            let range = format!("range: bytes={}-\r\n", rand::random_range(0..self.size));
            let mut stream = TcpStream::connect(self.address).await?;
            // A node that is out of memory for downloads lets further ones wait.
            tokio::select! {
                sent = request(&mut stream, &self.path, &range, "206") => sent?,
                _ = ticks.tick() => continue,
            }
            ticks.tick().await;
        }
    }

    async fn ask_for_missing_keys(self) -> anyhow::Result<()> {
        let mut ticks = interval_at(Instant::now(), Duration::from_secs(1) * MISSING_KEY_CLIENTS / MISSING_KEYS_PER_S);
        let mut stream = TcpStream::connect(self.address).await?;
        loop {
            ticks.tick().await;
            let path =
                format!("{}.zarr/labels/{}/.zattrs", self.path.replace("/files/", "/zarr/"), rand::random::<u32>());
            request(&mut stream, &path, "", "404").await?;
        }
    }
}

/// Reads only the start of the response, which is all of an error.
async fn request(stream: &mut TcpStream, path: &str, headers: &str, status: &str) -> anyhow::Result<()> {
    stream.write_all(format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n").as_bytes()).await?;
    let mut response = vec![0; 16 << 10];
    let len = stream.read(&mut response).await?;
    let response = String::from_utf8_lossy(&response[..len]);
    ensure!(response.starts_with(&format!("HTTP/1.1 {status}")), "expected {status}, got {response:.300}");
    Ok(())
}
