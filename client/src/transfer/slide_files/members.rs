//! Finds the files on disk that belong to a slide's main file.

use super::{
    folders::open,
    tree::{FileTree, LocalFiles},
};
use crate::transfer::ignore_rules::IgnoreList;
use microtome_slide::{ARCHIVE_FILES_MAX, ReadAt, companion_paths};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Component, Path, PathBuf},
};

/// The folder of a VSI has one subfolder for each image.
const DEPTH_MAX: usize = 2;

/// Paths are relative to the folder of the main file.
#[derive(Debug, Clone, Default)]
pub(crate) struct Members {
    /// The files and folders that the main file names, as they are spelled on disk.
    pub(crate) found: BTreeSet<PathBuf>,
    /// Those that it names in vain.
    pub(crate) missing: Vec<String>,
}

impl Members {
    /// Returns `None` if the file needs no others, or is too damaged to tell.
    pub(crate) fn of(main: &Path) -> Option<Self> {
        Self::of_opened(&LocalFiles, main, &open(main)?)
    }

    pub(crate) fn of_opened(tree: &dyn FileTree, main: &Path, source: &dyn ReadAt) -> Option<Self> {
        let folder = parent(main);
        let mut members = Self::default();
        let mut names = named_by(main, source);
        let mut listings = BTreeMap::new();
        // One file of a set may only point to the file that names the others.
        if let [only] = &names[..]
            && let Some(path) = resolve(tree, folder, only, &mut listings)
            && let Some(source) = tree.open(&folder.join(&path))
        {
            names.extend(named_by(&path, &*source));
        }
        for name in names {
            match resolve(tree, folder, &name, &mut listings) {
                Some(path) if Some(path.as_os_str()) == main.file_name() => {}
                Some(path) => drop(members.found.insert(path)),
                None => members.missing.push(name),
            }
        }
        (!members.found.is_empty() || !members.missing.is_empty()).then_some(members)
    }

    /// Returns the files, with those inside the folders, in order.
    pub(super) fn files(&self, folder: &Path) -> io::Result<Vec<PathBuf>> {
        files_below(folder, self.found.iter().cloned(), DEPTH_MAX)
    }
}

/// Replaces the folders among `paths` with their files, in order. Stops when there are too many for a slide.
pub(super) fn files_below(
    folder: &Path,
    paths: impl Iterator<Item = PathBuf>,
    depth_max: usize,
) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut rest) = (Vec::new(), Vec::from_iter(paths.map(|path| (path, 0))));
    while let Some((path, depth)) = rest.pop().filter(|_| files.len() <= ARCHIVE_FILES_MAX) {
        if !folder.join(&path).is_dir() {
            files.push(path);
        } else if depth < depth_max {
            rest.extend(list(&folder.join(&path))?.into_iter().map(|name| (path.join(name), depth + 1)));
        }
    }
    files.sort();
    Ok(files)
}

pub(crate) fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns the names in a folder, in order, without those that folder uploads leave out.
pub(crate) fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let ignored = IgnoreList::new(&[]);
    let mut names =
        fs::read_dir(folder)?.map(|entry| Ok(PathBuf::from(entry?.file_name()))).collect::<io::Result<Vec<_>>>()?;
    names.retain(|name| !ignored.contains(name));
    names.sort();
    Ok(names)
}

fn named_by(file: &Path, source: &dyn ReadAt) -> Vec<String> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    companion_paths(&name, source).unwrap_or_default()
}

/// Finds a path from a file, in any letter case. It must stay below `folder`.
fn resolve(
    tree: &dyn FileTree,
    folder: &Path,
    name: &str,
    listings: &mut BTreeMap<PathBuf, Vec<PathBuf>>,
) -> Option<PathBuf> {
    let mut path = PathBuf::new();
    for part in Path::new(&name.replace('\\', "/")).components().filter(|part| *part != Component::CurDir) {
        let Component::Normal(part) = part else { return None };
        if tree.has(&folder.join(&path).join(part)) {
            path.push(part);
        } else {
            let lower = part.to_string_lossy().to_lowercase();
            let names = listings.entry(path.clone()).or_insert_with(|| tree.names_in(&folder.join(&path)));
            path.push(names.iter().find(|name| name.to_string_lossy().to_lowercase() == lower)?);
        }
    }
    (path != Path::new("")).then_some(path)
}
