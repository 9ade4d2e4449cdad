//! Decides by content whether a file is an earlier upload, or continues one. Scanners reuse names, sizes and dates.

use super::{FolderWatcher, file_completeness::open_slide, processed_files_log::WatchRecord};
use crate::{
    ClientError, FileSource, Source,
    old_data::watch_logs::is_unchanged_since_log,
    transfer::{folder_reading::FolderItem, put::upload::hash_of_start, slide_files::SlideFiles},
};
use anyhow::Context as _;
use microtome_proto::{Code, MaterialId};
use std::sync::Arc;

impl FolderWatcher<'_> {
    /// Returns the record of this file if it has been uploaded, and notes its present name and change time.
    pub(super) async fn find_uploaded(&mut self, item: &FolderItem) -> anyhow::Result<Option<WatchRecord>> {
        // A share that is mounted again may give its files other inodes.
        let from_same_path = || {
            self.records
                .last_from(&item.path.display().to_string())
                .filter(|last| last.version.size == item.version.size)
        };
        let Some(record) = self.records.get(&item.version).or_else(from_same_path).cloned() else { return Ok(None) };
        if record.version == item.version {
            return self.follow_rename(item, record).await.map(Some);
        }
        let hash = self.hash(item, &record.parts, u64::MAX).await?;
        let is_same = match self.uploaded_hash(&record).await? {
            Some(uploaded) => uploaded == hash,
            // An earlier release has uploaded it, and the material is gone. It must not come back with an upgrade.
            None => {
                record.version == item.version.without_change_time()
                    && is_unchanged_since_log(&record.version, &item.version, self.records.written)
            }
        };
        if !is_same {
            return Ok(None);
        }
        let replaces = record.replaces.filter(|_| record.version.changed != 0);
        let record = WatchRecord { version: item.version.clone(), fingerprint: Some(hash), replaces, ..record };
        self.records.write(record.clone())?;
        self.follow_rename(item, record).await.map(Some)
    }

    /// Returns an earlier upload from the same path, if the file begins with all its bytes. For a slide, the cluster compares.
    pub(super) async fn find_beginning(&self, item: &FolderItem) -> anyhow::Result<Option<MaterialId>> {
        let last = self.records.last_from(&item.path.display().to_string());
        let Some(record) = last.filter(|last| last.version.size < item.version.size) else { return Ok(None) };
        if !item.parts.is_empty() {
            return Ok(Some(record.material.clone()));
        }
        let is_beginning = self.uploaded_hash(record).await? == Some(self.hash(item, &[], record.version.size).await?);
        Ok(is_beginning.then(|| record.material.clone()))
    }

    /// Hashes the first `len` bytes of a file, or of a slide's archive.
    pub(super) async fn hash(&self, item: &FolderItem, parts: &[String], len: u64) -> anyhow::Result<String> {
        let path = self.options.folder.join(&item.path);
        let failed = || format!("cannot read {}", path.display());
        let source: Arc<dyn Source> = match self.slide(item, parts).await? {
            Some(slide) => Arc::new(slide),
            None => Arc::new(FileSource::open(&path)?),
        };
        hash_of_start(source, len).await.with_context(failed)
    }

    /// Returns the archive as it was made with these parts, or `None` for a single file.
    pub(super) async fn slide(&self, item: &FolderItem, parts: &[String]) -> anyhow::Result<Option<SlideFiles>> {
        if item.parts.is_empty() {
            return Ok(None);
        }
        let root = self.options.folder.clone();
        let task_item = item.clone();
        let slide = tokio::task::spawn_blocking(move || open_slide(&root, &task_item)).await?;
        let failed = || format!("cannot read {}", self.options.folder.join(&item.path).display());
        Ok(Some(slide.map_err(anyhow::Error::msg).with_context(failed)?.with_context(failed)?.archived_with(parts)))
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
