//! Uploads in parts. The final response acknowledges the file before it is concatenated.

use crate::{
    chaos::load::{History, LEN_MAX, REQUEST_TIMEOUT, UploadedFile},
    support::harness::{Cluster, token},
};
use microtome_client::Client;
use microtome_proto::{Code, MaterialId};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use reqwest::{RequestBuilder, Response};
use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

const PARTS_MAX: usize = 4;
const PAUSE: Duration = Duration::from_millis(100);

pub struct PartUploader {
    http: reqwest::Client,
    coordinators: Vec<String>,
    token: String,
    history: Arc<History>,
}

impl PartUploader {
    pub fn new(cluster: &Cluster, secret: &str, history: Arc<History>) -> Self {
        Self {
            http: reqwest::Client::builder().no_proxy().tls_certs_only([]).timeout(REQUEST_TIMEOUT).build().unwrap(),
            coordinators: cluster.coordinators.iter().map(|server| server.url.clone()).collect(),
            token: token(secret),
            history,
        }
    }

    pub async fn run(self, seed: u64) {
        let mut rng = StdRng::seed_from_u64(seed);
        for nth in 0.. {
            let len = (rng.random_range(1..LEN_MAX) >> rng.random_range(0..8_u32)).max(1);
            let file = UploadedFile { seed: seed * 100_000 + nth, len, deleting: false, deleted: false };
            let parts = rng.random_range(1..=PARTS_MAX);
            match self.send(&file, parts).await {
                Some(id) => drop(self.history.files.lock().unwrap().insert(id, file)),
                None => drop(self.history.failed_uploads.fetch_add(1, Ordering::Relaxed)),
            }
            tokio::time::sleep(Duration::from_millis(rng.random_range(0..300))).await;
        }
    }

    /// Returns the material id once the upload is acknowledged.
    async fn send(&self, file: &UploadedFile, parts: usize) -> Option<MaterialId> {
        let bytes = file.bytes();
        let mut addresses = Vec::new();
        for piece in bytes.chunks(bytes.len().div_ceil(parts)) {
            let length = piece.len().to_string();
            let url = self.create(&[("Upload-Concat", "partial"), ("Upload-Length", &length)]).await?;
            self.history.parts.lock().unwrap().insert(id(&url));
            self.fill(&url, piece).await?;
            addresses.push(url);
        }
        let (concat, key) = (format!("final;{}", addresses.join(" ")), format!("chaos-{}", file.seed));
        // The idempotency key makes it safe to retry after a lost response.
        let headers =
            [("Upload-Concat", concat.as_str()), ("Upload-Metadata", "population Mg=="), ("Idempotency-Key", &key)];
        let whole = id(&self.create(&headers).await?);
        self.history.record_created(&whole);
        Some(whole)
    }

    /// Tries the coordinators in turn. Returns `None` on rejection or timeout.
    async fn create(&self, headers: &[(&str, &str)]) -> Option<String> {
        let started = Instant::now();
        for coordinator in self.coordinators.iter().cycle() {
            let creation = self.http.post(format!("{coordinator}/v1/uploads"));
            let creation = headers.iter().fold(creation, |creation, (name, value)| creation.header(*name, *value));
            match self.send_request(creation).await {
                Some(response) if response.status() == 201 => {
                    let url = response.headers()["location"].to_str().unwrap();
                    if response.headers().get("microtome-copies").is_some_and(|copies| copies == "2") {
                        self.history.require_two_copies(&id(url));
                    }
                    return Some(url.to_owned());
                }
                Some(response) if response.status().is_client_error() => return None,
                _ if started.elapsed() > REQUEST_TIMEOUT => return None,
                _ => tokio::time::sleep(PAUSE).await,
            }
        }
        None
    }

    /// Uploads a part, resuming from the server's offset.
    async fn fill(&self, url: &str, bytes: &[u8]) -> Option<()> {
        let (started, mut offset) = (Instant::now(), 0);
        while offset < bytes.len() && started.elapsed() < REQUEST_TIMEOUT {
            let patch = self.http.patch(url).header("Upload-Offset", offset);
            let patch = patch.header("Content-Type", "application/offset+octet-stream").body(bytes[offset..].to_vec());
            if self.send_request(patch).await.is_some_and(|response| response.status() == 204) {
                return Some(());
            }
            tokio::time::sleep(PAUSE).await;
            let reported = self.send_request(self.http.head(url)).await.filter(|response| response.status() == 200);
            let reported =
                reported.and_then(|response| response.headers().get("upload-offset")?.to_str().ok()?.parse().ok());
            offset = reported.unwrap_or(offset);
        }
        (offset == bytes.len()).then_some(())
    }

    async fn send_request(&self, request: RequestBuilder) -> Option<Response> {
        request.header("Tus-Resumable", "1.0.0").bearer_auth(&self.token).send().await.ok()
    }
}

fn id(url: &str) -> MaterialId {
    crate::support::harness::upload_id(url)
}

/// Deletes leftover parts. Parts claimed by a final upload are deleted when its concatenation ends.
pub async fn clean_up(client: &Client, history: &History, until: Instant) {
    let parts = history.parts.lock().unwrap().clone();
    for part in parts {
        loop {
            match client.delete_material(&part).await {
                Ok(()) => break,
                Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => break,
                Err(error) => assert!(Instant::now() < until, "{part} is neither concatenated nor deleted: {error}"),
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}
