//! Keeps the properties of a file's objects as compressed text, because only those of a clicked shape are ever read.

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use std::io::{self, Read as _, Write as _};

const BLOCK_LEN: usize = 256 << 10;
/// JSON cannot contain it.
const SEPARATOR: char = '\0';

#[derive(Default)]
pub(super) struct PropertyStore {
    /// Each with the number of the first object after it.
    blocks: Vec<(u32, Box<[u8]>)>,
    blocks_len: usize,
    pending: String,
    objects: u32,
}

impl PropertyStore {
    pub(super) const fn memory_len(&self) -> usize {
        self.blocks_len + self.pending.len()
    }

    /// Objects are numbered in the order in which they are added.
    pub(super) fn add(&mut self, properties: &str) -> io::Result<()> {
        self.pending.push_str(properties);
        self.pending.push(SEPARATOR);
        self.objects += 1;
        if self.pending.len() >= BLOCK_LEN {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(self.pending.as_bytes())?;
            let block = encoder.finish()?;
            self.blocks_len += block.len();
            self.blocks.push((self.objects, block.into()));
            self.pending.clear();
        }
        Ok(())
    }

    pub(super) fn get(&self, object: u32) -> Option<String> {
        let nth = self.blocks.partition_point(|(end, _)| *end <= object);
        let first = self.blocks[..nth].last().map_or(0, |(end, _)| *end);
        let mut text = String::new();
        match self.blocks.get(nth) {
            Some((_, block)) => _ = DeflateDecoder::new(&block[..]).read_to_string(&mut text).ok()?,
            None => text.push_str(&self.pending),
        }
        text.split_terminator(SEPARATOR).nth((object - first) as usize).map(str::to_owned)
    }
}
