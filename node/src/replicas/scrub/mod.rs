//! The scrub: a rate-limited pass over all stored data that finds and repairs damage before a reader meets it.
//!
//! It bypasses the page cache and resumes where it stopped after a restart. Damage that cannot be repaired immediately
//! is recorded and retried by [`repair`](crate::replicas::background_repair). It leaves out a replica that something
//! else, such as a run, has verified in the last half of its interval.

mod progress;

use super::{background_repair, store::ReplicaStore};
use crate::{
    spawn_helpers::blocking,
    storage::blobs::{Blob, DiskVerifier},
};
use microtome_proto::{Timestamp, node::ScrubReport};
use parking_lot::Mutex;
use progress::ScrubProgress;
use std::{
    io,
    ops::Range,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

/// Groups per read (1 MiB).
const GROUPS_PER_READ: u64 = 64;
/// The scrub reads one disk at a time, and this leaves about half of a spinning one to readers.
const RAISED_RATE_MAX: u64 = 128 << 20;
/// How often progress is saved.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// How long a replica stays open with its page checksums before its data must be verified again.
const CHECKSUM_TTL: Duration = Duration::from_secs(15 * 60);
const CHECKSUM_EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(crate) struct ScrubSettings {
    /// Read rate. 0 disables the scrub.
    pub(crate) bytes_per_s: u64,
    /// Whether it reads faster if a round would otherwise outlast the interval.
    pub(crate) keeps_up: bool,
    /// Time between the starts of two rounds.
    pub(crate) interval: Duration,
}

impl ScrubSettings {
    /// The bytes per second on a node that stores `total` bytes.
    pub(crate) fn rate(&self, total: u64) -> u64 {
        if !self.keeps_up {
            return self.bytes_per_s;
        }
        let needed = total / self.interval.as_secs().max(1);
        needed.min(RAISED_RATE_MAX).max(self.bytes_per_s)
    }
}

/// The scrub of a node.
pub(crate) struct Scrub {
    store: Arc<ReplicaStore>,
    path: PathBuf,
    progress: Mutex<ScrubProgress>,
}

impl Scrub {
    /// Loads the saved progress. Blocks.
    pub(crate) fn open(store: &Arc<ReplicaStore>) -> Self {
        let path = store.layout.scrub();
        Self { store: Arc::clone(store), progress: Mutex::new(ScrubProgress::load(&path)), path }
    }

    /// Returns the progress, given that the node stores `total` bytes.
    pub(crate) fn report(&self, total: u64) -> Option<ScrubReport> {
        self.progress.lock().report(total)
    }

    async fn save(&self) {
        let (path, progress) = (self.path.clone(), self.progress.lock().clone());
        if let Err(error) = blocking(move || progress.save(&path)).await {
            tracing::warn!(%error, "cannot save scrub progress; the scrub will repeat work after a restart");
        }
    }
}

/// Periodically closes replicas that have been open for long, so that reads verify them again.
pub(crate) async fn expire_checksums(store: Arc<ReplicaStore>) {
    let mut ticks = tokio::time::interval(CHECKSUM_EXPIRY_INTERVAL);
    loop {
        tokio::select! {
            () = store.stop.cancelled() => return,
            _ = ticks.tick() => {}
        }
        let owner = Arc::clone(&store);
        let closed = blocking(move || {
            owner.blobs.close_opened_before(CHECKSUM_TTL);
            Ok(())
        });
        if let Err(error) = closed.await {
            tracing::error!(%error, "cannot close open replicas");
        }
    }
}

/// Runs scrub rounds until the node stops.
pub(crate) async fn run(scrub: Arc<Scrub>, settings: ScrubSettings) {
    if settings.bytes_per_s == 0 {
        tracing::warn!("scrubbing is off: damaged data is detected only when it is read");
        return;
    }
    loop {
        let due_in = {
            let progress = scrub.progress.lock();
            if progress.is_in_progress() {
                Duration::ZERO
            } else {
                progress.due_in(Timestamp::now(), settings.interval)
            }
        };
        tokio::select! {
            () = scrub.store.stop.cancelled() => return,
            () = tokio::time::sleep(due_in) => {}
        }
        let bytes_per_s = settings.rate(scrub.store.blobs.totals().1);
        let mut throttle = ScrubThrottle { bytes_per_s, saved: Instant::now() };
        tokio::select! {
            () = scrub.store.stop.cancelled() => return scrub.save().await,
            () = round(&scrub, settings.interval, &mut throttle) => {}
        }
        scrub.save().await;
    }
}

async fn round(scrub: &Scrub, interval: Duration, throttle: &mut ScrubThrottle) {
    let is_new = {
        let mut progress = scrub.progress.lock();
        let is_new = !progress.is_in_progress();
        if is_new {
            progress.start(Timestamp::now());
        }
        is_new
    };
    if is_new {
        tracing::info!("scrub started");
    }
    // Replicas added from now on wait for the next round.
    let rest = scrub.progress.lock().remaining(scrub.store.blobs.ids());
    for (id, from) in rest {
        let Some((disk, blob)) = scrub.store.blobs.find(&id) else { continue };
        if blob.was_verified_within(interval / 2) {
            scrub.progress.lock().read += blob.bytes_of(from.min(blob.group_count())..blob.group_count());
        } else if let Some(Err(error)) = disk.layout.while_attached(walk(scrub, &blob, from, throttle)).await {
            background_repair::handle_failed_repair(&scrub.store, Arc::clone(&blob), &error).await;
        }
        let mut progress = scrub.progress.lock();
        (progress.material, progress.group) = (Some(id), None);
    }
    let mut progress = scrub.progress.lock();
    progress.finish(Timestamp::now());
    tracing::info!(bytes = progress.read, damaged_groups = progress.damaged, "scrub finished");
}

async fn walk(scrub: &Scrub, blob: &Arc<Blob>, from: u64, throttle: &mut ScrubThrottle) -> io::Result<()> {
    let opened = Arc::clone(blob);
    let mut walk = blocking(move || {
        // A damaged hash tree must be repaired first.
        DiskVerifier::open(Arc::clone(&opened)).or_else(|_| {
            opened.repair(0..1, false)?;
            DiskVerifier::open(opened)
        })
    })
    .await?;
    let count = blob.group_count();
    let mut start = from.min(count);
    while start < count && scrub.store.blobs.holds(blob) {
        let groups = start..(start + GROUPS_PER_READ).min(count);
        let (started, batch, replica) = (Instant::now(), groups.clone(), Arc::clone(blob));
        let damaged;
        (walk, damaged) = blocking(move || verify_and_repair(walk, &replica, batch)).await?;
        let bytes = blob.bytes_of(groups.clone());
        {
            let mut progress = scrub.progress.lock();
            progress.read += bytes;
            progress.damaged += damaged;
            (progress.material, progress.group) = (Some(blob.manifest().replica.material.clone()), Some(groups.end));
        }
        throttle.wait(scrub, bytes, started).await;
        start = groups.end;
    }
    Ok(())
}

/// Verifies and repairs `groups`, and returns how many were damaged. Unrepairable groups are recorded and do not stop
/// the scrub.
fn verify_and_repair(
    mut verifier: DiskVerifier,
    blob: &Arc<Blob>,
    groups: Range<u64>,
) -> io::Result<(DiskVerifier, u64)> {
    let (damaged_groups, is_tree_damaged) = match verifier.damaged_groups(groups.clone()) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => (groups.clone().collect(), true),
        damaged_groups => (damaged_groups?, false),
    };
    let damaged = damaged_groups.len() as u64;
    if damaged > 0 {
        blob.note_wrong_bytes();
    }
    // One repair of the tree covers all groups.
    let parts =
        if is_tree_damaged { vec![groups] } else { damaged_groups.iter().map(|&group| group..group + 1).collect() };
    for part in parts {
        match blob.repair(part, true) {
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            _ => {}
        }
    }
    if is_tree_damaged {
        verifier = DiskVerifier::open(Arc::clone(blob))?;
    }
    Ok((verifier, damaged))
}

/// Limits the read rate and saves progress periodically.
struct ScrubThrottle {
    bytes_per_s: u64,
    saved: Instant,
}

impl ScrubThrottle {
    async fn wait(&mut self, scrub: &Scrub, bytes: u64, started: Instant) {
        if self.saved.elapsed() > SAVE_INTERVAL {
            self.saved = Instant::now();
            scrub.save().await;
        }
        let target = Duration::from_secs_f64(bytes as f64 / self.bytes_per_s as f64);
        tokio::time::sleep(target.saturating_sub(started.elapsed())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_rate_grows_with_the_data() {
        let week_s = 7 * 86_400;
        let default = ScrubSettings { bytes_per_s: 32 << 20, keeps_up: true, interval: Duration::from_secs(week_s) };
        assert_eq!(default.rate(1 << 40), 32 << 20);
        assert_eq!(default.rate(week_s * (100 << 20)), 100 << 20);
        assert_eq!(default.rate(1 << 50), RAISED_RATE_MAX);
        assert_eq!(ScrubSettings { keeps_up: false, ..default }.rate(1 << 50), 32 << 20);
    }
}
