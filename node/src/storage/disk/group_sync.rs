//! Syncs a file or folder once for all threads that have changed it meanwhile.

use super::sync_folder;
use parking_lot::Mutex;
use std::{
    io,
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
};

#[derive(Debug, Default)]
pub(crate) struct GroupSync {
    /// The number of syncs that have started.
    started: AtomicU64,
    /// The number of the last sync that has succeeded. Locked during a sync.
    succeeded: Mutex<u64>,
}

impl GroupSync {
    /// Makes the caller's earlier changes of the folder's entries durable. Blocks.
    pub(super) fn sync(&self, folder: &Path) -> io::Result<()> {
        self.run(|| sync_folder(folder))
    }

    /// Calls `sync`, unless another thread has made the caller's earlier changes durable. Blocks.
    pub(crate) fn run(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        // A sync that has already started may miss the caller's changes.
        let too_early = self.started.load(Ordering::SeqCst);
        let mut succeeded = self.succeeded.lock();
        if *succeeded <= too_early {
            let number = self.started.fetch_add(1, Ordering::SeqCst) + 1;
            sync()?;
            *succeeded = number;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{thread, time::Duration};

    #[test]
    fn each_change_is_durable_on_return_although_syncs_are_shared_and_fail() {
        let (group, [changed, durable, syncs, returns]) = (GroupSync::default(), [0; 4].map(AtomicU64::new));
        let sync = || {
            let (covered, number) = (changed.load(Ordering::SeqCst), syncs.fetch_add(1, Ordering::SeqCst));
            thread::sleep(Duration::from_millis(2));
            (number % 3 != 0).then(|| durable.store(covered, Ordering::SeqCst)).ok_or(io::ErrorKind::Other.into())
        };
        let write = || {
            for _ in 0..20 {
                let change = changed.fetch_add(1, Ordering::SeqCst) + 1;
                if group.run(sync).is_ok() {
                    assert!(durable.load(Ordering::SeqCst) >= change);
                    returns.fetch_add(1, Ordering::SeqCst);
                }
            }
        };
        thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(write))));
        assert!(returns.into_inner() > syncs.into_inner());
    }
}
