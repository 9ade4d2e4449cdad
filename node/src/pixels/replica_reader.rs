//! Adapts replicas to the slide reader's [`ReadAt`] trait.

use crate::storage::blobs::{Blob, NonBlockingReader, Urgency};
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

/// A blocking reader for many tiles.
pub(crate) struct TileReader(pub(crate) Arc<Blob>, pub(crate) Urgency);

impl ReadAt for TileReader {
    fn len(&self) -> u64 {
        self.0.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_with_neighbours(buf, offset, self.1)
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
