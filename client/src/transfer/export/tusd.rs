//! The layout of tusd and goup: `tusd/ID.bin` and `ID.info`, also hard-linked into one folder per space.

use super::InfoFile;
use crate::{local_fs::file_id, transfer::import::tusd::TusInfo};
use anyhow::Context as _;
use microtome_proto::space::PUBLIC;
use serde::Serialize;
use std::{collections::BTreeMap, fs, io, path::Path};

/// The shared folder that contains all files.
pub(super) const STORE: &str = "tusd";
/// Extension of data files.
pub(super) const EXTENSION: &str = "bin";

/// tusd's `.info` format, extended with the export's own fields.
#[derive(Serialize)]
struct TusdInfoFile<'a> {
    #[serde(flatten)]
    tusd: TusInfo,
    microtome: &'a InfoFile,
}

/// The content of the `.info` file beside the file `path`.
pub(super) fn info(info: &InfoFile, path: &Path) -> serde_json::Result<Vec<u8>> {
    let mut meta_data = info.metadata.clone();
    meta_data.insert("filename".to_owned(), info.name.clone());
    meta_data.insert("filetype".to_owned(), info.media_type.clone());
    let is_private = info.space != PUBLIC;
    meta_data.insert("private".to_owned(), is_private.to_string());
    if is_private {
        meta_data.insert("goup-path".to_owned(), info.space.clone());
    }
    let storage = [("Path", path.display().to_string()), ("Type", "filestore".to_owned())];
    let tusd = TusInfo {
        id: info.id.to_string(),
        size: info.size,
        meta_data,
        storage: storage.map(|(key, value)| (key.to_owned(), value)).into_iter().collect::<BTreeMap<_, _>>(),
        ..TusInfo::default()
    };
    serde_json::to_vec_pretty(&TusdInfoFile { tusd, microtome: info })
}

/// Hard-links a file from a space's folder into the shared folder.
pub(super) fn link(folder: &Path, store: &Path, name: &Path) -> anyhow::Result<()> {
    for name in [name.to_owned(), name.with_extension("info")] {
        let (from, to) = (folder.join(&name), store.join(&name));
        let id = |path: &Path| fs::symlink_metadata(path).map(|found| file_id(path, &found));
        let own = id(&from)?;
        if id(&to).is_ok_and(|present| present == own) {
            continue;
        }
        remove(&to)?;
        fs::hard_link(&from, &to).with_context(|| format!("cannot link {} to {}", from.display(), to.display()))?;
    }
    Ok(())
}

/// Removes a file from the shared folder.
pub(super) fn unlink(store: &Path, name: &Path) -> anyhow::Result<()> {
    remove(&store.join(name))?;
    remove(&store.join(name.with_extension("info")))
}

fn remove(path: &Path) -> anyhow::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("cannot remove {}", path.display()))
        }
        _ => Ok(()),
    }
}
