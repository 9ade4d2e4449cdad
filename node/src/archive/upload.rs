//! Writes one large object in parts. In a bucket, `NAME.upload` lists the accepted parts, so that any node can resume.

use super::{
    age::FileCipher,
    error::{ArchiveError, if_intact},
    job::JobProgress,
    location::{Location, Storage},
    object_source::{ObjectKind, ObjectSource},
};
use crate::spawn_helpers::blocking;
use bytes::Bytes;
use futures_util::{
    StreamExt as _,
    stream::{self, FuturesUnordered},
};
use microtome_proto::internal::VersionedManifest;
use object_store::{
    ObjectStoreExt as _,
    multipart::{MultipartStore, PartId},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, io, ops::Range, sync::Arc};

/// S3 requires parts of at least 5 MiB, and allows 10,000.
const PART_LEN_MIN: u64 = 8 << 20;
const PARTS_MAX: u64 = 10_000;
/// Parts in transfer at once.
pub(super) const CONCURRENT_PARTS: usize = 3;
/// How often the list of parts is saved during one upload.
const SAVES_MAX: usize = 50;

/// Splits an object into parts. An empty one has one part.
pub(super) fn parts(len: u64) -> Vec<Range<u64>> {
    let part_len = len.div_ceil(PARTS_MAX).max(1).next_multiple_of(PART_LEN_MIN);
    (0..len.div_ceil(part_len).max(1)).map(|index| index * part_len..len.min((index + 1) * part_len)).collect()
}

#[derive(Serialize, Deserialize)]
struct UnfinishedUpload {
    id: String,
    /// The age header, or empty.
    header: Vec<u8>,
    /// See [`ObjectUpload::tag`].
    tag: String,
    /// The server's receipts, by index.
    parts: BTreeMap<usize, String>,
}

fn upload_object(name: &str) -> String {
    format!("{name}.upload")
}

impl Location {
    async fn unfinished_upload(&self, name: &str) -> Result<Option<UnfinishedUpload>, ArchiveError> {
        let json = if_intact(self.plain().read_small(&upload_object(name)).await)?;
        Ok(json.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    /// Frees the parts of an unfinished upload, if there is one.
    pub(super) async fn abort_upload(&self, name: &str) -> Result<(), ArchiveError> {
        let Storage::Bucket(bucket) = &self.storage else { return Ok(()) };
        if let Some(upload) = self.unfinished_upload(name).await? {
            // The server may have dropped it already.
            let _ = bucket.abort_multipart(&self.path(name), &upload.id).await;
        }
        self.plain().delete(&upload_object(name)).await
    }
}

pub(super) struct ObjectUpload<'a> {
    pub(super) to: &'a Location,
    pub(super) name: String,
    pub(super) kind: ObjectKind,
    pub(super) source: &'a ObjectSource,
    pub(super) manifest: &'a VersionedManifest,
    pub(super) progress: &'a JobProgress,
}

/// `None` if the archive is not encrypted.
type Encryption = Option<Arc<FileCipher>>;

impl ObjectUpload<'_> {
    pub(super) async fn run(&self) -> Result<(), ArchiveError> {
        let cipher = self.to.keys.as_ref().map(|keys| FileCipher::create(&[keys.recipient])).transpose()?.map(Arc::new);
        let len = self.kind.len(self.manifest.size);
        let parts = parts(cipher.as_ref().map_or(len, |cipher| cipher.sealed_len(len)));
        match (&parts[..], &self.to.storage) {
            ([whole], _) => {
                let bytes = self.read(cipher, whole.clone()).await?;
                Ok(self.to.objects.put(&self.to.path(&self.name), bytes.into()).await.map(drop)?)
            }
            (_, Storage::Folder(_)) => self.write_to_folder(cipher, parts).await,
            (_, Storage::Bucket(bucket)) => self.write_to_bucket(&**bucket, cipher, parts).await,
        }
    }

    /// Returns a range of the object as it is stored.
    async fn read(&self, cipher: Encryption, range: Range<u64>) -> Result<Bytes, ArchiveError> {
        self.progress.transfer(range.end - range.start).await?;
        let Some(cipher) = cipher else { return self.source.read(self.kind, range).await };
        let len = self.kind.len(self.manifest.size);
        let plain = self.source.read(self.kind, cipher.plain_range(&range, len)).await?;
        Ok(blocking(move || cipher.encrypt_range(&plain, &range, len)).await?.into())
    }

    /// After an error, the library removes the temporary file.
    async fn write_to_folder(&self, cipher: Encryption, parts: Vec<Range<u64>>) -> Result<(), ArchiveError> {
        let mut file = self.to.objects.put_multipart(&self.to.path(&self.name)).await?;
        let mut reads = stream::iter(parts).map(|range| self.read(cipher.clone(), range)).buffered(CONCURRENT_PARTS);
        while let Some(bytes) = reads.next().await {
            file.put_part(bytes?.into()).await?;
        }
        Ok(file.complete().await.map(drop)?)
    }

    async fn write_to_bucket(
        &self,
        bucket: &dyn MultipartStore,
        cipher: Encryption,
        parts: Vec<Range<u64>>,
    ) -> Result<(), ArchiveError> {
        let (mut upload, cipher) = self.resume_or_start(bucket, cipher).await?;
        let (path, id, save_every) = (&self.to.path(&self.name), &upload.id.clone(), parts.len().div_ceil(SAVES_MAX));
        let send = |index, range, cipher| async move {
            let part = bucket.put_part(path, id, index, self.read(cipher, range).await?.into()).await?;
            Ok::<_, ArchiveError>((index, part.content_id))
        };
        let (mut parts, mut sending, mut failure) = (parts.into_iter().enumerate(), FuturesUnordered::new(), None);
        // After a failure, the parts that are under way still arrive and count.
        loop {
            if failure.is_none()
                && sending.len() < CONCURRENT_PARTS
                && let Some((index, range)) = parts.next()
            {
                if upload.parts.contains_key(&index) {
                    self.progress.advance(range.end - range.start)?;
                } else {
                    sending.push(send(index, range, cipher.clone()));
                }
                continue;
            }
            match sending.next().await {
                Some(Ok((index, receipt))) => drop(upload.parts.insert(index, receipt)),
                Some(Err(error)) => failure = Some(error),
                None => break,
            }
            if failure.is_some() || upload.parts.len() % save_every == 0 {
                // Without the list, some parts are only sent again.
                let _ = self.save(&upload).await;
            }
        }
        let error = match failure {
            // A lifecycle rule has aborted the upload.
            Some(error @ ArchiveError::Missing(_)) => error,
            Some(error) => return Err(error),
            None => {
                let receipts = upload.parts.into_values().map(|content_id| PartId { content_id }).collect();
                match bucket.complete_multipart(path, id, receipts).await {
                    Ok(_) => return self.to.plain().delete(&upload_object(&self.name)).await,
                    Err(error) => error.into(),
                }
            }
        };
        if !error.is_throttling() {
            // The first error is the one to report.
            let _ = self.to.abort_upload(&self.name).await;
        }
        Err(error)
    }

    async fn resume_or_start(
        &self,
        bucket: &dyn MultipartStore,
        cipher: Encryption,
    ) -> Result<(UnfinishedUpload, Encryption), ArchiveError> {
        match self.to.unfinished_upload(&self.name).await? {
            Some(upload) if !upload.parts.is_empty() && upload.tag.parse().ok() == Some(self.tag(&upload.header)) => {
                let cipher = self.to.keys.as_ref().map(|keys| FileCipher::open(&upload.header, keys)).transpose()?;
                return Ok((upload, cipher.map(Arc::new)));
            }
            Some(_) => self.to.abort_upload(&self.name).await?,
            None => {}
        }
        let header = cipher.as_ref().map(|cipher| cipher.header().to_vec()).unwrap_or_default();
        let id = bucket.create_multipart(&self.to.path(&self.name)).await?;
        let upload = UnfinishedUpload { id, tag: self.tag(&header).to_string(), header, parts: BTreeMap::new() };
        self.save(&upload).await?;
        Ok((upload, cipher))
    }

    /// Binds a header to the contents, so that whoever can write to the bucket cannot have them encrypted with another.
    fn tag(&self, header: &[u8]) -> blake3::Hash {
        let bytes = [self.manifest.blake3.as_bytes(), self.name.as_bytes(), header].concat();
        self.to.keys.as_ref().map_or_else(|| blake3::hash(&bytes), |keys| keys.tag(&bytes))
    }

    async fn save(&self, upload: &UnfinishedUpload) -> Result<(), ArchiveError> {
        let json = serde_json::to_vec(upload).map_err(io::Error::other)?;
        self.to.plain().put_small(&upload_object(&self.name), &json).await
    }
}
