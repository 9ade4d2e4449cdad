//! `/v1/cluster/backup`: streams the cluster state as one file, and learns whether that can be read.

use crate::{
    backup::{self, BackupHeader},
    core::data::{
        commands::{alerts::AlertCommand, command::Command},
        records::cluster::Meta,
        state::reader::TableReader as _,
    },
    http::{App, Shared, access::RequestActor},
};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, Problem,
    backup::{BACKUP_CAUSE_LEN_MAX, BackupCheck},
};
use std::{
    io::{self, BufWriter, Write},
    sync::Arc,
};
use tokio::{sync::mpsc, task::spawn_blocking};

const CHUNK_LEN: usize = 256 << 10;
/// Number of chunks buffered for a slow client. The coordinator is not blocked in the meantime.
const CHUNKS_MAX: usize = 4;

pub(crate) async fn show(
    State(app): Shared,
    RequestActor(by): RequestActor,
    request: Parts,
) -> Result<Response, Problem> {
    app.group.linearize().await?;
    let header = app.backup_header()?;
    let name = format!("attachment; filename=\"{}.backup\"", header.cluster);
    let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
    let state = Arc::clone(app.group.state());
    let mut to = BufWriter::with_capacity(CHUNK_LEN, ChunkWriter(sender.clone()));
    let writing = spawn_blocking(move || backup::write(&state, header, &mut to).map(drop));
    tokio::spawn(async move {
        match writing.await.unwrap_or_else(|error| Err(io::Error::other(error))) {
            Ok(()) if request.method == Method::HEAD => {}
            // If this fails, the alert about an old backup comes too early, which is harmless.
            Ok(()) => drop(app.group.propose_by(by, Command::Alert(AlertCommand::RecordBackup)).await),
            Err(error) => {
                tracing::warn!(%error, "a backup could not be completed");
                // Abort the response so that the client does not mistake it for a complete backup.
                let _ = sender.send(Err(error)).await;
            }
        }
    });
    let chunks = futures_util::stream::unfold(receiver, |mut receiver| async {
        receiver.recv().await.map(|chunk| (chunk, receiver))
    });
    let headers: [(HeaderName, HeaderValue); 2] = [
        (header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream")),
        (header::CONTENT_DISPOSITION, HeaderValue::try_from(name).map_err(|_| not_initialised())?),
    ];
    Ok((headers, Body::from_stream(chunks)).into_response())
}

pub(crate) async fn record_check(
    State(app): Shared,
    Json(mut check): Json<BackupCheck>,
) -> Result<StatusCode, Problem> {
    if let BackupCheck::Unreadable { cause } = &mut check {
        *cause = cause.replace(char::is_control, " ").chars().take(BACKUP_CAUSE_LEN_MAX).collect();
    }
    app.group.propose(Command::RecordBackupCheck { check }).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    fn backup_header(&self) -> Result<BackupHeader, Problem> {
        let meta = self.read_state(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
        let protocol = meta.protocol();
        let cluster = meta.cluster.ok_or_else(not_initialised)?;
        let saved = self.config.configuration.get().as_ref().clone();
        Ok(BackupHeader::new(cluster, meta.name, self.group.id(), protocol, saved.text, saved.left_out))
    }
}

fn not_initialised() -> Problem {
    Problem::new(Code::NotReady, "the cluster is being initialised")
}

/// Sends each write as one chunk.
struct ChunkWriter(mpsc::Sender<io::Result<Bytes>>);

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(bytes)));
        sent.map(|()| bytes.len()).map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, "the client disconnected"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
