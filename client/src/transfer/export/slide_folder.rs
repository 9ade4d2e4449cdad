//! Exports a slide of several files as a folder, so that other programs can open it.

use microtome_slide::{FileSource, SlideArchive};
use std::{
    fs::{self, Metadata},
    io,
    path::{Path, PathBuf},
};

/// Replaces a downloaded or linked archive with a folder of its files.
pub(super) fn unpack_in_place(path: &Path) -> anyhow::Result<()> {
    let source = FileSource::open(path)?;
    let archive = SlideArchive::open(&source)?;
    fs::remove_file(path)?;
    fs::create_dir(path)?;
    Ok(archive.unpack(&source, path, |_| Ok(()))?)
}

/// Returns a folder and everything in it, without following links.
pub(super) fn contents(folder: &Path) -> io::Result<Vec<(PathBuf, Metadata)>> {
    let (mut found, mut next) = (vec![(folder.to_owned(), fs::symlink_metadata(folder)?)], 0);
    while let Some((path, metadata)) = found.get(next).cloned() {
        next += 1;
        for entry in metadata.is_dir().then(|| fs::read_dir(path)).transpose()?.into_iter().flatten() {
            let entry = entry?;
            found.push((entry.path(), entry.metadata()?));
        }
    }
    Ok(found)
}
