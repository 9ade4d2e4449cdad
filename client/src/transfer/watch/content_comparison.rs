//! Decides by content whether a file is an earlier upload, or continues one. Scanners reuse names, sizes and dates.

use super::{FolderWatcher, file_completeness::open_slide, processed_files_log::WatchRecord, slide_groups::WatchItem};
use crate::{ClientError, FileSource, Source, transfer::put::upload::hash_of_start};
use anyhow::Context as _;
use microtome_proto::{Code, MaterialId};
use std::sync::Arc;

impl FolderWatcher<'_> {
    /// Returns the record of this file if it has been uploaded, and notes its present name and change time.
    pub(super) async fn find_uploaded(&mut self, item: &WatchItem) -> anyhow::Result<Option<WatchRecord>> {
        let Some(record) = self.records.get(&item.version).cloned() else { return Ok(None) };
        if record.version == item.version {
            return Ok(Some(record));
        }
        let hash = self.hash(item, u64::MAX).await?;
        let is_same = match self.uploaded_hash(&record).await? {
            Some(uploaded) => uploaded == hash,
            // An earlier release has uploaded it, and the material is gone. It must not come back with an upgrade.
            None => record.version.changed == 0 && item.version.changed <= self.records.written,
        };
        if !is_same {
            return Ok(None);
        }
        let replaces = record.replaces.filter(|_| record.version.changed != 0);
        let (path, version) = (item.path.display().to_string(), item.version.clone());
        let record = WatchRecord { path, version, fingerprint: Some(hash), replaces, ..record };
        self.records.write(record.clone())?;
        Ok(Some(record))
    }

    /// Returns an earlier upload from the same path, if the file begins with all its bytes.
    pub(super) async fn find_beginning(&self, item: &WatchItem) -> anyhow::Result<Option<MaterialId>> {
        let shorter = self.records.find_shorter(&item.path.display().to_string(), item.version.size);
        let Some(record) = shorter.filter(|_| item.parts.is_empty()) else { return Ok(None) };
        let is_beginning = self.uploaded_hash(record).await? == Some(self.hash(item, record.version.size).await?);
        Ok(is_beginning.then(|| record.material.clone()))
    }

    /// Hashes the first `len` bytes of a file, or of a slide's archive.
    pub(super) async fn hash(&self, item: &WatchItem, len: u64) -> anyhow::Result<String> {
        let path = self.options.folder.join(&item.path);
        let failed = || format!("cannot read {}", path.display());
        let source: Arc<dyn Source> = if item.parts.is_empty() {
            Arc::new(FileSource::open(&path)?)
        } else {
            let (root, item) = (self.options.folder.clone(), item.clone());
            let slide = tokio::task::spawn_blocking(move || open_slide(&root, &item)).await?;
            Arc::new(slide.map_err(anyhow::Error::msg).with_context(failed)?.with_context(failed)?)
        };
        hash_of_start(source, len).await.with_context(failed)
    }

    async fn uploaded_hash(&self, record: &WatchRecord) -> Result<Option<String>, ClientError> {
        if record.version.changed != 0 && record.fingerprint.is_some() {
            return Ok(record.fingerprint.clone());
        }
        match self.context.client.material(&record.material).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Forbidden)) => Ok(None),
            material => Ok(material?.blake3),
        }
    }
}
