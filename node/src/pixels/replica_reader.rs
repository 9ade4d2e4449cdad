//! Adapts replicas to the slide reader's [`ReadAt`] trait.

use crate::storage::blobs::{Blob, NonBlockingReader};
use microtome_slide::ReadAt;
use std::{io, sync::Arc};

/// A reader that may block on the disk.
pub(crate) struct BlockingReader(pub(crate) Arc<Blob>);

impl ReadAt for BlockingReader {
    fn len(&self) -> u64 {
        self.0.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buf, offset)
    }
}

/// Fails with `WouldBlock` instead of blocking.
impl ReadAt for NonBlockingReader<'_> {
    fn len(&self) -> u64 {
        self.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_exact_at(buf, offset)
    }
}
