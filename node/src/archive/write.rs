//! Writes one replica to an archive, and verifies it there.

use super::store::{Archive, ArchiveError, FILE, LEAVES, object};
use crate::{
    blobs::{
        Blob,
        hash_tree::{self, LEAF_LEN},
    },
    pixels::PixelEngine,
    spawn_helpers::blocking,
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use microtome_proto::internal::ArchiveManifest;
use object_store::{MultipartUpload, ObjectStoreExt as _};
use std::{
    io,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio_util::sync::CancellationToken;

/// S3 requires parts of at least 5 MiB, and allows 10,000.
const PART_LEN_MIN: u64 = 8 << 20;
const PARTS_MAX: u64 = 10_000;
/// Parts in transfer at once.
const CONCURRENT_PARTS: usize = 3;

/// An object that is made from the replica.
#[derive(Clone, Copy)]
enum ReplicaObject {
    File,
    Leaves,
}

impl ReplicaObject {
    const fn name(self) -> &'static str {
        match self {
            Self::File => FILE,
            Self::Leaves => LEAVES,
        }
    }

    fn len(self, blob: &Blob) -> u64 {
        match self {
            Self::File => blob.len(),
            Self::Leaves => hash_tree::group_count(blob.len()) * LEAF_LEN,
        }
    }

    /// Reads and verifies a range from the replica.
    async fn read(self, blob: &Arc<Blob>, range: Range<u64>) -> io::Result<Bytes> {
        let blob = Arc::clone(blob);
        let read = move || match self {
            Self::File => {
                let mut bytes = vec![0; (range.end - range.start) as usize];
                blob.read_exact_at(&mut bytes, range.start).map(|()| bytes)
            }
            Self::Leaves => blob.leaves(range.start / LEAF_LEN..range.end / LEAF_LEN),
        };
        blocking(read).await.map(Bytes::from)
    }
}

pub(super) struct ArchiveWrite<'a> {
    pub(super) archive: Archive,
    pub(super) blob: Arc<Blob>,
    pub(super) manifest: &'a ArchiveManifest,
    /// Bytes written plus bytes verified.
    pub(super) progress: &'a AtomicU64,
    pub(super) cancel: &'a CancellationToken,
}

impl ArchiveWrite<'_> {
    /// Returns once the archive has a verified copy. One that is already there is verified again, and replaced if damaged.
    pub(super) async fn run(&self, pixels: &PixelEngine) -> Result<(), ArchiveError> {
        let id = &self.manifest.material;
        self.archive.delete_temporary_files(id).await?;
        for kind in [ReplicaObject::Leaves, ReplicaObject::File] {
            if self.verify(kind).await? {
                continue;
            }
            if self.archive.manifest(id).await.is_ok_and(|existing| existing.blake3 != self.manifest.blake3) {
                let cause = format!("the archive has another file as {id}: each cluster needs its own archive");
                return Err(ArchiveError::Failed(cause));
            }
            self.progress.store(0, Ordering::Relaxed);
            self.upload(kind).await?;
            if !self.verify(kind).await? {
                let cause = format!("the archive returns other bytes for {id}/{} than were written", kind.name());
                return Err(ArchiveError::Failed(cause));
            }
        }
        let previews = pixels.previews(Arc::clone(&self.blob)).await;
        for (preview, jpeg) in previews.map_err(|problem| ArchiveError::Failed(problem.detail))? {
            self.archive.put_preview(id, preview, jpeg).await?;
        }
        self.archive.put_manifest(self.manifest).await
    }

    fn parts(&self, kind: ReplicaObject) -> impl Iterator<Item = Range<u64>> + use<> {
        let len = kind.len(&self.blob);
        let part_len = len.div_ceil(PARTS_MAX).max(1).next_multiple_of(PART_LEN_MIN);
        (0..len.div_ceil(part_len)).map(move |index| index * part_len..len.min((index + 1) * part_len))
    }

    fn advance(&self, bytes: usize) -> Result<(), ArchiveError> {
        self.progress.fetch_add(bytes as u64, Ordering::Relaxed);
        if self.cancel.is_cancelled() {
            Err(ArchiveError::Failed("the transfer was cancelled".to_owned()))
        } else {
            Ok(())
        }
    }

    async fn upload(&self, kind: ReplicaObject) -> Result<(), ArchiveError> {
        let (path, len) = (object(&self.manifest.material, kind.name()), kind.len(&self.blob));
        if len <= PART_LEN_MIN {
            self.archive.objects.put(&path, kind.read(&self.blob, 0..len).await?.into()).await?;
            return self.advance(len as usize);
        }
        let mut upload = self.archive.objects.put_multipart(&path).await?;
        let uploaded = self.upload_parts(kind, &mut *upload).await;
        if uploaded.is_err() {
            // The parts would take up space in the archive. The first error is the one to report.
            let _ = upload.abort().await;
        }
        uploaded
    }

    async fn upload_parts(&self, kind: ReplicaObject, upload: &mut dyn MultipartUpload) -> Result<(), ArchiveError> {
        let mut sending = tokio::task::JoinSet::new();
        let mut parts = self.parts(kind);
        loop {
            if sending.len() < CONCURRENT_PARTS
                && let Some(range) = parts.next()
            {
                let bytes = kind.read(&self.blob, range).await?;
                let (len, sent) = (bytes.len(), upload.put_part(bytes.into()));
                sending.spawn(async move { sent.await.map(|()| len) });
            } else if let Some(sent) = sending.join_next().await {
                self.advance(sent.map_err(io::Error::other)??)?;
            } else {
                return Ok(upload.complete().await.map(drop)?);
            }
        }
    }

    /// Returns whether the archive has the object with the right hash.
    async fn verify(&self, kind: ReplicaObject) -> Result<bool, ArchiveError> {
        let path = object(&self.manifest.material, kind.name());
        match self.archive.prepare_verification(&path).await {
            Ok(len) if len == kind.len(&self.blob) => {}
            Ok(_) | Err(ArchiveError::Missing(_)) => return Ok(false),
            Err(error) => return Err(error),
        }
        let reads = stream::iter(self.parts(kind)).map(|range| self.archive.objects.get_range(&path, range));
        let mut reads = reads.buffered(CONCURRENT_PARTS);
        let (mut file, mut spine) = (blake3::Hasher::new(), hash_tree::SpineBuilder::new(self.blob.len()));
        while let Some(bytes) = reads.next().await.transpose()? {
            self.advance(bytes.len())?;
            (file, spine) = blocking(move || {
                match kind {
                    ReplicaObject::File => _ = file.update(&bytes),
                    ReplicaObject::Leaves => {
                        hash_tree::from_bytes(&bytes).into_iter().for_each(|leaf| spine.push(leaf));
                    }
                }
                Ok((file, spine))
            })
            .await?;
        }
        let hash = match kind {
            ReplicaObject::File => Some(*file.finalize().as_bytes()),
            ReplicaObject::Leaves => spine.finish().map(|spine| hash_tree::root(&spine)),
        };
        Ok(hash.is_some() && hash == crate::blobs::parse_hash(&self.manifest.blake3))
    }
}
