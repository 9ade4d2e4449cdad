//! Resumable downloads with failover between replicas, verified against the material's hash.

use crate::{
    ByteStream, Client, ClientError, generated_requests, materials::with_range, partial_download::PartialDownload,
    transport::retry_pause,
};
use bytes::Bytes;
use microtome_proto::{
    Code, Problem,
    material::{Material, MaterialState, ReplicaState},
    source::{SourceFileState, UNVERIFIED_TAG_SUFFIX},
};
use rand::seq::SliceRandom as _;
use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt as _},
    sync::mpsc,
};

/// Time for a replica to start responding before the next one is tried.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(5);
const HASH_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of chunks queued for the disk.
const CHUNKS_AHEAD: usize = 32;

/// A file that was downloaded completely and synced to disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Downloaded {
    /// Its length in bytes.
    pub size: u64,
    /// Number of bytes reused from an interrupted download.
    pub resumed_from: u64,
}

impl Client {
    /// Writes a material, or a range of it, to `writer` and returns the number of bytes. Fails over between replicas.
    /// Without a range, the hash is verified after the last byte.
    ///
    /// # Errors
    /// `conflict` if the upload is incomplete, [`ClientError::Damaged`], or an error if no replica responds.
    pub async fn fetch(
        &self,
        material: &Material,
        range: Option<Range<u64>>,
        writer: &mut (impl AsyncWrite + Unpin + Send),
    ) -> Result<u64, ClientError> {
        let material = &self.hashed(material).await?;
        let whole = range.is_none();
        let range = range.map_or(0..material.size, |range| range.start..range.end.min(material.size));
        let mut reader = ReplicaReader::new(self, material, range.clone(), replicas(material), 0);
        let mut hasher = blake3::Hasher::new();
        let failed = |source| ClientError::Io { doing: "write the output".to_owned(), source };
        while let Some(chunk) = reader.next().await? {
            hasher.update(&chunk);
            writer.write_all(&chunk).await.map_err(failed)?;
        }
        writer.flush().await.map_err(failed)?;
        if whole {
            verify_hash(material, &hasher)?;
        }
        Ok(range.end.saturating_sub(range.start))
    }

    /// Downloads a material to the file `to`. Data is first written to a `.part` file next to it, from which a later
    /// call resumes. `progress` receives the number of bytes downloaded.
    ///
    /// # Errors
    /// `conflict` if the upload is incomplete, [`ClientError::Damaged`], [`ClientError::Io`], or an error if no replica
    /// responds.
    pub async fn download(
        &self,
        material: &Material,
        to: &Path,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<Downloaded, ClientError> {
        let material = &self.hashed(material).await?;
        let part_path = part_path(to, material);
        let size = material.size;
        let mut part = blocking(move || PartialDownload::open(part_path, size)).await?;
        let resumed_from = part.offset;
        let replicas = replicas(material);
        // The first round may mix sources. After it, each replica and the cluster get one round before the material is
        // reported as damaged.
        let rounds = replicas.len() + 2;
        let mut round = 0;
        loop {
            let mut reader = ReplicaReader::new(self, material, part.offset..size, replicas.clone(), round);
            part = fill(part, &mut reader, progress).await?;
            let Err(error) = verify_hash(material, &part.hasher) else { break };
            tracing::warn!(material = %material.id, "downloaded data does not match the material's hash");
            part = blocking(move || part.restart()).await?;
            round += 1;
            if round == rounds {
                return Err(error);
            }
        }
        let to = to.to_owned();
        blocking(move || part.publish(&to)).await?;
        Ok(Downloaded { size, resumed_from })
    }

    /// A source that no node reaches may be back in a moment. Waiting for a missing file is of no use.
    async fn require_file_in_source(&self, material: &Material) -> Result<(), ClientError> {
        if material.state == MaterialState::Unavailable
            && material.replicas.is_empty()
            && let Some(file) = self.material(&material.id).await?.source
            && file.state != SourceFileState::Present
        {
            let detail = format!("{} ({}) is offline: {}", material.name, material.id, file.state.why_offline());
            let problem = Problem::new(Code::Conflict, detail);
            let way_out = "Put the original file back into the source. The next scan finds it.".to_owned();
            return Err(ClientError::Problem(Problem { way_out, ..problem }));
        }
        Ok(())
    }

    /// Returns the material with its hash. For a file in a source, that may mean waiting.
    async fn hashed(&self, material: &Material) -> Result<Material, ClientError> {
        self.require_file_in_source(material).await?;
        let mut material = material.clone();
        while material.blake3.is_none() {
            if material.state == MaterialState::Receiving
                || material.state == MaterialState::Deleting
                || !material.replicas.is_empty()
            {
                let detail = format!("{} ({}) is still being uploaded", material.name, material.id);
                return Err(ClientError::Problem(Problem::new(Code::Conflict, detail)));
            }
            // A file that is read is hashed before the others. This also fails if it is offline.
            self.stream(with_range(generated_requests::get_file(&material.id), Some(0..1))).await?;
            tokio::time::sleep(HASH_POLL_INTERVAL).await;
            material = self.material(&material.id).await?;
        }
        Ok(material)
    }
}

fn verify_hash(material: &Material, hasher: &blake3::Hasher) -> Result<(), ClientError> {
    let found = hasher.finalize().to_hex().to_string();
    match &material.blake3 {
        Some(expected) if *expected != found => {
            Err(ClientError::Damaged { name: material.name.clone(), expected: expected.clone(), found })
        }
        _ => Ok(()),
    }
}

/// Returns the base URLs of the live replicas, shuffled to spread the load. Damaged replicas come last.
fn replicas(material: &Material) -> Vec<String> {
    let live_in = |state: ReplicaState| {
        let live = material.replicas.iter().filter(move |replica| replica.live && replica.state == state);
        live.map(|replica| replica.url.clone()).collect::<Vec<_>>()
    };
    let mut replicas = live_in(ReplicaState::Verified);
    replicas.shuffle(&mut rand::rng());
    replicas.extend(live_in(ReplicaState::Damaged));
    replicas
}

fn part_path(to: &Path, material: &Material) -> PathBuf {
    let mut name = to.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.part", material.id));
    to.with_file_name(name)
}

/// Writes the chunks on a blocking thread, so that disk latency does not stall the network.
async fn fill(
    mut part: PartialDownload,
    reader: &mut ReplicaReader<'_>,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> Result<PartialDownload, ClientError> {
    let (chunks, mut receiver) = mpsc::channel::<Bytes>(CHUNKS_AHEAD);
    let writing = tokio::task::spawn_blocking(move || {
        while let Some(chunk) = receiver.blocking_recv() {
            part.append(&chunk)?;
        }
        Ok(part)
    });
    let mut failure = None;
    progress(reader.range.start);
    loop {
        match reader.next().await {
            Ok(Some(chunk)) => {
                progress(reader.range.start);
                if chunks.send(chunk).await.is_err() {
                    break;
                }
            }
            Ok(None) => break,
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }
    drop(chunks);
    // Keep the received chunks in the `.part` file even after a failure.
    let part = writing.await.map_err(panicked)??;
    failure.map_or(Ok(part), Err)
}

/// Reads the remaining range of a download, rotating through the replicas on failure.
struct ReplicaReader<'a> {
    client: &'a Client,
    material: &'a Material,
    range: Range<u64>,
    /// Base URLs of the replicas. The client's own servers are tried after them.
    replicas: Vec<String>,
    /// Index of the current source, modulo the number of sources.
    source_index: usize,
    /// Failures since the last chunk.
    failures: usize,
    stream: Option<ByteStream>,
    last_progress: Instant,
    /// Rounds through all sources since the last chunk.
    failed_rounds: u32,
}

impl<'a> ReplicaReader<'a> {
    fn new(
        client: &'a Client,
        material: &'a Material,
        range: Range<u64>,
        replicas: Vec<String>,
        source_index: usize,
    ) -> Self {
        let last_progress = Instant::now();
        Self {
            client,
            material,
            range,
            replicas,
            source_index,
            failures: 0,
            stream: None,
            last_progress,
            failed_rounds: 0,
        }
    }

    /// Returns the next chunk, or `None` when the range is complete.
    async fn next(&mut self) -> Result<Option<Bytes>, ClientError> {
        let mut all_permanent = true;
        while !self.range.is_empty() {
            let failure = match self.step().await {
                Ok(Some(mut chunk)) => {
                    let missing = self.range.end - self.range.start;
                    chunk.truncate(usize::try_from(missing).unwrap_or(usize::MAX));
                    self.range.start += chunk.len() as u64;
                    self.last_progress = Instant::now();
                    self.failures = 0;
                    self.failed_rounds = 0;
                    return Ok(Some(chunk));
                }
                Ok(None) => ClientError::protocol("a replica", "fewer bytes than it announced"),
                Err(error) => error,
            };
            if failure.code() == Some(Code::Restoring) {
                // A restore may take hours. If it fails, the error code changes.
                self.last_progress = Instant::now();
            }
            self.stream = None;
            self.source_index += 1;
            self.failures += 1;
            all_permanent &= is_permanent(&failure);
            if self.failures.is_multiple_of(self.replicas.len() + 1) {
                if self.last_progress.elapsed() >= self.client.deadline || all_permanent {
                    return Err(failure);
                }
                all_permanent = true;
                tokio::time::sleep(retry_pause(self.failed_rounds)).await;
                self.failed_rounds += 1;
            }
        }
        Ok(None)
    }

    async fn step(&mut self) -> Result<Option<Bytes>, ClientError> {
        if self.stream.is_none() {
            self.stream = Some(self.open().await?);
        }
        match &mut self.stream {
            Some(stream) => stream.chunk().await,
            None => Ok(None),
        }
    }

    async fn open(&mut self) -> Result<ByteStream, ClientError> {
        let call = generated_requests::get_file(&self.material.id);
        let call = with_range(call, Some(self.range.clone())).once();
        let call = match self.replicas.get(self.source_index % (self.replicas.len() + 1)) {
            Some(base) => call.at(base),
            None => call,
        };
        let stream = self.client.with_deadline(REPLICA_TIMEOUT).stream(call).await?;
        let expected = self.material.blake3.as_deref();
        let tag = stream.etag().map(|tag| tag.trim_start_matches("W/").trim_matches('"'));
        if tag.is_some_and(|tag| !tag.ends_with(UNVERIFIED_TAG_SUFFIX)) && expected.is_some() && tag != expected {
            return Err(ClientError::protocol(stream.server(), "a different file under the same ID"));
        }
        if stream.offset() != Some(self.range.start) {
            return Err(ClientError::protocol(stream.server(), "a range other than the requested one"));
        }
        Ok(stream)
    }
}

/// Whether retrying is pointless.
fn is_permanent(error: &ClientError) -> bool {
    match error {
        ClientError::Problem(problem) => !problem.is_retryable(),
        ClientError::Unreachable { .. } => false,
        _ => true,
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ClientError> + Send + 'static,
) -> Result<T, ClientError> {
    tokio::task::spawn_blocking(work).await.map_err(panicked)?
}

fn panicked(error: tokio::task::JoinError) -> ClientError {
    ClientError::Io { doing: "write the file".to_owned(), source: io::Error::other(error) }
}
