//! Hashes the files of a source, and inspects each the first time.
//!
//! It runs twice, so that a file that somebody uses does not wait for one that nobody does.

use super::watch::{Watch, reason};
use crate::{
    pixels::{PixelEngine, overview},
    sources::{SourceFile, place::is_change},
    spawn_helpers::blocking,
};
use microtome_proto::{
    Problem,
    internal::sources::{CheckPosition, CheckedFile, ListedItem, SourceMaterial, Upkeep},
    material::Content,
};
use std::{
    collections::HashMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

/// Small files share a log entry.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Before a file that has failed is read again, unless a scan finds it changed. It doubles each time.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3600);

struct Failure {
    at: Instant,
    pause: Duration,
    alert: Option<String>,
}

struct Checker<'a> {
    watch: &'a Arc<Watch>,
    pixels: &'a PixelEngine,
    are_wanted: bool,
    failed: HashMap<ListedItem, Failure>,
}

pub(super) async fn run(watch: &Arc<Watch>, pixels: &PixelEngine, are_wanted: bool) {
    let mut checker = Checker { watch, pixels, are_wanted, failed: HashMap::new() };
    let mut polls = watch.order.subscribe();
    while polls.changed().await.is_ok() {
        let is_keeper = polls.borrow().is_keeper;
        if !is_keeper || Box::pin(checker.pass()).await.is_err() {
            checker.failed.clear();
        }
        watch.check_failures.lock()[usize::from(are_wanted)] =
            checker.failed.values().find_map(|failure| failure.alert.clone());
    }
}

impl Checker<'_> {
    async fn pass(&mut self) -> Result<(), Problem> {
        let mut failed_before = std::mem::take(&mut self.failed);
        let mut after = None;
        loop {
            let page: Vec<(CheckPosition, SourceMaterial)> =
                self.watch.ask(Upkeep::Unchecked { are_wanted: self.are_wanted, after: after.take() }).await?;
            if page.is_empty() {
                return Ok(());
            }
            let began = Instant::now();
            let mut checked = Vec::new();
            for (position, file) in page {
                after = Some(position);
                let mut pause = FIRST_PAUSE;
                if let Some(failure) = failed_before.remove(&file.item) {
                    if failure.at.elapsed() < failure.pause {
                        self.failed.insert(file.item, failure);
                        continue;
                    }
                    pause = PAUSE_MAX.min(2 * failure.pause);
                }
                match self.check(file.clone()).await {
                    Ok(result) => checked.push(result),
                    Err(error) => self.note_failure(file, &error, pause),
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

    fn note_failure(&mut self, file: SourceMaterial, error: &io::Error, pause: Duration) {
        let mut alert = None;
        if is_change(error) {
            self.watch.place.fail(&file.material, error);
        } else {
            alert = Some(format!("{}: {}", file.material, reason(error)));
            self.watch.check_failures.lock()[usize::from(self.are_wanted)].clone_from(&alert);
        }
        self.failed.insert(file.item, Failure { at: Instant::now(), pause, alert });
    }

    async fn check(&self, mut file: SourceMaterial) -> io::Result<CheckedFile> {
        let watch = Arc::clone(self.watch);
        let (mut checked, new) = blocking(move || {
            let sources = &watch.store.sources;
            let hashes = watch.hash(&file.item)?;
            let blake3 = hashes.blake3();
            hashes.store(&sources.hashes_of(&blake3)?)?;
            let checked = CheckedFile {
                material: file.material.clone(),
                stamp: file.item.stamp,
                blake3: blake3.clone(),
                inspection: None,
                scan: None,
            };
            let is_new = file.blake3.replace(blake3).is_none();
            Ok((checked, if is_new { Some(SourceFile::open(sources, &watch.place, file)?.1) } else { None }))
        })
        .await?;
        let Some(blob) = new else { return Ok(checked) };
        let inspected = async {
            let inspection = checked.inspection.insert(self.pixels.inspect(Arc::clone(&blob)).await?);
            if inspection.content != Content::Other {
                checked.scan = Some(self.pixels.scan_report(Arc::clone(&blob)).await?);
                let blob = Arc::clone(&blob);
                // The verdict has named any damage.
                let _ = tokio::task::spawn_blocking(move || overview::read(blob)).await;
            }
            Ok::<_, Problem>(())
        }
        .await;
        blob.close();
        inspected.map_err(|problem| io::Error::other(problem.detail))?;
        Ok(checked)
    }
}
