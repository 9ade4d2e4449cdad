//! Read activity for idle expiry. Every heartbeat repeats a read until the leader confirms that it is no longer needed.
//!
//! The data is kept in memory. A crash loses it, which only delays the expiry of this node's materials. A clean
//! shutdown saves it for the next start. The file is deleted before the node serves anything, so that it is never used
//! twice.

use crate::{
    blobs::Reads,
    disk::{self, Layout},
};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::{Read, Uses},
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
pub(crate) struct Readers {
    reads: BTreeMap<MaterialId, Instant>,
    started: Instant,
    /// Length of the gap-free read history at startup.
    before: Duration,
}

/// Contents of `readers.json`, written at shutdown.
#[derive(Debug, Serialize, Deserialize)]
struct Note {
    version: u32,
    at: Timestamp,
    /// Start of the gap-free read history.
    since: Timestamp,
    reads: Vec<(MaterialId, Timestamp)>,
}

impl Readers {
    /// Loads and deletes the file left by a clean shutdown. Blocks.
    ///
    /// # Errors
    /// Fails if the file cannot be deleted.
    pub(crate) fn open(layout: &Layout) -> io::Result<Self> {
        let path = layout.readers();
        let note = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice::<Note>(&bytes).ok());
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => disk::sync_folder(layout.root())?,
        }
        let (started, now) = (Instant::now(), Timestamp::of_machine());
        // The times are unusable if the clock was set back.
        let Some(note) = note.filter(|note| note.version == VERSION && note.at <= now) else {
            return Ok(Self { reads: BTreeMap::new(), started, before: Duration::ZERO });
        };
        let ago = |at: Timestamp| Duration::from_millis(now.millis_since(at));
        let reads = note.reads.into_iter();
        let reads = reads.map(|(material, at)| (material, started.checked_sub(ago(at)).unwrap_or(started)));
        Ok(Self { reads: reads.collect(), started, before: ago(note.since) })
    }

    /// Saves the state. Call it after the node has stopped serving. Blocks.
    pub(crate) fn keep(&mut self, reads: &Reads, layout: &Layout) -> io::Result<()> {
        self.take(reads);
        // Use the uncorrected clock, because the correction is unknown at the next start.
        let now = Timestamp::of_machine();
        let at = |read_at: &Instant| now.minus_millis(millis(read_at.elapsed()));
        let reads = self.reads.iter().map(|(material, read_at)| (material.clone(), at(read_at))).collect();
        let since = now.minus_millis(millis(self.known_for()));
        let note = Note { version: VERSION, at: now, since, reads };
        disk::write(&layout.readers(), &serde_json::to_vec(&note).map_err(io::Error::other)?)
    }

    /// Returns the activity for the next heartbeat. Reads stay pending until [`acknowledge`](Self::acknowledge).
    pub(crate) fn tell(&mut self, reads: &Reads) -> Uses {
        self.take(reads);
        let told = |(material, read_at): (&MaterialId, &Instant)| Read {
            material: material.clone(),
            ago_ms: millis(read_at.elapsed()),
        };
        let mut open = reads.open();
        let (more_read, more_open) = (self.reads.len() > USES_MAX, open.len() > USES_MAX);
        let cut = open.iter().nth(USES_MAX).cloned();
        if let Some(cut) = cut {
            open.split_off(&cut);
        }
        let read = self.reads.iter().take(USES_MAX).map(told).collect();
        let known_for_ms = millis(self.known_for());
        Uses { read, open: open.into_iter().collect(), more_read, more_open, known_for_ms }
    }

    /// Removes the reads that the leader has received, except those in `due`, which it wants repeated.
    pub(crate) fn heard(&mut self, told: &Uses, due: &[MaterialId]) {
        for read in &told.read {
            if !due.contains(&read.material) {
                self.reads.remove(&read.material);
            }
        }
    }

    fn take(&mut self, reads: &Reads) {
        let fresh = reads.take();
        let now = Instant::now();
        self.reads.extend(fresh.into_iter().map(|material| (material, now)));
    }

    fn known_for(&self) -> Duration {
        self.before + self.started.elapsed()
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
        let layout = Layout::create(dir.path()).unwrap();
        let (read, other): (MaterialId, MaterialId) = ("m-1".parse().unwrap(), "m-2".parse().unwrap());
        let mut readers = Readers::open(&layout).unwrap();
        readers.before = Duration::from_secs(3600);
        let at = Instant::now().checked_sub(Duration::from_secs(60)).unwrap();
        readers.reads = [(read.clone(), at), (other, at)].into();
        let told = readers.tell(&Reads::default());
        readers.heard(&told, std::slice::from_ref(&read));
        readers.keep(&Reads::default(), &layout).unwrap();

        let mut again = Readers::open(&layout).unwrap();
        let told = again.tell(&Reads::default());
        assert!(told.known_for_ms >= 3_600_000);
        let [Read { material, ago_ms }] = &told.read[..] else { panic!("{told:?}") };
        assert!(*material == read && (60_000..120_000).contains(ago_ms), "{told:?}");
        // Simulates a crash.
        let mut anew = Readers::open(&layout).unwrap();
        let told = anew.tell(&Reads::default());
        assert!(told.read.is_empty() && told.known_for_ms < 3_600_000, "{told:?}");
    }
}
