//! Uploads a folder recursively, using the files' paths as keys.

use super::{
    StorageOptions, TransferReport,
    concurrent_uploads::{SourceEntry, Transfer},
    folder_plan::FolderPlan,
    folder_slides,
    local_node::NodeFolder,
    renames::Renames,
};
use crate::{
    local_fs,
    transfer::{
        context::Context,
        failure::WrongUsage,
        folder_reading::{FolderEntry, scan},
        ignore_rules::{IgnoreList, IgnoreRule},
        keys_from_file_names::{clean_key, path_to_string},
    },
};
use futures_util::stream;
use std::{
    path::{Path, is_separator},
    sync::Arc,
};

/// How the files of a folder or listing are found and sent.
#[derive(Debug, Clone)]
pub struct FolderOptions {
    /// Rules in addition to those for hidden and temporary files.
    pub ignore: Vec<IgnoreRule>,
    /// Whether symbolic links in folders are followed.
    pub follow_links: bool,
    /// Number of concurrent uploads.
    pub jobs: u8,
    /// A node on this machine, into which files are hard-linked instead of copied.
    pub local_node: Option<Arc<dyn NodeFolder>>,
}

const JOBS: u8 = 4;

impl Default for FolderOptions {
    fn default() -> Self {
        Self { ignore: Vec::new(), follow_links: false, jobs: JOBS, local_node: None }
    }
}

/// A folder and the destination of its files.
pub(crate) struct FolderUpload<'a> {
    pub(crate) path: &'a Path,
    pub(crate) space: Option<&'a str>,
    /// Like the target of `cp -r`: with a trailing slash it is prepended to the folder's name, otherwise it replaces
    /// it.
    pub(crate) key: Option<&'a str>,
    pub(crate) store: &'a StorageOptions,
    pub(crate) options: &'a FolderOptions,
    pub(crate) wait: bool,
}

impl FolderUpload<'_> {
    /// Returns the key prefix of the folder's files.
    pub(crate) fn prefix(&self) -> Result<String, WrongUsage> {
        let is_content_alone =
            self.path.to_string_lossy().strip_suffix('.').is_some_and(|rest| rest.ends_with(is_separator));
        let name = self.path.file_name().filter(|_| !is_content_alone).map(|name| path_to_string(Path::new(name)));
        let prefix = match (self.key, name) {
            (Some(key), Some(name)) if key.ends_with('/') => format!("{key}{name}"),
            (Some(key), _) => key.to_owned(),
            (None, name) => name.unwrap_or_default(),
        };
        if prefix.trim_matches('/').is_empty() {
            return Ok(String::new());
        }
        let key = clean_key(&prefix)
            .map_err(|reason| WrongUsage(format!("'{prefix}' is not a valid key prefix: {reason}")))?;
        Ok(format!("{key}/"))
    }
}

/// Stores all files of a folder.
pub(crate) async fn store_folder(context: &Context, folder: &FolderUpload<'_>) -> anyhow::Result<TransferReport> {
    let display_path = folder.path.display().to_string();
    if folder.space.is_none() && folder.store.case.is_none() {
        let message = format!(
            "{display_path} is a folder: use 'microtome put {display_path} --space NAME' to upload its files with their paths as \
             keys, or 'microtome watch {display_path} --once' to upload them without keys"
        );
        return Err(WrongUsage(message).into());
    }
    let prefix = folder.prefix()?;
    let (root, ignored) = (folder.path.to_owned(), IgnoreList::new(&folder.options.ignore));
    let follow_links = folder.options.follow_links;
    let found = tokio::task::spawn_blocking(move || scan(&root, &ignored, follow_links)).await?;
    if found.is_empty() {
        context.note(&format!("{display_path} is empty"));
    }
    let mut entries = Vec::new();
    let mut files = Vec::new();
    for entry in found {
        match entry {
            FolderEntry::File(path, version) => files.push((path, version)),
            FolderEntry::Skipped(_, reason) => entries.push(SourceEntry::Skipped(reason)),
            FolderEntry::Failed(path, error) => {
                entries.push(SourceEntry::Failed(folder.path.join(path).display().to_string(), error.into()));
            }
        }
    }
    let root = folder.path.to_owned();
    let task_context = context.clone();
    let units = tokio::task::spawn_blocking(move || folder_slides::units(&task_context, &root, files)).await?;
    let name = folder.path.file_name().map_or_else(|| display_path.clone(), |name| name.to_string_lossy().into_owned());
    let source = local_fs::absolute(folder.path).unwrap_or_else(|_| folder.path.to_owned());
    let mut transfer = Transfer::new(context, folder.store, &source.to_string_lossy(), &name)
        .with_options(folder.options)
        .with_wait(folder.wait);
    let space = folder.space.map(Arc::<str>::from);
    if let Some(space) = &space {
        let is_one_slide = units.first().is_some_and(|(item, _)| item.path.as_os_str().is_empty());
        transfer.compare_keys(space, if is_one_slide { prefix.trim_end_matches('/') } else { &prefix }).await?;
        let plan = FolderPlan {
            transfer: &transfer,
            shown_root: folder.path,
            root: &source,
            space: Some(Arc::clone(space)),
            prefix: &prefix,
        };
        if plan.make_way_for_zips(&units).await? {
            transfer.compare_keys(space, &prefix).await?;
        }
        if let Some(listing) = transfer.listing(space) {
            transfer.renames = Renames::load(context, space, &source, &prefix, listing);
        }
    }
    let plan = FolderPlan { transfer: &transfer, shown_root: folder.path, root: &source, space, prefix: &prefix };
    entries.extend(plan.entries(units).await?);
    let sizes =
        entries.iter().filter_map(|entry| if let SourceEntry::File(item) = entry { Some(item.size) } else { None });
    transfer.expect(sizes.clone().count(), sizes.sum());
    transfer.run(stream::iter(entries.into_iter().map(Ok))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prefix(path: &str, key: Option<&str>) -> String {
        let (store, options) = (StorageOptions::default(), FolderOptions::default());
        let (store, options, path) = (&store, &options, Path::new(path));
        FolderUpload { path, space: None, key, store, options, wait: false }.prefix().unwrap()
    }

    #[test]
    fn key_prefixes_follow_the_rules_of_cp() {
        assert_eq!(prefix("/data/scans/", None), "scans/");
        assert_eq!(prefix("scans", Some("2026/")), "2026/scans/");
        assert_eq!(prefix("scans", Some("2026/may")), "2026/may/");
        assert_eq!(prefix("/data/scans/.", None), "");
        assert_eq!(prefix(".", None), "");
        assert_eq!(prefix(".", Some("all/")), "all/");
    }
}
