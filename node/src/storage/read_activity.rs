//! Read activity for idle expiry. Every heartbeat repeats a read until the leader confirms that it is no longer needed.
//!
//! The data is kept in memory. A crash loses it, which only delays the expiry of this node's materials. A clean
//! shutdown saves it for the next start. The file is deleted before the node serves anything, so that it is never used
//! twice.

use super::{
    blobs::ReadTracker,
    disk::{self, DataLayout},
};
use microtome_data_folders::durable_fs;
use microtome_proto::{
    MaterialId, Timestamp,
    internal::{Read, ReadsReport},
    limits::USES_MAX,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs, io,
    time::{Duration, Instant},
};

/// File format version.
const VERSION: u32 = 1;

/// Unconfirmed reads, each with the latest time at which it can have happened.
#[derive(Debug)]
pub(crate) struct ReadActivity {
    reads: BTreeMap<MaterialId, Instant>,
    started: Instant,
    /// Length of the gap-free read history at startup.
    history_at_start: Duration,
}

/// Contents of `readers.json`, written at shutdown.
#[derive(Debug, Serialize, Deserialize)]
struct ReadActivityFile {
    version: u32,
    at: Timestamp,
    /// Start of the gap-free read history.
    since: Timestamp,
    reads: Vec<(MaterialId, Timestamp)>,
}

impl ReadActivity {
    /// Loads and deletes the file left by a clean shutdown. Blocks.
    ///
    /// # Errors
    /// Fails if the file cannot be deleted.
    pub(crate) fn open(layout: &DataLayout) -> io::Result<Self> {
        let path = layout.read_activity();
        let saved = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice::<ReadActivityFile>(&bytes).ok());
        durable_fs::remove(&path)?;
        let (started, now) = (Instant::now(), Timestamp::of_machine());
        // The times are unusable if the clock was set back.
        let Some(saved) = saved.filter(|saved| saved.version == VERSION && saved.at <= now) else {
            return Ok(Self { reads: BTreeMap::new(), started, history_at_start: Duration::ZERO });
        };
        let ago = |at: Timestamp| Duration::from_millis(now.millis_since(at));
        let reads = saved.reads.into_iter();
        let reads = reads.map(|(material, at)| (material, started.checked_sub(ago(at)).unwrap_or(started)));
        Ok(Self { reads: reads.collect(), started, history_at_start: ago(saved.since) })
    }

    /// Saves the state. Call it after the node has stopped serving. Blocks.
    pub(crate) fn save(&mut self, reads: &ReadTracker, layout: &DataLayout) -> io::Result<()> {
        self.collect_from(reads);
        // Use the uncorrected clock, because the correction is unknown at the next start.
        let now = Timestamp::of_machine();
        let at = |read_at: &Instant| now.minus_millis(millis(read_at.elapsed()));
        let reads = self.reads.iter().map(|(material, read_at)| (material.clone(), at(read_at))).collect();
        let since = now.minus_millis(millis(self.known_for()));
        let saved = ReadActivityFile { version: VERSION, at: now, since, reads };
        disk::write(&layout.read_activity(), &serde_json::to_vec(&saved).map_err(io::Error::other)?)
    }

    /// Returns the activity for the next heartbeat. Reads stay pending until [`acknowledge`](Self::acknowledge).
    pub(crate) fn report(&mut self, reads: &ReadTracker) -> ReadsReport {
        self.collect_from(reads);
        let to_read = |(material, read_at): (&MaterialId, &Instant)| Read {
            material: material.clone(),
            ago_ms: millis(read_at.elapsed()),
        };
        let mut open = reads.open();
        let (more_read, more_open) = (self.reads.len() > USES_MAX, open.len() > USES_MAX);
        let cut = open.iter().nth(USES_MAX).cloned();
        if let Some(cut) = cut {
            open.split_off(&cut);
        }
        let read = self.reads.iter().take(USES_MAX).map(to_read).collect();
        let known_for_ms = millis(self.known_for());
        ReadsReport { read, open: open.into_iter().collect(), more_read, more_open, known_for_ms }
    }

    /// Removes the reads that the leader has received, except those in `due`, which it wants repeated.
    pub(crate) fn acknowledge(&mut self, reported: &ReadsReport, due: &[MaterialId]) {
        for read in &reported.read {
            if !due.contains(&read.material) {
                self.reads.remove(&read.material);
            }
        }
    }

    fn collect_from(&mut self, reads: &ReadTracker) {
        let fresh = reads.take();
        let now = Instant::now();
        self.reads.extend(fresh.into_iter().map(|material| (material, now)));
    }

    fn known_for(&self) -> Duration {
        self.history_at_start + self.started.elapsed()
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clean_shutdown_saves_reads_for_exactly_one_start() {
        let dir = tempfile::tempdir().unwrap();
        let layout = DataLayout::create(dir.path()).unwrap();
        let (read, other): (MaterialId, MaterialId) = ("m-1".parse().unwrap(), "m-2".parse().unwrap());
        let mut activity = ReadActivity::open(&layout).unwrap();
        activity.history_at_start = Duration::from_secs(3600);
        let at = Instant::now().checked_sub(Duration::from_secs(60)).unwrap();
        activity.reads = [(read.clone(), at), (other, at)].into();
        let reported = activity.report(&ReadTracker::default());
        activity.acknowledge(&reported, std::slice::from_ref(&read));
        activity.save(&ReadTracker::default(), &layout).unwrap();

        let mut again = ReadActivity::open(&layout).unwrap();
        let reported = again.report(&ReadTracker::default());
        assert!(reported.known_for_ms >= 3_600_000);
        let [Read { material, ago_ms }] = &reported.read[..] else { panic!("{reported:?}") };
        assert!(*material == read && (60_000..120_000).contains(ago_ms), "{reported:?}");
        // Simulates a crash.
        let mut after_crash = ReadActivity::open(&layout).unwrap();
        let reported = after_crash.report(&ReadTracker::default());
        assert!(reported.read.is_empty() && reported.known_for_ms < 3_600_000, "{reported:?}");
    }
}
