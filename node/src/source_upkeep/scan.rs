//! Runs a scan and reports it. If the listing is that of the last scan, nothing else is read.

use super::{
    comparison::Comparison,
    listing::Listing,
    watch::{Watch, reason},
};
use microtome_client::transfer::folder_reading::SlideGroups;
use microtome_proto::{
    Code, Problem,
    internal::sources::{KnownFile, ScanOrder, Upkeep},
    source::SourceScan,
};
use serde::de::DeserializeOwned;
use std::{
    hash::{BuildHasher as _, RandomState},
    io,
    sync::Arc,
    time::Instant,
};

#[derive(Debug, thiserror::Error)]
pub(super) enum ScanError {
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
}

impl Watch {
    pub(super) fn wait_for<T: DeserializeOwned>(&self, step: Upkeep) -> Result<T, ScanError> {
        let answer = self.place.runtime.block_on(self.stop.run_until_cancelled(self.ask(step)));
        answer.unwrap_or_else(|| Err(Problem::new(Code::NotReady, "the scan was stopped"))).map_err(ScanError::Leader)
    }
}

impl Scanner {
    pub(super) fn new(watch: Arc<Watch>) -> Self {
        Self { watch, groups: SlideGroups::default(), digests: RandomState::new(), settled: None }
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
        if let Err(error) = self.watch.wait_for::<()>(Upkeep::EndScan { scan: scan.into(), landmarks }) {
            tracing::warn!(%error, space = self.watch.space, "cannot report a scan");
        }
    }

    /// Returns the landmarks.
    fn compare(&mut self, order: ScanOrder, report: &mut SourceScan) -> Result<Vec<String>, ScanError> {
        let watch = &self.watch;
        let mut listing = Listing::of(&watch.place)?;
        let landmarks = listing.landmarks();
        let digest = self.digests.hash_one(&listing);
        if let Some((settled, revision, earlier)) = &self.settled
            && (*settled, revision) == (digest, &order.revision)
        {
            report.left_out = earlier.left_out.clone();
            report.ungrouped = earlier.ungrouped.clone();
            return Ok(landmarks);
        }
        let items = listing.group(&watch.place, &mut self.groups);
        let mut known = Vec::<KnownFile>::new();
        loop {
            let page: Vec<_> =
                watch.wait_for(Upkeep::Known { after: known.last().map(|file| file.material.clone()) })?;
            if page.is_empty() {
                break;
            }
            known.extend(page);
        }
        let revision = Comparison::new(watch, order, listing, report)?.run(items, &known)?;
        if report.waiting.count + report.unreadable.count == 0 {
            self.settled = Some((digest, revision, report.clone()));
        }
        Ok(landmarks)
    }
}
