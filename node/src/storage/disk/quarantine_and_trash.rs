//! Lists, quarantines and deletes material folders.

use super::{DataLayout, rename};
use microtome_proto::{MaterialId, Timestamp};
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

/// Lists the folders in `parent` whose name is a material id. Quarantines all other entries.
pub(crate) fn entries(layout: &DataLayout, parent: &Path) -> io::Result<Vec<(MaterialId, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        let id = entry.file_name().to_str().and_then(|name| name.parse::<MaterialId>().ok());
        match id {
            Some(id) if entry.file_type()?.is_dir() => found.push((id, entry.path())),
            _ => quarantine(layout, &entry.path(), "it is not a material folder")?,
        }
    }
    Ok(found)
}

/// Moves an entry to `set-aside/` for an operator to inspect. The cluster creates a new replica meanwhile.
pub(crate) fn quarantine(layout: &DataLayout, path: &Path, reason: &str) -> io::Result<()> {
    let to = layout.quarantine().join(unique_name(path));
    tracing::warn!(path = %path.display(), to = %to.display(), reason, "moved to quarantine; inspect it, then delete it");
    rename(path, &to)
}

/// Durably moves a folder to the trash.
pub(crate) fn to_trash(layout: &DataLayout, path: &Path) -> io::Result<()> {
    rename(path, &layout.trash().join(unique_name(path)))
}

/// Empties the trash. Blocks, for a long time if the files are large.
pub(crate) fn empty_trash(layout: &DataLayout) {
    let emptied = fs::read_dir(layout.trash()).and_then(|entries| {
        for entry in entries {
            let entry = entry?;
            let removed = if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())
            } else {
                fs::remove_file(entry.path())
            };
            match removed {
                // Another task may be emptying it too.
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    });
    if let Err(error) = emptied {
        tracing::warn!(folder = %layout.trash().display(), %error, "cannot empty the trash");
    }
}

/// Appends a unique suffix to the entry's name.
fn unique_name(path: &Path) -> String {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (millis, counter) = (Timestamp::now().as_millis(), COUNTER.fetch_add(1, Ordering::Relaxed));
    format!("{name}.{millis}-{counter}")
}
