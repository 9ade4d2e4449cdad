//! Keeps blocks of distant files on the node's disk. They are verified when they are read, like the files themselves.

use crate::{spawn_helpers::blocking, storage::disk::DiskSpace};
use bytes::Bytes;
use moka::{future::Cache, policy::EvictionPolicy};
use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::PathBuf,
    sync::Arc,
};

/// A row of a screen's tiles usually lies in one block, and a request costs more time than this many bytes.
pub(super) const BLOCK_LEN: u64 = 1 << 20;
/// What the smallest block takes on disk.
const PAGE_LEN: u32 = 4096;

/// A digest that names a file, and the number of the block.
type BlockKey = (blake3::Hash, u64);

pub(super) struct BlockCache {
    folder: PathBuf,
    space: Arc<DiskSpace>,
    blocks: Cache<BlockKey, Arc<Block>>,
}

pub(super) enum Block {
    OnDisk {
        path: PathBuf,
        len: u32,
    },
    /// The disk has no room, so it serves only those who waited for it.
    InMemory(Bytes),
}

impl Block {
    /// Blocks.
    pub(super) fn read(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        match self {
            Self::OnDisk { path, .. } => File::open(path)?.read_exact_at(buf, offset),
            Self::InMemory(bytes) => microtome_slide::ReadAt::read_exact_at(&**bytes, buf, offset),
        }
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        if let Self::OnDisk { path, .. } = self {
            let _ = fs::remove_file(path);
        }
    }
}

impl BlockCache {
    /// Begins empty. Blocks.
    pub(super) fn new(folder: PathBuf, bytes_max: u64, space: &Arc<DiskSpace>) -> Self {
        let _ = fs::remove_dir_all(&folder);
        let weight = |_: &BlockKey, block: &Arc<Block>| match **block {
            Block::OnDisk { len, .. } => len.next_multiple_of(PAGE_LEN),
            Block::InMemory(_) => 0,
        };
        let blocks =
            Cache::builder().max_capacity(bytes_max).weigher(weight).eviction_policy(EvictionPolicy::lru()).build();
        Self { folder, space: Arc::clone(space), blocks }
    }

    /// Readers of one block share one `fetch`.
    pub(super) async fn get(
        &self,
        key: BlockKey,
        fetch: impl Future<Output = io::Result<Bytes>>,
    ) -> io::Result<Arc<Block>> {
        let load = async { self.store(fetch.await?).await };
        let entry = self
            .blocks
            .entry(key)
            .or_try_insert_with(Box::pin(load))
            .await
            .map_err(|error| io::Error::new(error.kind(), error))?;
        if entry.is_fresh() {
            if matches!(**entry.value(), Block::InMemory(_)) {
                self.blocks.invalidate(&key).await;
            }
            self.blocks.run_pending_tasks().await;
        }
        Ok(entry.into_value())
    }

    async fn store(&self, bytes: Bytes) -> io::Result<Arc<Block>> {
        let folder = self.folder.clone();
        let space = Arc::clone(&self.space);
        blocking(move || {
            let path = folder.join(format!("{:032x}", rand::random::<u128>()));
            let is_written = space.try_reserve(bytes.len() as u64).is_ok()
                && fs::create_dir_all(folder).is_ok()
                && fs::write(&path, &bytes).is_ok();
            let on_disk = Block::OnDisk { path, len: bytes.len() as u32 };
            Ok(Arc::new(if is_written { on_disk } else { Block::InMemory(bytes) }))
        })
        .await
    }
}
