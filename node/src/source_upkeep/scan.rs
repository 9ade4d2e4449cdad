//! Runs a scan and reports it. If the listing is that of the last scan, nothing else is read.

use super::{examiner::Examiner, listing::Listing, watch::Watch};
use crate::sources::{place::reason, sample::sample};
use microtome_client::transfer::folder_reading::SlideGroups;
use microtome_proto::{
    Code, Problem,
    internal::sources::{FileChange, KnownFile, ScanNote, ScanOrder, Upkeep},
    limits::CONTROL_BODY_LEN_MAX,
    source::{SourceFileState, SourceScan},
};
use microtome_source_changes::{Comparison, NOT_MOUNTED};
use serde::de::DeserializeOwned;
use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    hash::{BuildHasher as _, RandomState},
    io,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

const BATCH_BYTES: usize = CONTROL_BODY_LEN_MAX / 8;
/// New files appear at least this often during a slow scan.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Archival objects that one scan tries to read. A lifecycle rule may have moved a million.
const TRIED_MAX: usize = 200;

#[derive(Debug, thiserror::Error)]
enum ScanError {
    #[error(transparent)]
    Source(#[from] io::Error),
    #[error("{0}")]
    Leader(Problem),
}

/// What a keeper remembers from scan to scan. It only saves time.
pub(super) struct Scanner {
    watch: Arc<Watch>,
    groups: SlideGroups,
    digests: RandomState,
    /// The digest of a listing that needs no changes, the revision for which that holds, and its report.
    settled: Option<(u64, String, SourceScan)>,
    /// The archival objects that have been tried.
    tried: BTreeSet<String>,
}

/// Sends changes to the leader in batches.
struct Recorder<'a> {
    watch: &'a Watch,
    revision: String,
    batch: Vec<FileChange>,
    batch_bytes: usize,
    sent_at: Instant,
}

impl Recorder<'_> {
    fn push(&mut self, change: FileChange) -> Result<(), ScanError> {
        self.batch_bytes += serde_json::to_vec(&change).map_err(io::Error::other)?.len();
        self.batch.push(change);
        if self.batch_bytes >= BATCH_BYTES || self.sent_at.elapsed() >= BATCH_INTERVAL {
            self.send()?;
        }
        Ok(())
    }

    fn send(&mut self) -> Result<(), ScanError> {
        if !self.batch.is_empty() {
            let changes = std::mem::take(&mut self.batch);
            let step = Upkeep::Record { revision: self.revision.clone(), changes };
            // On a small machine, hashing would take the processor from the coordinator.
            self.revision = self.watch.place.right_of_way().go_first(|| self.watch.wait_for(step))?;
            self.watch.store.sources.expect_changes();
        }
        self.batch_bytes = 0;
        self.sent_at = Instant::now();
        Ok(())
    }
}

impl Watch {
    fn wait_for<T: DeserializeOwned>(&self, step: Upkeep) -> Result<T, ScanError> {
        let answer = self.place.runtime.block_on(self.stop.run_until_cancelled(self.ask(step)));
        answer.unwrap_or_else(|| Err(Problem::new(Code::NotReady, "the scan was stopped"))).map_err(ScanError::Leader)
    }

    /// Fetches the pages of a list, each by the last entry so far.
    fn fetch_all<T: DeserializeOwned>(&self, next: impl Fn(Option<&T>) -> Upkeep) -> Result<Vec<T>, ScanError> {
        let mut all = Vec::new();
        loop {
            let page: Vec<T> = self.wait_for(next(all.last()))?;
            if page.is_empty() {
                return Ok(all);
            }
            all.extend(page);
        }
    }
}

impl Scanner {
    pub(super) fn new(watch: Arc<Watch>) -> Self {
        Self {
            watch,
            groups: SlideGroups::default(),
            digests: RandomState::new(),
            settled: None,
            tried: BTreeSet::new(),
        }
    }

    /// Blocks.
    pub(super) fn run(&mut self, order: ScanOrder) {
        let began = Instant::now();
        let request = order.request;
        let mut scan = SourceScan::default();
        let landmarks = match self.compare(order, &mut scan) {
            Ok(landmarks) => landmarks,
            // The scan stays due.
            Err(ScanError::Leader(problem)) if problem.code == Code::StaleGeneration || problem.status > 500 => return,
            Err(error) => {
                scan.failure = Some(format!("{}: {}", self.watch.place.address(), reason(&error)));
                Vec::new()
            }
        };
        scan.request = request;
        scan.took_ms = began.elapsed().as_millis() as u64;
        self.watch.scan_request.store(request, Ordering::Relaxed);
        if let Err(error) = self.watch.wait_for::<()>(Upkeep::EndScan { scan: scan.into(), landmarks }) {
            tracing::warn!(%error, space = self.watch.space, "cannot report a scan");
        }
    }

    /// Returns the landmarks.
    fn compare(&mut self, order: ScanOrder, report: &mut SourceScan) -> Result<Vec<String>, ScanError> {
        let watch = Arc::clone(&self.watch);
        // Hashing would take the disk and the processor from it, and so delay new slides.
        let mut listing = watch.place.right_of_way().go_first(|| Listing::of(&watch.place))?;
        let landmarks = listing.landmarks();
        let digest = self.digests.hash_one((&listing, order.outside_changes));
        if let Some((settled, revision, earlier)) = &self.settled
            && (*settled, revision) == (digest, &order.revision)
        {
            report.left_out = earlier.left_out.clone();
            report.ungrouped = earlier.ungrouped.clone();
            report.overlooked = earlier.overlooked.clone();
            report.annotation_files = earlier.annotation_files.clone();
            return Ok(landmarks);
        }
        let entries = listing.group(&watch.place, &mut self.groups);
        let known =
            watch.fetch_all(|last: Option<&KnownFile>| Upkeep::Known { after: last.map(|it| it.material.clone()) })?;
        let notes = watch
            .fetch_all(|last: Option<&(String, ScanNote)>| Upkeep::Notes { after: last.map(|it| it.0.clone()) })?;
        let examiner = Examiner::new(&watch)?;
        let slides = known.iter().filter(|file| file.state == SourceFileState::Present && file.item.parts.is_some());
        let slides: HashSet<_> = slides.map(|file| (file.item.path.as_str(), file.item.stamp)).collect();
        let listed =
            listing.describe_all(entries, &examiner, |item| slides.contains(&(item.path.as_str(), item.stamp)));
        let mut recorder = Recorder {
            watch: &watch,
            revision: order.revision,
            batch: Vec::new(),
            batch_bytes: 0,
            sent_at: Instant::now(),
        };
        let comparison = Comparison {
            files: &examiner,
            record: |change| recorder.push(change),
            known: &known,
            stored_notes: &BTreeMap::from_iter(notes),
            notes: listing.notes,
            accepts_missing: order.accepts_missing,
            report,
        };
        let is_settled = comparison.run(listed).map_err(|error| match error {
            microtome_source_changes::ScanError::NotMounted => io::Error::other(NOT_MOUNTED).into(),
            microtome_source_changes::ScanError::Recording(error) => error,
        })?;
        recorder.send()?;
        watch.samples_due.notify_one();
        let has_tried_all = self.try_archival(&listing.archival, &known);
        if is_settled && has_tried_all {
            self.settled = Some((digest, recorder.revision, report.clone()));
        }
        Ok(landmarks)
    }

    /// A listing does not say whether an archival object has been restored, so a read decides. Returns whether none is left.
    fn try_archival(&mut self, archival: &BTreeSet<String>, known: &[KnownFile]) -> bool {
        self.tried.retain(|path| archival.contains(path));
        let is_due = |file: &&KnownFile| {
            let path = &file.item.path;
            file.state == SourceFileState::Present
                && !file.is_deleted
                && archival.contains(path)
                && !self.tried.contains(path)
        };
        let due: Vec<_> = known.iter().filter(is_due).collect();
        for file in due.iter().take(TRIED_MAX) {
            if let Err(error) = sample(&self.watch.place, &file.item) {
                self.watch.place.fail(&file.material, &error);
            }
            self.tried.insert(file.item.path.clone());
        }
        due.len() <= TRIED_MAX
    }
}
