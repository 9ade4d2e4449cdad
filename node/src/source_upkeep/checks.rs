//! Hashes the files of a source, judges their scans, and reads those again that have failed.
//!
//! It runs once for each task, so that a file that somebody uses waits for no other, and no hash waits for a verdict.

use super::{examiner::picture_of, watch::Watch};
use crate::{
    pixels::{PixelEngine, overview},
    sources::{place::reason, sample::sample},
    spawn_helpers::blocking,
    storage::blobs::Blob,
};
use microtome_outgoing_http::retry_delay;
use microtome_proto::{
    Problem,
    internal::sources::{CheckPosition, CheckedFile, FileTask, ListedItem, SourceCall, SourceMaterial, Upkeep},
};
use std::{
    collections::HashMap,
    io,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

/// Small files share a log entry.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Before a file that has failed is read again, unless a scan is asked for or finds it changed. It doubles each time.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3600);
/// A pass that has only skipped failed files rests this many times as long as it took.
const REST_FACTOR: u32 = 10;

struct Failure {
    at: Instant,
    earlier_failures: u32,
    alert: Option<String>,
}

enum CheckError {
    /// It becomes the file's state.
    Read(io::Error),
    /// The node itself cannot go on.
    Node(String),
}

struct Checker<'a> {
    watch: &'a Arc<Watch>,
    pixels: &'a PixelEngine,
    task: FileTask,
    failed: HashMap<ListedItem, Failure>,
    scan_request: u64,
}

pub(super) async fn run(watch: &Arc<Watch>, pixels: &PixelEngine, task: FileTask) {
    let mut checker = Checker { watch, pixels, task, failed: HashMap::new(), scan_request: 0 };
    let mut polls = watch.order.subscribe();
    while polls.changed().await.is_ok() {
        let began = Instant::now();
        let has_read = if watch.keeps() { Box::pin(checker.pass()).await.ok() } else { None };
        if has_read.is_none() {
            checker.failed.clear();
        }
        match checker.failed.values().find_map(|failure| failure.alert.clone()) {
            Some(alert) => watch.check_failures.lock().insert(task, alert),
            None => watch.check_failures.lock().remove(&task),
        };
        if has_read == Some(false) && !checker.failed.is_empty() {
            tokio::time::sleep(began.elapsed() * REST_FACTOR).await;
        }
    }
}

impl Checker<'_> {
    /// Returns whether it has read a file.
    async fn pass(&mut self) -> Result<bool, Problem> {
        let mut failed_before = std::mem::take(&mut self.failed);
        let request = self.watch.scan_request.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.scan_request, request) != request && self.task == FileTask::Retry {
            failed_before.clear();
        }
        let mut after = None;
        let mut has_read = false;
        loop {
            let page: Vec<(CheckPosition, SourceMaterial)> =
                self.watch.ask(Upkeep::Due { task: self.task, after: after.take() }).await?;
            if page.is_empty() {
                return Ok(has_read);
            }
            let began = Instant::now();
            let mut checked = Vec::new();
            for (position, file) in page {
                after = Some(position);
                let mut earlier_failures = 0;
                if let Some(failure) = failed_before.remove(&file.item) {
                    if failure.at.elapsed() < retry_delay(FIRST_PAUSE, PAUSE_MAX, failure.earlier_failures) {
                        self.failed.insert(file.item, failure);
                        continue;
                    }
                    earlier_failures = failure.earlier_failures + 1;
                }
                has_read = true;
                match self.check(file.clone()).await {
                    Ok(result) => checked.extend(result),
                    Err(error) => self.note_failure(file, error, earlier_failures),
                }
                if began.elapsed() > REPORT_INTERVAL {
                    break;
                }
            }
            if !checked.is_empty() {
                self.watch.ask::<()>(Upkeep::Checked(checked)).await?;
                self.watch.store.sources.expect_changes();
            }
        }
    }

    fn note_failure(&mut self, file: SourceMaterial, error: CheckError, earlier_failures: u32) {
        let mut alert = None;
        match error {
            CheckError::Read(error) => drop(self.watch.place.fail(&file.material, &error)),
            CheckError::Node(cause) => {
                let text = alert.insert(format!("{}: {}", file.material, reason(&cause)));
                self.watch.check_failures.lock().insert(self.task, text.clone());
            }
        }
        self.failed.insert(file.item, Failure { at: Instant::now(), earlier_failures, alert });
    }

    async fn check(&self, file: SourceMaterial) -> Result<Option<CheckedFile>, CheckError> {
        match (self.task, file.blake3.clone()) {
            (FileTask::Judge, Some(blake3)) => self.judge(file, blake3).await.map(Some),
            // An object fails as a whole, and reading all of it may cost money.
            (FileTask::Retry, _) if self.watch.place.is_bucket() => {
                let place = Arc::clone(&self.watch.place);
                blocking(move || sample(&place, &file.item)).await.map_err(CheckError::Read)?;
                let reported = self.watch.store.sources.ask::<()>(SourceCall::Read(file.material, None)).await;
                reported.map(|()| None).map_err(|problem| CheckError::Node(problem.detail))
            }
            _ => self.hash(file).await.map(Some),
        }
    }

    async fn open(&self, file: SourceMaterial) -> Result<Arc<Blob>, CheckError> {
        let sources = &self.watch.store.sources;
        sources.open_for_keeper(&self.watch.place, file).await.map_err(CheckError::Read)
    }

    /// Inspects a file the first time.
    async fn hash(&self, mut file: SourceMaterial) -> Result<CheckedFile, CheckError> {
        let watch = Arc::clone(self.watch);
        let item = file.item.clone();
        let reading = blocking(move || Ok((sample(&watch.place, &item)?, watch.hash(&item)?)));
        let (sample, hashes) = reading.await.map_err(CheckError::Read)?;
        let blake3 = hashes.blake3();
        let folder = self.watch.store.sources.hashes_of(&blake3).map_err(CheckError::Read)?;
        blocking(move || hashes.store(&folder)).await.map_err(|error| CheckError::Node(error.to_string()))?;
        let mut checked = CheckedFile { sample: Some(sample), ..unchanged(&file, blake3.clone()) };
        if file.blake3.replace(blake3).is_some() {
            return Ok(checked);
        }
        let place = Arc::clone(&self.watch.place);
        let item = file.item.clone();
        checked.picture = blocking(move || Ok(picture_of(&place, &item))).await.map_err(CheckError::Read)?;
        let blob = self.open(file).await?;
        let inspected = self.pixels.inspect(Arc::clone(&blob)).await;
        blob.close();
        checked.inspection = Some(inspected.map_err(|problem| CheckError::Node(problem.detail))?);
        Ok(checked)
    }

    async fn judge(&self, file: SourceMaterial, blake3: String) -> Result<CheckedFile, CheckError> {
        let checked = unchanged(&file, blake3);
        let blob = self.open(file).await?;
        let judged = self.pixels.scan_report(Arc::clone(&blob)).await;
        if judged.is_ok() {
            let blob = Arc::clone(&blob);
            // The verdict has named any damage.
            let _ = tokio::task::spawn_blocking(move || overview::read(blob)).await;
        }
        blob.close();
        Ok(CheckedFile { scan: Some(judged.map_err(|problem| CheckError::Node(problem.detail))?), ..checked })
    }
}

fn unchanged(file: &SourceMaterial, blake3: String) -> CheckedFile {
    CheckedFile {
        material: file.material.clone(),
        stamp: file.item.stamp,
        blake3,
        inspection: None,
        scan: None,
        sample: None,
        picture: None,
    }
}
