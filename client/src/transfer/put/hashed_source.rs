//! Hashes a file while it is sent, so that a remote one is read only once.

use crate::Source;
use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
};

pub(super) struct HashedSource {
    inner: Arc<dyn Source>,
    /// The hasher and the number of bytes hashed.
    hashed: Mutex<(blake3::Hasher, u64)>,
}

impl HashedSource {
    pub(super) fn new(inner: Arc<dyn Source>) -> Self {
        Self { inner, hashed: Mutex::default() }
    }

    /// Returns `None` unless the whole source was read.
    pub(super) fn hash(&self) -> Option<blake3::Hash> {
        let hashed = self.hashed.lock().unwrap_or_else(PoisonError::into_inner);
        (hashed.1 == self.inner.size()).then(|| hashed.0.finalize())
    }
}

impl Source for HashedSource {
    fn name(&self) -> String {
        self.inner.name()
    }

    fn size(&self) -> u64 {
        self.inner.size()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let read = self.inner.read_at(buf, offset)?;
        let mut hashed = self.hashed.lock().unwrap_or_else(PoisonError::into_inner);
        // Skip retransmitted bytes, which are already hashed.
        if let Some(known) = hashed.1.checked_sub(offset).filter(|known| *known < read as u64) {
            hashed.0.update(&buf[known as usize..read]);
            hashed.1 = offset + read as u64;
        }
        Ok(read)
    }

    fn is_unchanged(&self) -> io::Result<bool> {
        self.inner.is_unchanged()
    }

    fn has_grown(&self) -> bool {
        self.inner.has_grown()
    }
}
