//! Per-thread reuse of native tile buffers. The thread that sends a response keeps its buffer for the next tile,
//! because allocating would cost more than reading the tile.

use bytes::Bytes;
use std::{cell::Cell, mem};

/// Maximum capacity of a reused buffer. Tiles are rarely larger.
const POOLED_LEN_MAX: usize = 128 << 10;

thread_local! {
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Returns an empty buffer, reusing the thread's spare one if available.
pub(super) fn take() -> Vec<u8> {
    SPARE.take()
}

/// Wraps a buffer so that it is recycled when the bytes are dropped.
pub(super) fn into_bytes(buffer: Vec<u8>) -> Bytes {
    Bytes::from_owner(PooledTileBuffer(buffer))
}

struct PooledTileBuffer(Vec<u8>);

impl AsRef<[u8]> for PooledTileBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for PooledTileBuffer {
    fn drop(&mut self) {
        if self.0.capacity() <= POOLED_LEN_MAX {
            self.0.clear();
            // Fails harmlessly if the thread is exiting.
            let _ = SPARE.try_with(|spare| spare.set(mem::take(&mut self.0)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_reused_unless_they_are_large() {
        let sent = |len: usize| {
            let mut buffer = take();
            buffer.resize(len, 7);
            let bytes = into_bytes(buffer);
            assert_eq!(take().capacity(), 0, "the buffer is still in use");
            assert!(bytes.len() == len && bytes.iter().all(|&byte| byte == 7));
            drop(bytes);
            let kept = take();
            assert!(kept.is_empty());
            kept.capacity()
        };
        assert!(sent(1000) >= 1000);
        assert_eq!(sent(POOLED_LEN_MAX + 1), 0);
    }
}
