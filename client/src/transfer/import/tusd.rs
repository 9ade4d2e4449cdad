//! Imports folders of tusd and of goup, which is built on it: data in `ID` or `ID.bin`, metadata in `ID.info`.

use super::ImportOptions;
use crate::{
    local_fs,
    transfer::{
        context::Context,
        keys_from_file_names::sanitise_name,
        put::{
            TransferReport,
            concurrent_uploads::{FileAttributes, ItemContent, SourceEntry, Transfer, TransferItem},
        },
    },
};
use anyhow::{Context as _, anyhow};
use futures_util::stream;
use microtome_proto::{limits::METADATA_ENTRIES_MAX, space::PUBLIC};
use serde::{Deserialize, Deserializer, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Maximum size of an `.info` file, in bytes.
const INFO_LEN_MAX: u64 = 1 << 20;
const UNFINISHED: &str = "unfinished uploads";
const PARTS: &str = "parts of uploads that were concatenated";
const WITHOUT_INFO: &str = "files without an .info file";

/// Contents of a tusd `.info` file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TusInfo {
    #[serde(rename = "ID")]
    pub(crate) id: String,
    /// Declared length in bytes.
    pub(crate) size: u64,
    pub(crate) size_is_deferred: bool,
    pub(crate) offset: u64,
    #[serde(deserialize_with = "or_default")]
    pub(crate) meta_data: BTreeMap<String, String>,
    pub(crate) is_partial: bool,
    pub(crate) is_final: bool,
    pub(crate) partial_uploads: Option<Vec<String>>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) storage: BTreeMap<String, String>,
}

fn or_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(value: D) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}

impl TusInfo {
    fn read(path: &Path) -> Option<Self> {
        let len = fs::metadata(path).ok().filter(fs::Metadata::is_file)?.len();
        let bytes = (len <= INFO_LEN_MAX).then(|| fs::read(path).ok())??;
        serde_json::from_slice::<Self>(&bytes).ok().filter(|info| !info.id.is_empty())
    }

    /// Returns the space in which goup stored the file.
    fn space(&self) -> Result<&str, String> {
        let private = self.meta_data.get("private").map(String::as_str);
        let space = self.meta_data.get("goup-path").map(String::as_str).filter(|path| !path.is_empty());
        match (private, space) {
            (Some("true"), Some(space)) => Ok(space),
            (Some("true"), None) | (None, None) => {
                Err("it has no 'goup-path' to derive its space from: pass --space".to_owned())
            }
            _ => Ok(PUBLIC),
        }
    }

    fn name(&self) -> String {
        let given =
            ["filename", "name"].iter().find_map(|key| self.meta_data.get(*key).filter(|name| !name.is_empty()));
        sanitise_name(given.unwrap_or(&self.id))
    }

    fn attributes(&self) -> FileAttributes {
        let kind = ["filetype", "type"].iter().find_map(|key| self.meta_data.get(*key));
        let is_kind = |kind: &&String| kind.contains('/') && !kind.ends_with("octet-stream");
        let is_reserved = |key: &str| matches!(key, "filename" | "filetype");
        let others = self.meta_data.iter().filter(|(key, _)| !is_reserved(key));
        FileAttributes {
            local: None,
            path: None,
            name: Some(self.name()),
            media_type: kind.filter(is_kind).cloned(),
            metadata: others.take(METADATA_ENTRIES_MAX).map(|(key, value)| (key.clone(), value.clone())).collect(),
        }
    }
}

/// Returns goup's `tusd` subfolder if there is one, otherwise the folder itself.
fn store_of(folder: &Path) -> PathBuf {
    let subfolder = folder.join("tusd");
    if subfolder.is_dir() { subfolder } else { folder.to_owned() }
}

/// Whether a folder has tusd's layout.
pub(super) fn is_tusd_folder(folder: &Path) -> bool {
    let is_info = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "info");
    let entries = fs::read_dir(store_of(folder)).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.filter(is_info).take(10).any(|path| TusInfo::read(&path).is_some())
}

/// A data file and its metadata.
struct TusdUpload {
    info: TusInfo,
    data: PathBuf,
    /// Size on disk, in bytes.
    len: u64,
}

/// Result of scanning a tusd folder.
#[derive(Default)]
struct TusdScan {
    uploads: Vec<TusdUpload>,
    /// `.info` files that are invalid or have no data file.
    invalid: Vec<PathBuf>,
    /// Files without an `.info` file.
    orphans: BTreeSet<PathBuf>,
}

fn find_uploads(folder: &Path) -> anyhow::Result<TusdScan> {
    let TusdScan { mut uploads, mut invalid, mut orphans } = TusdScan::default();
    let mut described = Vec::new();
    let mut folders = vec![store_of(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            if path.extension().is_none_or(|extension| extension != "info") {
                orphans.insert(path);
                continue;
            }
            let data = [path.with_extension("bin"), path.with_extension("")].into_iter().find(|data| data.is_file());
            described.extend(data.clone());
            // tusd's lock files for uploads in progress.
            described.extend(["lock", "stop"].map(|extension| path.with_extension(extension)));
            match (TusInfo::read(&path), data) {
                (Some(info), Some(data)) => uploads.push(TusdUpload { info, len: fs::metadata(&data)?.len(), data }),
                _ => invalid.push(path),
            }
        }
    }
    for path in described {
        orphans.remove(&path);
    }
    uploads.sort_by(|one, other| one.data.cmp(&other.data));
    Ok(TusdScan { uploads, invalid, orphans })
}

pub(super) async fn import(context: &Context, options: &ImportOptions) -> anyhow::Result<TransferReport> {
    let root = options.source.clone();
    let display_path = root.display().to_string();
    let TusdScan { uploads, invalid, orphans } = tokio::task::spawn_blocking(move || find_uploads(&root)).await??;
    let source = local_fs::absolute(&options.source).unwrap_or_else(|_| options.source.clone());
    let mut transfer =
        Transfer::new(context, &options.store, &source.to_string_lossy(), &display_path).with_options(&options.folder);
    let space_of = |info: &TusInfo| options.space.as_deref().map_or_else(|| info.space(), Ok).map(Arc::<str>::from);
    let spaces: BTreeSet<Arc<str>> = uploads.iter().filter_map(|upload| space_of(&upload.info).ok()).collect();
    for space in &spaces {
        match &options.key {
            Some(prefix) => transfer.compare_keys(space, prefix).await?,
            None => transfer.compare_names(space).await?,
        }
    }
    let is_complete = |upload: &TusdUpload| !upload.info.size_is_deferred && upload.len >= upload.info.size;
    let complete = uploads.iter().filter(|upload| is_complete(upload) && !upload.info.is_partial);
    transfer.expect(complete.clone().count() + invalid.len(), complete.map(|upload| upload.len).sum());
    let files = uploads.into_iter().map(|upload| {
        let label = format!("{} ({})", upload.data.display(), upload.info.name());
        if upload.info.is_partial {
            return SourceEntry::Skipped(PARTS);
        }
        if !is_complete(&upload) {
            let size = if upload.info.size_is_deferred {
                "an unknown number of".to_owned()
            } else {
                upload.info.size.to_string()
            };
            context.note(&format!("{label} is unfinished and was skipped: it has {} of {size} bytes", upload.len));
            return SourceEntry::Skipped(UNFINISHED);
        }
        let found = space_of(&upload.info).map_err(|reason| anyhow!(reason)).and_then(|space| {
            if upload.len > upload.info.size {
                let (len, size) = (upload.len, upload.info.size);
                return Err(anyhow!("it has {len} bytes, but {size} were declared: another program has written to it"));
            }
            let attributes = upload.info.attributes();
            let key = options.key.as_ref().map(|_| options.key_of(&upload.info.name())).transpose();
            let key = key.map_err(|reason| anyhow!(reason))?;
            let (content, attributes) = (ItemContent::File(upload.data), Some(Box::new(attributes)));
            Ok(TransferItem { label: label.clone(), space: Some(space), key, size: upload.len, content, attributes })
        });
        found.map_or_else(|error| SourceEntry::Failed(label, error), SourceEntry::File)
    });
    let invalid = invalid.into_iter().map(|path| {
        let error = anyhow!("not a tusd .info file, or its data file is missing");
        SourceEntry::Failed(path.display().to_string(), error)
    });
    let orphans = orphans.into_iter().map(|path| {
        context.note(&format!(
            "{} has no .info file and was skipped (use --as folder to import plain files)",
            path.display()
        ));
        SourceEntry::Skipped(WITHOUT_INFO)
    });
    transfer.run(stream::iter(files.chain(invalid).chain(orphans).map(Ok))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(metadata: &str) -> TusInfo {
        let text = format!(
            r#"{{"ID":"f72a","Size":3,"SizeIsDeferred":false,"Offset":0,"MetaData":{metadata},"IsPartial":false,
            "IsFinal":false,"PartialUploads":null,"Storage":{{"Path":"/goup/tusd/f72a","Type":"filestore"}}}}"#
        );
        serde_json::from_str(&text).unwrap()
    }

    #[test]
    fn space_name_and_type_come_from_the_metadata() {
        let private = info(
            r#"{"batch":"1903","filename":"a\nb.csv","filetype":"text/csv","goup-path":"user1","private":"true"}"#,
        );
        assert_eq!(private.space(), Ok("user1"));
        let attributes = private.attributes();
        assert_eq!((attributes.name.as_deref(), attributes.media_type.as_deref()), (Some("a_b.csv"), Some("text/csv")));
        assert_eq!(attributes.metadata.keys().collect::<Vec<_>>(), ["batch", "goup-path", "private"]);
        assert_eq!(info(r#"{"goup-path":"user1","private":"false"}"#).space(), Ok(PUBLIC));
        assert_eq!(info(r#"{"private":"false"}"#).space(), Ok(PUBLIC));
        assert!(info(r#"{"private":"true"}"#).space().is_err());
        assert!(info("null").space().unwrap_err().contains("--space"));
        assert_eq!(info("null").name(), "f72a");
    }

    #[test]
    fn uploads_are_found_in_both_layouts() {
        let folder = tempfile::tempdir().unwrap();
        let store = folder.path().join("tusd");
        fs::create_dir(&store).unwrap();
        assert!(!is_tusd_folder(folder.path()));
        for (name, text) in [("a", "abc"), ("b.bin", "ab"), ("a.lock", ""), ("d", "abcd"), ("e.bin", "")] {
            fs::write(store.join(name), text).unwrap();
        }
        for name in ["a", "b", "c"] {
            fs::write(store.join(format!("{name}.info")), serde_json::to_vec(&info("{}")).unwrap()).unwrap();
        }
        assert!(is_tusd_folder(folder.path()) && is_tusd_folder(&store));
        let TusdScan { uploads, invalid, orphans } = find_uploads(folder.path()).unwrap();
        assert_eq!(uploads.iter().map(|upload| upload.len).collect::<Vec<_>>(), [3, 2]);
        assert_eq!(invalid, [store.join("c.info")]);
        assert_eq!(orphans.into_iter().collect::<Vec<_>>(), [store.join("d"), store.join("e.bin")]);
    }
}
