//! Remembers when a disk has damaged a replica. The repair would otherwise hide a disk that is failing.

use crate::storage::disk;
use microtome_proto::Timestamp;
use parking_lot::Mutex;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

const KEPT_MS: u64 = 30 * 86_400_000;
/// The file is rewritten for each entry.
const ENTRIES_MAX: usize = 1_000;

#[derive(Debug)]
pub(crate) struct DamageLog {
    path: PathBuf,
    /// Oldest first.
    times: Mutex<Vec<Timestamp>>,
    /// Apart from `times`, so that no report waits for the disk.
    writing: Mutex<()>,
}

impl DamageLog {
    /// A missing or invalid file is an empty log. Blocks.
    pub(super) fn open(data_folder: &Path) -> Self {
        let path = data_folder.join("wrong-bytes.json");
        let times = fs::read(&path).ok().and_then(|json| serde_json::from_slice(&json).ok());
        Self { path, times: Mutex::new(times.unwrap_or_default()), writing: Mutex::default() }
    }

    /// Counts one replica against the disk. Blocks.
    pub(crate) fn add(&self, at: Timestamp) {
        let _writing = self.writing.lock();
        let json = {
            let mut times = self.times.lock();
            if times.len() >= ENTRIES_MAX {
                times.remove(0);
            }
            times.push(at);
            serde_json::to_vec(&*times).map_err(io::Error::other)
        };
        if let Err(error) = json.and_then(|json| disk::write(&self.path, &json)) {
            tracing::warn!(path = %self.path.display(), %error, "cannot write the disk's record of damage");
        }
    }

    /// Returns the times of the last 30 days, oldest first.
    pub(crate) fn recent(&self, now: Timestamp) -> Vec<Timestamp> {
        self.times.lock().iter().copied().filter(|at| now.millis_since(*at) < KEPT_MS).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_is_remembered_over_a_restart_for_a_month() {
        let folder = tempfile::tempdir().unwrap();
        let open = || DamageLog::open(folder.path());
        let day = |number: i64| Timestamp::from_millis(number * 86_400_000);
        open().add(day(0));
        open().add(day(10));
        assert_eq!(open().recent(day(11)), [day(0), day(10)]);
        assert_eq!(open().recent(day(31)), [day(10)]);
    }
}
