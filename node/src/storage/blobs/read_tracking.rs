//! Tracks reads for the coordinators. A read resets a material's idle time, and a read in progress prevents its expiry.

use microtome_proto::MaterialId;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::atomic::{AtomicU32, Ordering},
};

/// Materials read since the last [`take`](Self::take), and reads in progress.
#[derive(Debug)]
pub(crate) struct ReadTracker {
    /// Incremented by each `take`. Only a replica's first read in a period takes the lock. Later reads just compare two
    /// numbers.
    period: AtomicU32,
    fresh: Mutex<BTreeSet<MaterialId>>,
    /// Number of reads in progress per material.
    open: Mutex<BTreeMap<MaterialId, usize>>,
}

impl Default for ReadTracker {
    fn default() -> Self {
        Self { period: AtomicU32::new(1), fresh: Mutex::default(), open: Mutex::default() }
    }
}

impl ReadTracker {
    /// Records a read. `last` is the period of the replica's previous read.
    pub(super) fn record(&self, last: &AtomicU32, material: &MaterialId) {
        let period = self.period.load(Ordering::Relaxed);
        if last.load(Ordering::Relaxed) != period {
            last.store(period, Ordering::Relaxed);
            self.fresh.lock().insert(material.clone());
        }
    }

    pub(super) fn start(&self, material: &MaterialId) {
        *self.open.lock().entry(material.clone()).or_default() += 1;
    }

    pub(super) fn end(&self, material: &MaterialId) {
        let mut open = self.open.lock();
        if let Some(count) = open.get_mut(material) {
            *count -= 1;
            if *count == 0 {
                open.remove(material);
            }
        }
        // The idle time starts when the read ends.
        self.fresh.lock().insert(material.clone());
    }

    /// Returns the materials read since the last call. A concurrent read is included in this call or the next.
    pub(crate) fn take(&self) -> BTreeSet<MaterialId> {
        let mut fresh = self.fresh.lock();
        self.period.fetch_add(1, Ordering::Relaxed);
        mem::take(&mut fresh)
    }

    /// Returns the materials with reads in progress.
    pub(crate) fn open(&self) -> BTreeSet<MaterialId> {
        self.open.lock().keys().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(numbers: &[u32]) -> BTreeSet<MaterialId> {
        numbers.iter().map(|number| format!("m-{number}").parse().unwrap()).collect()
    }

    #[test]
    fn a_read_is_reported_once_per_period() {
        let (reads, replicas) = (ReadTracker::default(), [AtomicU32::default(), AtomicU32::default()]);
        let read = |nth: usize| reads.record(&replicas[nth], &format!("m-{nth}").parse().unwrap());
        assert_eq!(reads.take(), ids(&[]));
        read(1);
        read(1);
        assert_eq!(reads.take(), ids(&[1]));
        assert_eq!(reads.take(), ids(&[]), "already reported");
        read(0);
        read(1);
        assert_eq!(reads.take(), ids(&[0, 1]));
    }

    #[test]
    fn a_material_is_in_use_until_its_last_read_ends() {
        let (reads, material) = (ReadTracker::default(), "m-1".parse().unwrap());
        reads.start(&material);
        reads.start(&material);
        reads.end(&material);
        assert_eq!(reads.open(), ids(&[1]));
        reads.take();
        reads.end(&material);
        assert_eq!((reads.open(), reads.take()), (ids(&[]), ids(&[1])));
    }
}
