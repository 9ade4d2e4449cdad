//! Keeps the cluster in step with files that were uploaded before: follows their renames, and sends lost ones again.

use super::{FolderWatcher, WatchRecord};
use crate::transfer::{
    folder_reading::{FileVersion, FolderItem},
    keys_from_file_names::derived_key,
    put::{self, PutOptions, StorageOptions, renames::is_gone, upload::UploadedFile},
    slide_files::SlideFiles,
};
use microtome_proto::{Code, MaterialId, arrival::RenameFile};
use std::{collections::HashMap, path::Path};

impl FolderWatcher<'_> {
    pub(super) async fn send(
        &self,
        item: &FolderItem,
        slide: Option<SlideFiles>,
        continues: Option<MaterialId>,
    ) -> anyhow::Result<UploadedFile> {
        let store = StorageOptions { case: self.options.case.clone(), ..StorageOptions::default() };
        let options = PutOptions { space: self.options.space.clone(), store, ..PutOptions::default() };
        let past = put::FilePast { path: key_of(&item.path, item), continues };
        Box::pin(put::send_file(self.context, &options, &self.options.folder.join(&item.path), slide, past)).await
    }

    /// A second hard link is no rename. Another file may have taken the former path.
    pub(super) fn is_renamed(&self, item: &FolderItem, record: &WatchRecord) -> bool {
        if record.path == item.path.to_string_lossy() {
            return false;
        }
        let mut former = self.options.folder.join(&record.path);
        let mut version = &item.version;
        if let Some((part, own)) = item.parts.iter().find(|(part, _)| part.starts_with(&item.path)) {
            former.extend(part.components().skip(item.path.components().count()));
            version = own;
        }
        match former.metadata() {
            Ok(now) => FileVersion::of(&former, &now).inode != version.inode,
            Err(_) => is_gone(&former),
        }
    }

    pub(super) async fn follow_rename(
        &mut self,
        item: &FolderItem,
        mut record: WatchRecord,
    ) -> anyhow::Result<WatchRecord> {
        if !self.is_renamed(item, &record) {
            return Ok(record);
        }
        if let Some(space) = &self.options.space
            && let Some(hash) = record.fingerprint.clone()
            && let Some((from, to)) = key_of(Path::new(&record.path), item).zip(key_of(&item.path, item))
        {
            let is_renamed = self.context.client.rename_file(space, &RenameFile::new(from, to, hash)).await?;
            let result = if is_renamed {
                "its key is changed to match, but a slide that is already in a case keeps its name and case"
            } else {
                "the stored file is not renamed"
            };
            self.context.note(&format!("{} was sent as {}: {result}", item.path.display(), record.path));
        }
        record.path = item.path.display().to_string();
        self.records.write(record.clone())?;
        Ok(record)
    }

    /// Returns the uploaded files whose materials have lost their bytes.
    pub(super) async fn find_lost<'i>(
        &self,
        items: &'i [FolderItem],
    ) -> anyhow::Result<Vec<(&'i FolderItem, &WatchRecord)>> {
        let mut sent = HashMap::new();
        for item in items {
            if let Some(record) = self.records.get(&item.version)
                && record.version == item.version
            {
                sent.insert(record.material.clone(), (item, record));
            }
        }
        match self.context.client.lost_uploads(&Vec::from_iter(sent.keys().cloned())).await {
            // The token only allows uploads.
            Err(error) if error.code() == Some(Code::Forbidden) => Ok(Vec::new()),
            lost => Ok(lost?.iter().filter_map(|id| sent.remove(id)).collect()),
        }
    }

    pub(super) async fn send_again(&self, item: &FolderItem, record: &WatchRecord) -> anyhow::Result<()> {
        self.context.note(&format!(
            "the cluster cannot read {}: sending {} again",
            record.material,
            item.path.display()
        ));
        let slide = self.slide(item, &record.parts).await?;
        self.send(item, slide, Some(record.material.clone())).await.map(drop)
    }
}

/// Returns the key that `item` has at `path`.
fn key_of(path: &Path, item: &FolderItem) -> Option<String> {
    if item.parts.is_empty() { derived_key(path) } else { derived_key(&path.with_added_extension("zip")) }
}
