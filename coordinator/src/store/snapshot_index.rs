//! Reads single records and ranges from a snapshot file.
//!
//! The records are divided into blocks. Memory holds each block's first key and checksum, about a hundredth of the file.
//! Everything else is left to the page cache.

use super::snapshot_format::{damaged, read_encoded_record, split_record};
use crate::core::data::{
    encoding::stored_records::StateError,
    state::reader::{ScanEntry, StateReader, has_prefix},
};
use parking_lot::Mutex;
use std::{
    fmt,
    fs::File,
    io::{self, Read},
    iter,
    os::unix::fs::FileExt as _,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// A block is at most this long, unless it has only one record.
const BLOCK_LEN: usize = 4096;
/// Number of blocks that are kept in memory.
const CACHE_SLOTS: usize = 512;

type BlockBytes = Arc<Vec<u8>>;

struct Block {
    offset: u64,
    /// Where its first key starts in [`SnapshotIndex::keys`].
    key_start: usize,
    key_len: u32,
    /// The file's hash is verified only when it is opened.
    crc: u32,
}

pub(super) struct SnapshotIndex {
    file: Arc<File>,
    blocks: Vec<Block>,
    keys: Vec<u8>,
    /// The offset after the last block.
    end: u64,
    /// A block's number decides its slot.
    cache: Vec<Mutex<Option<(usize, BlockBytes)>>>,
    is_damaged: AtomicBool,
}

impl SnapshotIndex {
    /// Indexes `count` records, which `records` reads from `offset` of `file` on.
    pub(super) fn build(file: Arc<File>, offset: u64, count: u64, records: &mut impl Read) -> io::Result<Self> {
        let cache = iter::repeat_with(Mutex::default).take(CACHE_SLOTS).collect();
        let mut index =
            Self { file, blocks: Vec::new(), keys: Vec::new(), end: offset, cache, is_damaged: AtomicBool::new(false) };
        let (mut block, mut previous) = (Vec::new(), 0);
        for _ in 0..count {
            let start = block.len();
            read_encoded_record(records, &mut block)?;
            if start > 0 && split_record(&block[previous..])?.0 >= split_record(&block[start..])?.0 {
                return Err(damaged("its keys are not in order"));
            }
            previous = start;
            if start > 0 && block.len() > BLOCK_LEN {
                index.push(&block[..start])?;
                block.drain(..start);
                previous = 0;
            }
        }
        if !block.is_empty() {
            index.push(&block)?;
        }
        Ok(index)
    }

    pub(super) fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    fn push(&mut self, block: &[u8]) -> io::Result<()> {
        let (key, ..) = split_record(block)?;
        let (key_start, key_len) = (self.keys.len(), key.len() as u32);
        self.blocks.push(Block { offset: self.end, key_start, key_len, crc: crc32fast::hash(block) });
        self.keys.extend_from_slice(key);
        self.end += block.len() as u64;
        Ok(())
    }

    /// Returns the number of the last block that does not start after `key`.
    fn block_of(&self, key: &[u8]) -> Option<usize> {
        let first_key = |block: &Block| &self.keys[block.key_start..][..block.key_len as usize];
        self.blocks.partition_point(|block| first_key(block) <= key).checked_sub(1)
    }

    fn read(&self, number: usize) -> io::Result<BlockBytes> {
        let Block { offset, crc, .. } = self.blocks[number];
        let end = self.blocks.get(number + 1).map_or(self.end, |next| next.offset);
        let mut bytes = vec![0; (end - offset) as usize];
        if self.file.read_exact_at(&mut bytes, offset).is_err() || crc32fast::hash(&bytes) != crc {
            self.is_damaged.store(true, Ordering::Relaxed);
            return Err(damaged(&format!("the snapshot is damaged at byte {offset}")));
        }
        Ok(Arc::new(bytes))
    }

    fn read_cached(&self, number: usize) -> io::Result<BlockBytes> {
        let slot = &self.cache[number % CACHE_SLOTS];
        if let Some((_, bytes)) = slot.lock().as_ref().filter(|(cached, _)| *cached == number) {
            return Ok(Arc::clone(bytes));
        }
        let bytes = self.read(number)?;
        if bytes.len() <= BLOCK_LEN {
            *slot.lock() = Some((number, Arc::clone(&bytes)));
        }
        Ok(bytes)
    }

    fn find(&self, wanted: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let Some(number) = self.block_of(wanted) else { return Ok(None) };
        let block = self.read_cached(number)?;
        let mut rest = block.as_slice();
        while !rest.is_empty() {
            let (key, record, after) = split_record(rest)?;
            if key >= wanted {
                return Ok((key == wanted).then(|| record.to_vec()));
            }
            rest = after;
        }
        Ok(None)
    }
}

impl StateReader for SnapshotIndex {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.find(key).map_err(|error| StateError::Store(error.to_string()))
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        let after = after.filter(|after| *after >= prefix);
        let first = self.block_of(after.unwrap_or(prefix)).unwrap_or(0);
        let (prefix, after) = (prefix.to_vec(), after.map(<[u8]>::to_vec));
        let (mut numbers, mut block, mut at) = (first..self.blocks.len(), BlockBytes::default(), 0);
        let mut has_begun = false;
        let mut next = move || -> io::Result<_> {
            loop {
                if at == block.len() {
                    let Some(number) = numbers.next() else { return Ok(None) };
                    // A long scan must not empty the cache.
                    (block, at) = (if number <= first + 1 { self.read_cached(number) } else { self.read(number) }?, 0);
                }
                let (key, record, rest) = split_record(&block[at..])?;
                at = block.len() - rest.len();
                has_begun = has_begun || after.as_deref().map_or(key >= prefix.as_slice(), |after| key > after);
                if has_begun {
                    return Ok(has_prefix(key, &prefix).then(|| (key.to_vec(), record.to_vec())));
                }
            }
        };
        Box::new(iter::from_fn(move || next().map_err(|error| StateError::Store(error.to_string())).transpose()).fuse())
    }
}

impl fmt::Debug for SnapshotIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an index of {} blocks", self.blocks.len())
    }
}
