//! LRU cache for image data that can only be decoded in large pieces, such as a standalone image or a long JPEG restart
//! interval.
//!
//! Without it, every tile would decode its whole piece again. All slides share one process-wide cache with a size limit
//! in bytes. Concurrent requests for a piece wait for a single decode. The cache starts no threads.

use crate::{
    Rgb, SlideError,
    error::Result,
    limits::{CACHE_LEN_MAX, CONCURRENT_DECODE_PIXELS_MAX},
};
use std::{
    any::Any,
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

/// Owns a set of cache entries and removes them on drop.
#[derive(Debug)]
pub(crate) struct CacheHandle {
    id: u64,
}

/// Decoded pixels that the cache can hold.
pub(crate) trait DecodedPiece: Any + Send + Sync {
    fn byte_len(&self) -> usize;
}

impl DecodedPiece for Rgb {
    fn byte_len(&self) -> usize {
        self.data.len()
    }
}

/// A decoded piece with its size in bytes, or its decoding error.
type Piece = Result<(Arc<dyn Any + Send + Sync>, usize)>;

#[derive(Debug)]
struct PieceEntry {
    piece: Arc<OnceLock<Piece>>,
    len: usize,
    /// Value of the cache's access counter at the last use.
    last_used: u64,
}

#[derive(Debug, Default)]
struct PieceCache {
    entries: HashMap<(u64, u64), PieceEntry>,
    /// Total size of the entries in bytes.
    len: usize,
    accesses: u64,
}

static CACHE: OnceLock<Mutex<PieceCache>> = OnceLock::new();
static NEXT_HANDLE_ID: AtomicU64 = AtomicU64::new(0);
/// Serialises the decoding of large pieces, to limit the decoders' temporary memory.
static LARGE_DECODE_LOCK: Mutex<()> = Mutex::new(());

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic while the lock is held cannot leave the data inconsistent.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn cache() -> MutexGuard<'static, PieceCache> {
    lock(CACHE.get_or_init(Mutex::default))
}

impl CacheHandle {
    pub(crate) fn new() -> Self {
        Self { id: NEXT_HANDLE_ID.fetch_add(1, Ordering::Relaxed) }
    }

    /// Returns piece `number`, calling `decode` on a miss. `pixels` is its approximate size. Errors other than I/O
    /// errors are cached too.
    pub(crate) fn get<T: DecodedPiece>(
        &self,
        number: u64,
        pixels: u64,
        decode: impl FnOnce() -> Result<T>,
    ) -> Result<Arc<T>> {
        let key = (self.id, number);
        let piece = cache().entry(key);
        let mut decoded = false;
        let found = piece.get_or_init(|| {
            decoded = true;
            let _guard = (pixels > CONCURRENT_DECODE_PIXELS_MAX).then(|| lock(&LARGE_DECODE_LOCK));
            let piece = decode()?;
            let len = piece.byte_len();
            Ok((Arc::new(piece), len))
        });
        if decoded {
            cache().record_and_evict(key, &piece);
        }
        match found {
            Ok((piece, _)) => Arc::clone(piece)
                .downcast()
                .map_err(|_| std::io::Error::other("a cached piece has another type").into()),
            Err(error) => Err(clone_error(error)),
        }
    }
}

impl Drop for CacheHandle {
    fn drop(&mut self) {
        let mut cache = cache();
        let mut removed_len = 0;
        cache.entries.retain(|(handle, _), entry| {
            let keep = *handle != self.id;
            removed_len += if keep { 0 } else { entry.len };
            keep
        });
        cache.len -= removed_len;
    }
}

impl PieceCache {
    /// Returns the slot for a piece, creating it if needed.
    fn entry(&mut self, key: (u64, u64)) -> Arc<OnceLock<Piece>> {
        self.accesses += 1;
        let now = self.accesses;
        let entry =
            self.entries.entry(key).or_insert_with(|| PieceEntry { piece: Arc::default(), len: 0, last_used: now });
        entry.last_used = now;
        entry.piece.clone()
    }

    /// Records the size of a newly decoded piece and evicts least recently used entries until the cache fits its limit.
    fn record_and_evict(&mut self, key: (u64, u64), piece: &Arc<OnceLock<Piece>>) {
        // I/O errors may be transient, so they are not cached.
        let keep = !matches!(piece.get(), Some(Err(SlideError::Io(_))));
        match self.entries.get_mut(&key) {
            Some(entry) if Arc::ptr_eq(&entry.piece, piece) && keep => {
                // The minimum size also limits the number of entries.
                let len = piece.get().and_then(|piece| piece.as_ref().ok()).map_or(0, |(_, len)| *len);
                entry.len = len.max(64 << 10);
                self.len += entry.len;
            }
            Some(entry) if Arc::ptr_eq(&entry.piece, piece) => {
                self.entries.remove(&key);
            }
            // The handle has been dropped.
            _ => {}
        }
        while self.len > CACHE_LEN_MAX {
            let decoded_entries = self.entries.iter().filter(|(_, entry)| entry.len > 0);
            let Some(oldest) = decoded_entries.min_by_key(|(_, entry)| entry.last_used).map(|(key, _)| *key) else {
                return;
            };
            self.len -= self.entries.remove(&oldest).map_or(0, |entry| entry.len);
        }
    }
}

fn clone_error(error: &SlideError) -> SlideError {
    match error {
        SlideError::NotASlide(why) => SlideError::NotASlide(why.clone()),
        SlideError::Unsupported(why) => SlideError::Unsupported(why.clone()),
        SlideError::Damaged(why) => SlideError::Damaged(why.clone()),
        SlideError::Outside(why) => SlideError::Outside(why.clone()),
        SlideError::TooLarge(why) => SlideError::TooLarge(why.clone()),
        SlideError::BadProfile(why) => SlideError::BadProfile(why.clone()),
        SlideError::Io(error) => SlideError::Io(std::io::Error::new(error.kind(), error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{sync::Barrier, sync::atomic::AtomicUsize, thread, time::Duration};

    fn usage(handle: &CacheHandle) -> (usize, usize) {
        let cache = cache();
        let mine = cache.entries.iter().filter(|((id, _), _)| *id == handle.id);
        mine.fold((0, 0), |(count, len), (_, entry)| (count + 1, len + entry.len))
    }

    #[test]
    fn concurrent_requests_decode_once() {
        let (handle, decodes, start) = (CacheHandle::new(), AtomicUsize::new(0), Barrier::new(16));
        thread::scope(|scope| {
            for _ in 0..16 {
                scope.spawn(|| {
                    start.wait();
                    let piece = handle.get(7, 100, || {
                        decodes.fetch_add(1, Ordering::Relaxed);
                        thread::sleep(Duration::from_millis(20));
                        Ok(Rgb::white(10, 10))
                    });
                    assert_eq!(piece.unwrap().width, 10);
                });
            }
        });
        assert_eq!(decodes.into_inner(), 1);
        assert_eq!(usage(&handle), (1, 64 << 10), "small pieces are counted as if they were larger");
    }

    #[test]
    fn entries_are_evicted_at_the_limit_and_when_the_handle_is_dropped() {
        let handle = CacheHandle::new();
        let side = 2048;
        let len = side as usize * side as usize * 3;
        let pieces = (CACHE_LEN_MAX / len + 3) as u64;
        for number in 0..pieces {
            handle.get(number, 1, || Ok(Rgb::white(side, side))).unwrap();
            // Repeated use keeps the first piece cached.
            handle.get::<Rgb>(0, 1, || panic!("the piece was evicted")).unwrap();
        }
        assert!(usage(&handle).1 <= CACHE_LEN_MAX && cache().len <= CACHE_LEN_MAX);
        let id = handle.id;
        drop(handle);
        assert!(cache().entries.keys().all(|(keeper, _)| *keeper != id));
    }

    #[test]
    fn decoding_errors_are_cached_and_io_errors_are_retried() {
        let handle = CacheHandle::new();
        let damaged = || Err(SlideError::Damaged("torn".into()));
        assert!(handle.get::<Rgb>(0, 1, damaged).unwrap_err().to_string().contains("torn"));
        assert!(handle.get::<Rgb>(0, 1, || panic!("tried again")).unwrap_err().to_string().contains("torn"));
        let read = || Err(SlideError::Io(std::io::ErrorKind::TimedOut.into()));
        assert!(matches!(handle.get::<Rgb>(1, 1, read), Err(SlideError::Io(_))));
        assert!(handle.get(1, 1, || Ok(Rgb::white(1, 1))).is_ok());
    }
}
