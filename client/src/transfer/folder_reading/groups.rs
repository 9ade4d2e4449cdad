//! Groups the scanned files that together are one slide, so that they settle and are uploaded together.

use super::scan::FileVersion;
use crate::transfer::slide_files::{
    Members, STRAY_FILES_MAX, STRAY_LEN_MAX, has_series_beside, parent,
    tree::{FileTree, LocalFiles},
};
use microtome_slide::is_zarr_metadata;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    ffi::OsStr,
    path::{Path, PathBuf},
};

/// A file, or a slide of several. Paths are relative to the scanned folder.
#[derive(Debug, Clone)]
pub struct FolderItem {
    /// The file, a slide's main file, which may not exist yet, or the folder of a DICOM slide or an OME-Zarr.
    pub path: PathBuf,
    pub version: FileVersion,
    /// The files of a slide. Empty for a single file.
    pub parts: Vec<(PathBuf, FileVersion)>,
}

impl FolderItem {
    pub const fn single(path: PathBuf, version: FileVersion) -> Self {
        Self { path, version, parts: Vec::new() }
    }

    pub fn of_parts(path: PathBuf, parts: Vec<(PathBuf, FileVersion)>) -> Self {
        let versions = || parts.iter().map(|(_, version)| version);
        let version = FileVersion {
            // Differs from the version of the main file alone.
            inode: versions().fold(u64::MAX, |sum, version| sum.wrapping_add(version.inode)),
            size: versions().map(|version| version.size).sum(),
            modified: versions().map(|version| version.modified).max().unwrap_or(0),
            changed: versions().map(|version| version.changed).max().unwrap_or(0),
        };
        Self { path, version, parts }
    }
}

/// The result of inspecting a file.
#[derive(Debug, Clone)]
struct FileFacts {
    members: Option<Members>,
    is_dicom: bool,
    is_mirax_part: bool,
}

#[derive(Debug, Default)]
pub struct SlideGroups {
    facts: HashMap<(PathBuf, FileVersion), FileFacts>,
    /// Groups that turned out not to be slides.
    ordinary: HashSet<FileVersion>,
    /// Folders with DICOM series that are not grouped.
    warned: HashSet<PathBuf>,
}

impl SlideGroups {
    pub(crate) fn mark_ordinary(&mut self, item: &FolderItem) {
        self.ordinary.insert(item.version.clone());
    }

    /// Returns a warning if this single file is the first in its folder that is only a part of a DICOM series.
    pub(crate) fn warn_of_loose_series(&mut self, root: &Path, item: &FolderItem) -> Option<String> {
        let file = root.join(&item.path);
        let is_dicom = self.facts.get(&(item.path.clone(), item.version.clone()))?.is_dicom;
        if !is_dicom || self.warned.contains(parent(&file)) || !has_series_beside(&file) {
            return None;
        }
        self.warned.insert(parent(&file).to_owned());
        Some(format!(
            "the DICOM files in {} are stored as separate files, and each counts as a slide: give each series a subfolder of its own",
            parent(&file).display()
        ))
    }

    /// Returns the first file or folder that the item's main file names, if none of them is there.
    pub fn lacked_by(&self, item: &FolderItem) -> Option<&str> {
        let [main] = &item.parts[..] else { return None };
        let members = self.facts.get(main)?.members.as_ref().filter(|members| members.found.is_empty())?;
        members.missing.first().map(String::as_str)
    }

    /// Takes sorted files, and returns sorted items.
    pub(crate) fn group(&mut self, root: &Path, files: Vec<(PathBuf, FileVersion)>) -> Vec<FolderItem> {
        self.group_in(&LocalFiles, root, files)
    }

    pub fn group_in(
        &mut self,
        tree: &dyn FileTree,
        root: &Path,
        files: Vec<(PathBuf, FileVersion)>,
    ) -> Vec<FolderItem> {
        let mut known = std::mem::take(&mut self.facts);
        // By file or folder, the main file of its slide.
        let (mut owners, mut dicom_folders) = (HashMap::<PathBuf, PathBuf>::new(), HashMap::new());
        let zarr_folders: HashSet<_> =
            files.iter().filter_map(|(path, _)| zarr_folder(path)).map(Path::to_owned).collect();
        let zarr_of = |path: &Path| path.ancestors().filter_map(|folder| zarr_folders.get(folder)).last();
        for file @ (path, version) in files.iter().filter(|(path, _)| zarr_of(path).is_none()) {
            let folder = path.parent().unwrap_or(Path::new(""));
            let facts = known
                .remove(file)
                .filter(|facts| facts.members.as_ref().is_none_or(|members| members.missing.is_empty()));
            let facts = facts.unwrap_or_else(|| FileFacts::read(tree, &root.join(path)));
            if let Some(members) = facts.members.as_ref().filter(|_| !owners.contains_key(path)) {
                owners.extend(
                    members
                        .found
                        .iter()
                        .map(|member| folder.join(member))
                        .chain([path.clone()])
                        .map(|member| (member, path.clone())),
                );
            } else if let Some((folder, main)) = expected_main_file(path, &facts) {
                owners.entry(folder.to_owned()).or_insert(main);
            }
            let (has_dicom, strays) = dicom_folders.entry(folder).or_insert((false, 0));
            if facts.is_dicom {
                *has_dicom = folder != Path::new("");
            } else {
                *strays += if version.size <= STRAY_LEN_MAX { 1 } else { STRAY_FILES_MAX + 1 };
            }
            self.facts.insert(file.clone(), facts);
        }
        let dicom_folders = dicom_folders
            .into_iter()
            .filter(|(_, (has_dicom, strays))| *has_dicom && *strays <= STRAY_FILES_MAX)
            .map(|(folder, _)| folder.to_owned());
        let dicom_folders: HashSet<_> = dicom_folders.collect();
        let (mut items, mut slides) = (Vec::new(), BTreeMap::<PathBuf, Vec<_>>::new());
        let single = |(path, version)| FolderItem::single(path, version);
        for file in files {
            let owner =
                file.0.ancestors().find_map(|path| owners.get(path)).or_else(|| dicom_folders.get(file.0.parent()?));
            match zarr_of(&file.0).or(owner) {
                Some(main) => slides.entry(main.clone()).or_default().push(file),
                None => items.push(single(file)),
            }
        }
        for (path, parts) in slides {
            let slide = FolderItem::of_parts(path, parts);
            if self.ordinary.contains(&slide.version) {
                items.extend(slide.parts.into_iter().map(single));
            } else {
                items.push(slide);
            }
        }
        items.sort_unstable_by(|one, other| one.path.cmp(&other.path));
        items
    }
}

impl FileFacts {
    fn read(tree: &dyn FileTree, file: &Path) -> Self {
        let name = file.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        // The index and the data files begin with their version.
        let mut start = [0; 4];
        let is_data = (name.starts_with("data") || name.starts_with("index")) && name.ends_with(".dat");
        let source = tree.open(file);
        let has_version = is_data
            && source.as_ref().is_some_and(|source| source.read_exact_at(&mut start, 0).is_ok())
            && &start == b"01.0";
        Self {
            members: source.and_then(|source| Members::of_opened(tree, file, &*source)),
            is_dicom: tree.is_dicom(file),
            is_mirax_part: has_version || name == "slidedat.ini",
        }
    }
}

/// Writers may add a Zarr's metadata last, so its name counts too.
fn zarr_folder(file: &Path) -> Option<&Path> {
    let folder = file.parent().filter(|folder| *folder != Path::new(""))?;
    let named = folder.ancestors().find(|folder| folder.extension().is_some_and(|extension| extension == "zarr"));
    named.or(is_zarr_metadata(file.file_name()?.to_str()?).then_some(folder))
}

/// Scanners may write a slide's folder before its main file. Returns both, if the file is typical of such a folder.
fn expected_main_file<'a>(path: &'a Path, facts: &FileFacts) -> Option<(&'a Path, PathBuf)> {
    if facts.is_mirax_part {
        let folder = path.parent()?;
        return Some((folder, folder.with_file_name(format!("{}.mrxs", folder.file_name()?.display()))));
    }
    let folder = path.parent().filter(|_| path.extension() == Some(OsStr::new("ets")))?.parent()?;
    let stem = folder.file_name()?.to_str()?.strip_prefix('_')?.strip_suffix('_')?;
    Some((folder, folder.with_file_name(format!("{stem}.vsi"))))
}
