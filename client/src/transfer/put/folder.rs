//! Uploads a folder recursively, using the files' paths as keys.

use super::{
    StorageOptions, TransferReport,
    concurrent_uploads::{ItemContent, SourceEntry, Transfer, TransferItem},
    keys_from_file_names::{clean_key, path_to_string},
    local_node::NodeFolder,
};
use crate::{
    local_fs::{self, file_id},
    transfer::{
        Context,
        failure::WrongUsage,
        ignore_rules::{IgnoreList, IgnoreRule},
    },
};
use futures_util::stream;
use std::{
    fs, io,
    path::{Path, PathBuf, is_separator},
    sync::Arc,
};

const IGNORED: &str = "hidden or unfinished files and folders";
const LINKS: &str = "symbolic links (--follow-links stores what they lead to)";
const SPECIAL: &str = "devices, sockets and pipes";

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
    pub(crate) private: bool,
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
    let found = tokio::task::spawn_blocking(move || find_files(&root, &ignored, follow_links)).await?;
    let name = folder.path.file_name().map_or_else(|| display_path.clone(), |name| name.to_string_lossy().into_owned());
    let source = local_fs::absolute(folder.path).unwrap_or_else(|_| folder.path.to_owned());
    let mut transfer = Transfer::new(context, folder.store, &source.to_string_lossy(), &name)
        .with_options(folder.options)
        .with_private(folder.private)
        .with_wait(folder.wait);
    let space = folder.space.map(Arc::<str>::from);
    if let Some(space) = &space {
        transfer.compare_keys(space, &prefix).await?;
    }
    let files =
        found.iter().filter_map(|found| if let FolderEntry::File(_, size) = found { Some(*size) } else { None });
    transfer.expect(files.clone().count(), files.sum());
    if found.is_empty() {
        context.note(&format!("{display_path} is empty"));
    }
    let items = found.into_iter().map(|entry| {
        Ok(match entry {
            FolderEntry::Skipped(reason) => SourceEntry::Skipped(reason),
            FolderEntry::Failed(path, error) => {
                SourceEntry::Failed(folder.path.join(path).display().to_string(), error.into())
            }
            FolderEntry::File(path, size) => {
                let relative = path_to_string(&path);
                let label = folder.path.join(&path).display().to_string();
                let key = space.as_ref().map(|_| clean_key(&format!("{prefix}{relative}"))).transpose();
                match key {
                    Err(reason) => SourceEntry::Failed(label, anyhow::Error::msg(reason)),
                    Ok(key) => {
                        let content = ItemContent::File(folder.path.join(&path));
                        SourceEntry::File(TransferItem {
                            label,
                            space: space.clone(),
                            key,
                            size,
                            content,
                            attributes: None,
                        })
                    }
                }
            }
        })
    });
    transfer.run(stream::iter(items)).await
}

/// A result of scanning a folder.
#[derive(Debug)]
enum FolderEntry {
    /// Relative path and size in bytes.
    File(PathBuf, u64),
    Failed(PathBuf, io::Error),
    Skipped(&'static str),
}

/// Scans a folder recursively. Files are sorted by path.
fn find_files(root: &Path, ignored: &IgnoreList, follow_links: bool) -> Vec<FolderEntry> {
    let (mut found, mut results) = (Vec::new(), Vec::new());
    // Each folder carries its ancestors, to detect symbolic link cycles.
    let mut folders = vec![(PathBuf::new(), Vec::new())];
    while let Some((relative, mut ancestors)) = folders.pop() {
        let folder = root.join(&relative);
        let entries = match fs::read_dir(&folder) {
            Ok(entries) => entries,
            Err(error) => {
                results.push(FolderEntry::Failed(relative, error));
                continue;
            }
        };
        if follow_links && let Ok(metadata) = fs::metadata(&folder) {
            ancestors.push(file_id(&folder, &metadata));
        }
        for entry in entries {
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    results.push(FolderEntry::Failed(relative.clone(), error));
                    break;
                }
            };
            let path = relative.join(entry.file_name());
            if ignored.contains(&path) {
                results.push(FolderEntry::Skipped(IGNORED));
                continue;
            }
            let metadata = match entry.metadata() {
                Ok(metadata) if metadata.is_symlink() && follow_links => fs::metadata(root.join(&path)),
                metadata => metadata,
            };
            match metadata {
                Ok(metadata) if metadata.is_symlink() => results.push(FolderEntry::Skipped(LINKS)),
                Ok(metadata) if metadata.is_dir() => {
                    if !ancestors.contains(&file_id(&root.join(&path), &metadata)) {
                        folders.push((path, ancestors.clone()));
                    }
                }
                Ok(metadata) if metadata.is_file() => found.push((path, metadata.len())),
                Ok(_) => results.push(FolderEntry::Skipped(SPECIAL)),
                // Deleted during the scan.
                Err(error) if error.kind() == io::ErrorKind::NotFound && !follow_links => {}
                Err(error) => results.push(FolderEntry::Failed(path, error)),
            }
        }
    }
    found.sort_unstable();
    results.extend(found.into_iter().map(|(path, size)| FolderEntry::File(path, size)));
    results
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    fn prefix(path: &str, key: Option<&str>) -> String {
        let (store, options) = (StorageOptions::default(), FolderOptions::default());
        let (store, options, path) = (&store, &options, Path::new(path));
        FolderUpload { path, space: None, key, store, options, private: false, wait: false }.prefix().unwrap()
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

    #[test]
    fn all_files_are_found_and_links_are_followed_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir_all(path("a/b")).unwrap();
        for name in ["z.svs", "a/b/c d.svs", "a/.hidden", "a/x.part"] {
            fs::write(path(name), "1").unwrap();
        }
        fs::write(path("a/empty"), "").unwrap();
        symlink("..", path("a/up")).unwrap();
        symlink("z.svs", path("link.svs")).unwrap();
        let find = |follow| {
            let found = find_files(folder.path(), &IgnoreList::new(&[]), follow);
            let name = |entry: &FolderEntry| match entry {
                FolderEntry::File(path, _) => Some(path.to_str().unwrap().to_owned()),
                _ => None,
            };
            let names: Vec<_> = found.iter().filter_map(name).collect();
            let count = |wanted: &str| {
                found.iter().filter(|entry| matches!(entry, FolderEntry::Skipped(why) if *why == wanted)).count()
            };
            (names, count(IGNORED), count(LINKS))
        };
        let plain = ["a/b/c d.svs", "a/empty", "z.svs"].map(str::to_owned);
        assert_eq!(find(false), (plain.to_vec(), 2, 2));
        let followed = ["a/b/c d.svs", "a/empty", "link.svs", "z.svs"].map(str::to_owned);
        assert_eq!(find(true), (followed.to_vec(), 2, 0));
    }
}
