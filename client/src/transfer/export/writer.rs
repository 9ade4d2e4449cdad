//! Writes exported files, as hard links or copies, each with an `.info` file. Files appear atomically, and up-to-date
//! files are left alone.

use super::{
    ExportLayout, ExportOptions, InfoFile,
    ownership::ExportOwnership,
    paths::{INFO_SUFFIX, STAGING_DIR},
    slide_folder, tusd,
};
use crate::{
    local_fs::{file_id, modified_ns},
    transfer::context::Context,
};
use anyhow::{Context as _, bail};
use microtome_proto::{Timestamp, material::Material, media_type};
use serde::Deserialize;
use std::{
    collections::HashSet,
    fs, io,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

/// How a file was exported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ExportOutcome {
    Linked,
    Copied,
    Unchanged,
}

/// Writes files into one export folder.
#[derive(Debug, Default)]
pub(super) struct ExportWriter {
    pub(super) dir: PathBuf,
    pub(super) data_dir: Option<PathBuf>,
    pub(super) ownership: ExportOwnership,
    pub(super) layout: ExportLayout,
    /// Whether this is a per-space subfolder, which always gets the requested owner and mode.
    pub(super) is_subfolder: bool,
    /// Folders whose owner and mode have already been set.
    pub(super) checked: Mutex<HashSet<PathBuf>>,
}

/// The content of an `.info` file, in either layout.
#[derive(Deserialize)]
#[serde(untagged)]
enum StoredInfo {
    Tusd { microtome: InfoFile },
    Plain(InfoFile),
}

impl ExportWriter {
    /// Creates the root folder and deletes incomplete files of an earlier export.
    pub(super) fn prepare(&self) -> anyhow::Result<()> {
        let failed = || format!("cannot write to {}", self.dir.display());
        let is_new = !self.dir.exists();
        fs::create_dir_all(&self.dir).with_context(failed)?;
        // Do not change the ownership of a root that already existed.
        if is_new || self.is_subfolder {
            self.set_folder_ownership(&self.dir)?;
        }
        match fs::remove_dir_all(self.dir.join(STAGING_DIR)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error).with_context(failed),
            _ => Ok(()),
        }
    }

    /// Exports a material to `path`.
    pub(super) async fn export_file(
        &self,
        context: &Context,
        material: &Material,
        path: &Path,
        info: &InfoFile,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> anyhow::Result<ExportOutcome> {
        let (to, info_file) = (self.dir.join(path), self.dir.join(self.info_of(path)));
        let (linkable, is_folder) = (self.linkable(material), self.is_folder(info));
        if is_folder && to.is_dir() && read(&info_file).as_ref() == Some(info) {
            self.create_parents(path)?;
            return self.set_slide_ownership(&to).map(|()| ExportOutcome::Unchanged);
        }
        if let Ok(existing) = fs::symlink_metadata(&to)
            && existing.is_file()
            && existing.len() == material.size
            && read(&info_file).as_ref() == Some(info)
        {
            // Replace a copy with a link once linking is possible.
            let is_up_to_date = linkable.as_ref().is_none_or(|from| is_same_file(from, &to));
            if is_up_to_date {
                self.ownership.apply(&to, self.ownership.mode_of(linkable.is_some()))?;
                self.create_parents(path)?;
                return Ok(ExportOutcome::Unchanged);
            }
        }
        self.create_parents(path)?;
        let staging = self.dir.join(STAGING_DIR);
        fs::create_dir_all(&staging)?;
        let new = staging.join(material.id.as_str());
        let outcome = if linkable.is_some_and(|from| fs::hard_link(from, &new).is_ok()) {
            ExportOutcome::Linked
        } else {
            context.client.download(material, &new, progress).await?;
            ExportOutcome::Copied
        };
        if is_folder {
            let archive = new.clone();
            tokio::task::spawn_blocking(move || slide_folder::unpack_in_place(&archive)).await??;
            self.set_slide_ownership(&new)?;
            if read(&info_file).is_some_and(|old| self.is_folder(&old) && self.is_unmodified(path, &old, &info_file)) {
                self.remove(path)?;
                self.create_parents(path)?;
            }
        } else {
            self.ownership.apply(&new, self.ownership.mode_of(outcome == ExportOutcome::Linked))?;
        }
        let new_info_file = staging.join(format!("{}{INFO_SUFFIX}", material.id));
        let content = match self.layout {
            ExportLayout::Names => serde_json::to_vec_pretty(info)?,
            ExportLayout::Tusd => tusd::info(info, &to)?,
        };
        fs::write(&new_info_file, content)?;
        self.ownership.apply(&new_info_file, self.ownership.mode_of(false))?;
        // The `.info` file comes last: a file without one is exported again.
        fs::rename(&new, &to)?;
        // `rename` does nothing if both paths are links to the same file.
        let _ = fs::remove_file(&new);
        fs::rename(&new_info_file, &info_file)?;
        let _ = fs::remove_dir(&staging);
        Ok(if is_folder { ExportOutcome::Copied } else { outcome })
    }

    /// Whether exporting the material to `path` would replace other content.
    pub(super) fn would_replace(&self, path: &Path, material: &Material) -> bool {
        let (file, hash) = (self.dir.join(path), material.blake3.as_deref().unwrap_or_default());
        match read(&self.dir.join(self.info_of(path))) {
            // The files of a slide may lie beside its `.info`.
            Some(old) => (file.exists() || self.is_folder(&old)) && old.blake3 != hash,
            None => file.exists() && !has_hash(&file, hash),
        }
    }

    /// Returns the empty file which shows that the folder has accepted the restore at this time.
    pub(super) fn restore_mark(&self, at: Timestamp) -> PathBuf {
        self.dir.join(format!(".microtome-restore-{}", at.as_millis()))
    }

    /// Whether the material is exported as a folder of its files.
    fn is_folder(&self, info: &InfoFile) -> bool {
        matches!(self.layout, ExportLayout::Names) && media_type::is_slide_archive(&info.media_type)
    }

    fn set_slide_ownership(&self, folder: &Path) -> anyhow::Result<()> {
        slide_folder::contents(folder)?.into_iter().try_for_each(|(path, metadata)| {
            if metadata.is_dir() {
                self.ownership.apply(&path, self.ownership.folder_mode)
            } else if metadata.is_file() {
                self.ownership.apply(&path, self.ownership.mode_of(false))
            } else {
                // Ownership is set through links, and somebody may have added one.
                Ok(())
            }
        })
    }

    /// Whether `path` is the folder of an exported slide.
    fn is_slide_folder(&self, path: &Path) -> bool {
        let info_file = self.dir.join(info_of(path));
        read(&info_file).is_some_and(|info| self.is_folder(&info)) && read(&info_of(&info_file)).is_none()
    }

    /// Returns the node's file if it is intact and safe to hard-link.
    fn linkable(&self, material: &Material) -> Option<PathBuf> {
        let folder = self.data_dir.as_ref()?.join("materials").join(material.id.as_str());
        let file = folder.join("file");
        let found = fs::symlink_metadata(&file).ok()?;
        let may_link = self.ownership.allows_link(&fs::symlink_metadata(&folder).ok()?, &found);
        let is_intact = found.is_file() && found.len() == material.size && !folder.join("damaged.json").exists();
        (may_link && is_intact).then_some(file)
    }

    /// Creates the parent folders of a file. Rejects symbolic links.
    pub(super) fn create_parents(&self, path: &Path) -> anyhow::Result<()> {
        let mut folder = self.dir.clone();
        for part in path.parent().into_iter().flat_map(Path::components) {
            folder.push(part);
            match fs::symlink_metadata(&folder) {
                Ok(found) if found.is_dir() => {}
                Ok(_) => bail!("{} is in the way: it is not a folder", folder.display()),
                Err(_) => fs::create_dir(&folder).with_context(|| format!("cannot create {}", folder.display()))?,
            }
            self.set_folder_ownership(&folder)?;
        }
        Ok(())
    }

    /// Sets a folder's owner, group and mode, once per folder.
    fn set_folder_ownership(&self, folder: &Path) -> anyhow::Result<()> {
        let is_new = self.checked.lock().unwrap_or_else(PoisonError::into_inner).insert(folder.to_owned());
        if is_new { self.ownership.apply(folder, self.ownership.folder_mode) } else { Ok(()) }
    }

    /// For a folder with the files of all spaces, which must not belong to the user or group of one.
    pub(super) fn set_shared_folder_ownership(&self, folder: &Path, options: &ExportOptions) -> anyhow::Result<()> {
        let is_common = |name: &Option<String>| name.as_ref().is_some_and(|name| !name.contains("{space}"));
        let ExportOwnership { owner, group, folder_mode, .. } = self.ownership;
        let (owner, group) = (owner.filter(|_| is_common(&options.owner)), group.filter(|_| is_common(&options.group)));
        ExportOwnership { owner, group, ..self.ownership }.apply(folder, folder_mode)
    }

    /// Returns the path of a file's `.info` file.
    fn info_of(&self, path: &Path) -> PathBuf {
        match self.layout {
            ExportLayout::Names => info_of(path),
            ExportLayout::Tusd => path.with_extension("info"),
        }
    }

    /// Returns the path of the file that `NAME.info` describes.
    fn data_path(&self, name: &str) -> PathBuf {
        match self.layout {
            ExportLayout::Names => PathBuf::from(name),
            ExportLayout::Tusd => PathBuf::from(format!("{name}.{}", tusd::EXTENSION)),
        }
    }

    /// Returns the unmodified files that earlier exports of this space wrote, according to their `.info` files.
    pub(super) fn find_written(&self, space: &str) -> anyhow::Result<Vec<PathBuf>> {
        let (mut written, mut folders) = (Vec::new(), vec![PathBuf::new()]);
        while let Some(folder) = folders.pop() {
            let entries = fs::read_dir(self.dir.join(&folder));
            for entry in entries.with_context(|| format!("cannot read {}", folder.display()))? {
                let entry = entry?;
                let path = folder.join(entry.file_name());
                let kind = entry.file_type()?;
                if kind.is_dir() {
                    folders.extend((!self.is_slide_folder(&path)).then_some(path));
                    continue;
                }
                let Some(name) = path.to_str().and_then(|name| name.strip_suffix(INFO_SUFFIX)) else { continue };
                let file = self.data_path(name);
                // An exported file may itself look like the `.info` file of a file that was never exported.
                let is_file_itself = read(&self.dir.join(info_of(&path))).is_some();
                let info_file = entry.path();
                let info = if kind.is_file() && !is_file_itself { read(&info_file) } else { None };
                if info.is_some_and(|info| info.space == space && self.is_unmodified(&file, &info, &info_file)) {
                    written.push(file);
                }
            }
        }
        written.sort();
        Ok(written)
    }

    /// Whether the file is unmodified or missing. The `.info` file is written last, so a newer file was either edited
    /// or is a link that the node has repaired. The hash distinguishes the two.
    fn is_unmodified(&self, file: &Path, info: &InfoFile, info_file: &Path) -> bool {
        let path = self.dir.join(file);
        match (fs::symlink_metadata(&path), fs::symlink_metadata(info_file)) {
            (Ok(metadata), Ok(info_file)) => {
                if self.is_folder(info) && metadata.is_dir() {
                    let contents = slide_folder::contents(&path);
                    return contents
                        .is_ok_and(|all| all.iter().all(|(_, inner)| modified_ns(inner) <= modified_ns(&info_file)));
                }
                let is_newer = modified_ns(&metadata) > modified_ns(&info_file);
                metadata.is_file() && metadata.len() == info.size && (!is_newer || has_hash(&path, &info.blake3))
            }
            (Err(error), _) => error.kind() == io::ErrorKind::NotFound,
            (_, Err(_)) => false,
        }
    }

    /// Removes a file or the folder of a slide, its `.info` file and any parent folders that become empty.
    pub(super) fn remove(&self, path: &Path) -> anyhow::Result<()> {
        let is_folder = self.is_slide_folder(path);
        for (path, is_folder) in [(path.to_owned(), is_folder), (self.info_of(path), false)] {
            let full = self.dir.join(&path);
            match if is_folder { fs::remove_dir_all(full) } else { fs::remove_file(full) } {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(error).with_context(|| format!("cannot remove {}", path.display()));
                }
                _ => {}
            }
        }
        for folder in path.ancestors().skip(1).take_while(|folder| !folder.as_os_str().is_empty()) {
            if fs::remove_dir(self.dir.join(folder)).is_err() {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the space that was exported to this folder, if any.
pub(super) fn find_space(folder: &Path) -> Option<String> {
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => folders.push(path),
                Ok(kind) if kind.is_file() && path.as_os_str().as_encoded_bytes().ends_with(INFO_SUFFIX.as_bytes()) => {
                    if let Some(info) = read(&path) {
                        return Some(info.space);
                    }
                }
                _ => {}
            }
        }
    }
    None
}

pub(super) fn info_of(path: &Path) -> PathBuf {
    let mut info_file = path.as_os_str().to_owned();
    info_file.push(INFO_SUFFIX);
    info_file.into()
}

pub(super) fn read(path: &Path) -> Option<InfoFile> {
    let written = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    Some(match written {
        StoredInfo::Tusd { microtome } => microtome,
        StoredInfo::Plain(info) => info,
    })
}

fn has_hash(path: &Path, blake3: &str) -> bool {
    let mut hasher = blake3::Hasher::new();
    let hashed = fs::File::open(path).and_then(|file| hasher.update_reader(file).map(|hasher| hasher.finalize()));
    hashed.is_ok_and(|hash| hash.to_hex().as_str() == blake3)
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let id = |path| fs::symlink_metadata(path).ok().map(|found| file_id(path, &found));
    id(one).is_some_and(|one| Some(one) == id(other))
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::Timestamp;
    use std::fs::File;

    fn info(space: &str, size: u64) -> InfoFile {
        InfoFile {
            id: "m-1".parse().unwrap(),
            space: space.to_owned(),
            key: None,
            name: "x".to_owned(),
            size,
            blake3: "ab".repeat(32),
            media_type: "image/tiff".to_owned(),
            created_at: Timestamp::from_millis(0),
            metadata: std::collections::BTreeMap::new(),
            provenance: None,
            files: Default::default(),
        }
    }

    #[test]
    fn only_unmodified_exports_of_the_space_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let writer = ExportWriter { dir: dir.path().to_owned(), ..ExportWriter::default() };
        let write = |path: &str, bytes: &[u8]| fs::write(dir.path().join(path), bytes).unwrap();
        let write_info = |path: &str, space: &str, size: u64| {
            write(path, &serde_json::to_vec(&info(space, size)).unwrap());
        };
        write("notes", b"nobody has exported these");
        write("exported", b"1");
        write_info("exported.info", "lab", 1);
        write_info("gone.info", "lab", 1);
        write("other", b"1");
        write_info("other.info", "archive", 1);
        write("longer", b"12");
        write_info("longer.info", "lab", 1);
        write("newer", b"1");
        write_info("newer.info", "lab", 1);
        // The node repaired the linked file, restoring its original bytes.
        write("repaired", b"1");
        let repaired = InfoFile { blake3: blake3::hash(b"1").to_hex().to_string(), ..info("lab", 1) };
        write("repaired.info", &serde_json::to_vec(&repaired).unwrap());
        let later = std::time::SystemTime::now() + std::time::Duration::from_secs(60);
        for name in ["newer", "repaired"] {
            File::options().write(true).open(dir.path().join(name)).unwrap().set_modified(later).unwrap();
        }
        // Uploaders control both file names and contents.
        write_info("notes.info", "lab", 25);
        let made_up = fs::metadata(dir.path().join("notes.info")).unwrap().len();
        write_info("notes.info.info", "lab", made_up);
        let written = writer.find_written("lab").unwrap();
        assert_eq!(written, ["exported", "gone", "notes.info", "repaired"].map(Path::new));
    }
}
