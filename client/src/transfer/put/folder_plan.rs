//! Gives the files and slides of a folder their keys, in view of what was stored of it before.

use super::{
    concurrent_uploads::{FileAttributes, ItemContent, SourceEntry, Transfer, TransferItem},
    existing_files::{StoredFile, files_in_case},
    folder_slides::{Unit, singly},
    renames::LocalFile,
};
use crate::{
    ClientError, Source as _,
    transfer::{
        folder_reading::{FileVersion, FolderItem},
        keys_from_file_names::{clean_key, path_to_string, sanitise_name},
        slide_files::SlideFiles,
    },
};
use microtome_proto::arrival::{RenameFile, part_paths, slide_path};
use std::{collections::HashSet, path::Path, sync::Arc};

pub(super) struct FolderPlan<'a> {
    pub(super) transfer: &'a Transfer<'a>,
    /// As the user has named it.
    pub(super) shown_root: &'a Path,
    /// Absolute.
    pub(super) root: &'a Path,
    pub(super) space: Option<Arc<str>>,
    pub(super) prefix: &'a str,
}

impl FolderPlan<'_> {
    /// Gives a stored slide its other key if a real ZIP of its name has appeared. Returns whether any key has changed.
    pub(super) async fn make_way_for_zips(&self, units: &[Unit]) -> anyhow::Result<bool> {
        let Some(space) = &self.space else { return Ok(false) };
        let mut has_changed = false;
        for (file, _) in units.iter().filter(|(_, slide)| slide.is_none()) {
            let key = clean_key(&self.key(&file.path)).unwrap_or_default();
            let Some(path) = key.strip_suffix(".zip") else { continue };
            for slide in self.stored(&key) {
                if slide.parts.is_empty() || slide.size == file.version.size {
                    continue;
                }
                let request = RenameFile::new(key.clone(), format!("{path}.slide.zip"), slide.hash.to_string());
                let is_renamed = self.transfer.context.client.rename_file(space, &request).await?;
                anyhow::ensure!(
                    is_renamed,
                    "{key} would overwrite a slide that you may not rename: rename the file, or --ignore it"
                );
                has_changed = true;
            }
        }
        Ok(has_changed)
    }

    pub(super) async fn entries(&self, units: Vec<Unit>) -> Result<Vec<SourceEntry>, ClientError> {
        let has_slides = units.iter().any(|(_, slide)| slide.is_some());
        let case = self.transfer.store.case.as_ref();
        let in_case = if has_slides { files_in_case(self.transfer.context, case).await? } else { HashSet::new() };
        let mut entries = Vec::new();
        for (item, slide) in units {
            let Some(slide) = slide else {
                entries.push(self.file(&item));
                continue;
            };
            let key = self.slide_key(&item, &slide);
            let stored_parts = self.stored(&key).last().map(|stored| stored.parts.as_slice());
            let tar = format!("{}.tar", slide_path(&key).unwrap_or_default());
            if stored_parts.is_none() && !self.stored(&tar).is_empty() {
                self.transfer
                    .context
                    .note(&format!("{key} is stored beside {tar}, which may be the same slide: delete one of them"));
            }
            let obstacle = if stored_parts.is_none() && self.was_stored_in_parts(&item, &in_case) {
                "it was stored in that way before. Delete those files to store it as one slide"
            } else if part_paths(&key, &slide.parts()).is_empty() {
                "it has too many files, or their names are not Unicode"
            } else {
                let parts =
                    stored_parts.or_else(|| self.transfer.renames.parts_of(&self.local(&item.path, &item.version)));
                let slide = Arc::new(slide.archived_with(parts.unwrap_or_default()));
                entries.push(self.entry(&item, &key, slide.size(), ItemContent::Slide(slide)));
                continue;
            };
            let path = self.shown_root.join(&item.path);
            self.transfer
                .context
                .note(&format!("{} is stored as separate files, not as a slide: {obstacle}", path.display()));
            entries.extend(singly(item.parts).map(|(part, _)| self.file(&part)));
        }
        Ok(entries)
    }

    fn file(&self, item: &FolderItem) -> SourceEntry {
        self.entry(item, &self.key(&item.path), item.version.size, ItemContent::File(self.shown_root.join(&item.path)))
    }

    fn entry(&self, item: &FolderItem, key: &str, size: u64, content: ItemContent) -> SourceEntry {
        let label = self.shown_root.join(&item.path).display().to_string();
        let mut attributes =
            FileAttributes { local: Some(self.local(&item.path, &item.version)), ..FileAttributes::default() };
        if let ItemContent::Slide(slide) = &content {
            attributes.name = Some(sanitise_name(&slide.file_name()));
        }
        let key = match clean_key(key) {
            key if self.space.is_none() => {
                attributes.path = key.ok();
                None
            }
            Ok(key) => Some(key),
            Err(reason) => return SourceEntry::Failed(label, anyhow::Error::msg(reason)),
        };
        SourceEntry::File(TransferItem {
            label,
            space: self.space.clone(),
            key,
            size,
            content,
            attributes: Some(Box::new(attributes)),
        })
    }

    fn key(&self, path: &Path) -> String {
        format!("{}{}", self.prefix, path_to_string(path))
    }

    /// A slide often lies beside the ZIP that it was unpacked from, which keeps its own key.
    fn slide_key(&self, item: &FolderItem, slide: &SlideFiles) -> String {
        let plain = match self.key(&item.path).trim_end_matches('/') {
            "" => slide.file_name(),
            path => format!("{path}.zip"),
        };
        let other = format!("{}.slide.zip", plain.strip_suffix(".zip").unwrap_or_default());
        let is_taken = match self.stored(&plain).first() {
            Some(stored) if stored.parts.is_empty() && stored.size != slide.size() => true,
            _ => self.root.join(&item.path).with_file_name(slide.file_name()).exists(),
        };
        if is_taken || !self.stored(&other).is_empty() { other } else { plain }
    }

    fn stored(&self, key: &str) -> &[StoredFile] {
        let listing = self.space.as_deref().and_then(|space| self.transfer.listing(space));
        listing.map_or(&[], |listing| listing.under(&clean_key(key).unwrap_or_default()))
    }

    fn was_stored_in_parts(&self, slide: &FolderItem, in_case: &HashSet<(String, u64)>) -> bool {
        let Some((largest, version)) = slide.parts.iter().max_by_key(|(_, version)| version.size) else { return false };
        let name = largest.file_name().unwrap_or_default().to_string_lossy().into_owned();
        slide.parts.iter().any(|(path, _)| !self.stored(&self.key(path)).is_empty())
            || self.transfer.renames.was_stored_singly(&self.local(largest, version))
            || in_case.contains(&(name, version.size))
    }

    fn local(&self, path: &Path, version: &FileVersion) -> LocalFile {
        LocalFile { path: self.root.join(path), version: version.without_change_time() }
    }
}
