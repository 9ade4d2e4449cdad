//! Output of run programs. Logs stay on the node for a limited time and can be followed while they grow. The cluster
//! state has only their last lines.

use crate::spawn_helpers::blocking;
use bytes::Bytes;
use futures_util::{Stream, stream};
use microtome_pipeline::Log;
use microtome_proto::{Generation, RunId, run::LogStream};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

/// How long logs are kept after their runs have ended.
const RETENTION: Duration = Duration::from_secs(14 * 86_400);
/// Maximum number of attempts with logs, which limits them to a few gigabytes.
const ATTEMPTS_MAX: usize = 1_000;
/// Read buffer size.
const PIECE_LEN: usize = 64 << 10;

/// The log folder, and the logs that are still being written.
pub(super) struct RunLogs {
    folder: PathBuf,
    growing: Mutex<HashMap<(RunId, Generation), (Log, Log)>>,
}

impl RunLogs {
    pub(super) fn new(folder: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        Ok(Self { folder, growing: Mutex::default() })
    }

    pub(super) fn folder_of(&self, run: &RunId, attempt: Generation) -> PathBuf {
        self.folder.join(format!("{run}-{attempt}"))
    }

    /// Registers the logs of a starting program.
    pub(super) fn start(&self, run: &RunId, attempt: Generation, logs: (Log, Log)) {
        self.growing.lock().insert((run.clone(), attempt), logs);
    }

    /// Marks an attempt's logs as complete.
    pub(super) fn end(&self, run: &RunId, attempt: Generation) {
        self.growing.lock().remove(&(run.clone(), attempt));
    }

    /// Streams a log from `offset`. With `follow`, continues until the program ends. Returns `None` if the attempt has
    /// no log.
    pub(super) async fn read(
        &self,
        run: &RunId,
        attempt: Generation,
        which: LogStream,
        offset: u64,
        follow: bool,
    ) -> Option<impl Stream<Item = io::Result<Bytes>> + use<>> {
        let growing = self.growing.lock().get(&(run.clone(), attempt)).map(|(stdout, stderr)| match which {
            LogStream::Stdout => stdout.clone(),
            LogStream::Stderr => stderr.clone(),
        });
        let source = match growing {
            Some(log) => LogSource::Growing { log, follow },
            None => {
                let path = self.folder_of(run, attempt).join(which.to_string());
                let open = move || {
                    let mut file = File::open(path)?;
                    file.seek(SeekFrom::Start(offset))?;
                    Ok(file)
                };
                LogSource::Finished(blocking(open).await.ok()?)
            }
        };
        Some(stream::try_unfold((source, offset), |(source, position)| source.next(position)))
    }

    /// Removes logs that exceed the age or count limit. Blocks.
    pub(super) fn clean_up(&self) -> io::Result<()> {
        let mut all = Vec::new();
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            all.push((entry.metadata()?.modified()?, entry.path()));
        }
        all.sort_unstable_by(|one, other| other.cmp(one));
        let is_old = |at: &SystemTime| at.elapsed().is_ok_and(|age| age >= RETENTION);
        let growing: Vec<_> = self.growing.lock().keys().map(|(run, attempt)| self.folder_of(run, *attempt)).collect();
        for (nth, (at, path)) in all.into_iter().enumerate() {
            if (nth >= ATTEMPTS_MAX || is_old(&at)) && !growing.contains(&path) {
                fs::remove_dir_all(Path::new(&path))?;
            }
        }
        Ok(())
    }
}

enum LogSource {
    Growing { log: Log, follow: bool },
    Finished(File),
}

type NextChunk = Option<(Bytes, (LogSource, u64))>;

impl LogSource {
    async fn next(self, position: u64) -> io::Result<NextChunk> {
        match self {
            Self::Growing { log, follow } => loop {
                let reading = log.clone();
                let piece = blocking(move || reading.read_from(position)).await?;
                if !piece.bytes.is_empty() {
                    return Ok(Some((Bytes::from(piece.bytes), (Self::Growing { log, follow }, piece.next))));
                }
                if !follow || !log.wait_for_more(position).await {
                    return Ok(None);
                }
            },
            Self::Finished(mut file) => {
                let (piece, file) = blocking(move || {
                    let mut piece = vec![0; PIECE_LEN];
                    let len = file.read(&mut piece)?;
                    piece.truncate(len);
                    Ok((piece, file))
                })
                .await?;
                let next = position + piece.len() as u64;
                Ok((!piece.is_empty()).then(|| (Bytes::from(piece), (Self::Finished(file), next))))
            }
        }
    }
}
