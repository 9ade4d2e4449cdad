//! A view of the state that copies the state and releases its lock if the read takes long.
//!
//! When a zone fails, the planner reads millions of records. Only the changes since the last snapshot have to be copied, but
//! that is still too slow for every read.

use crate::core::data::{
    encoding::stored_records::StateError,
    state::{
        node_directory::NodeDirectory,
        reader::{ScanEntry, StateReader},
    },
};
use parking_lot::MappedRwLockReadGuard;
use std::{
    cell::RefCell,
    iter,
    sync::Arc,
    time::{Duration, Instant},
};

pub(super) const LOCKED_MAX: Duration = Duration::from_millis(20);
/// A scan reads this many records at most at a time. It begins with one, because many scans need no more.
const CHUNK_LEN_MAX: usize = 256;

pub(super) struct LongRead<'a, S>(RefCell<Source<'a, S>>);

enum Source<'a, S> {
    Locked { state: MappedRwLockReadGuard<'a, S>, since: Instant },
    Copied(S),
}

impl<'a, S: StateReader + Clone> LongRead<'a, S> {
    pub(super) fn new(state: MappedRwLockReadGuard<'a, S>) -> Self {
        Self(RefCell::new(Source::Locked { state, since: Instant::now() }))
    }

    fn with_state<T>(&self, read: impl FnOnce(&S) -> T) -> T {
        let mut source = self.0.borrow_mut();
        if let Source::Locked { state, since } = &*source
            && since.elapsed() > LOCKED_MAX
        {
            *source = Source::Copied(S::clone(state));
        }
        match &*source {
            Source::Locked { state, .. } => read(state),
            Source::Copied(state) => read(state),
        }
    }
}

impl<S: StateReader + Clone> StateReader for LongRead<'_, S> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.with_state(|state| state.get(key))
    }

    /// Reads in chunks, because an iterator over the state would keep it locked.
    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        let (prefix, mut next) = (prefix.to_vec(), Some((after.map(<[u8]>::to_vec), 1)));
        let chunks = iter::from_fn(move || {
            let (after, len) = next.take()?;
            let chunk: Vec<_> = self.with_state(|state| state.scan(&prefix, after.as_deref()).take(len).collect());
            if let Some(Ok((last, _))) = chunk.get(len - 1) {
                next = Some((Some(last.clone()), CHUNK_LEN_MAX.min(len * 4)));
            }
            Some(chunk)
        });
        Box::new(chunks.flatten())
    }

    fn nodes(&self) -> Result<Arc<NodeDirectory>, StateError> {
        self.with_state(StateReader::nodes)
    }
}
