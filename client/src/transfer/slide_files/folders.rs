//! Recognises slides that are a folder without a main file: a DICOM series or an OME-Zarr.

use super::members::{files_below, list, parent};
use microtome_slide::{FileSource, ReadAt as _, Slide, dicom, is_zarr_metadata};
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Licences, reports and previews stay with their series. A folder with more of other files is an ordinary one.
pub(crate) const STRAY_FILES_MAX: usize = 20;
pub(crate) const STRAY_LEN_MAX: u64 = 16 << 20;
/// More than the masks in a plate of OME-Zarr have.
const DEPTH_MAX: usize = 16;
/// Files that are searched for others of a series.
const NEIGHBOURS_MAX: usize = 100;

/// Returns the files of a folder that looks like one slide, relative to it.
pub(super) fn files(folder: &Path, counts: &dyn Fn(&Path) -> bool) -> io::Result<Option<Vec<PathBuf>>> {
    let mut paths = list(folder).unwrap_or_default();
    let is_zarr = paths.iter().any(|name| name.to_str().is_some_and(is_zarr_metadata));
    if is_zarr || paths.iter().any(|name| name.as_os_str().eq_ignore_ascii_case("DICOMDIR")) {
        paths = files_below(folder, paths.into_iter(), DEPTH_MAX)?;
    }
    paths.retain(|path| counts(&folder.join(path)));
    let is_series = || {
        let others =
            paths.iter().map(|path| folder.join(path)).filter(|path| !open(path).as_ref().is_some_and(is_dicom));
        let others: Vec<_> = others.take(STRAY_FILES_MAX + 1).collect();
        others.len() < paths.len().min(STRAY_FILES_MAX + 1) && others.iter().all(|path| is_stray(path))
    };
    Ok((is_zarr || is_series()).then_some(paths))
}

/// Returns whether a file is an image of a DICOM slide.
pub(crate) fn is_dicom(file: &FileSource) -> bool {
    dicom::is_slide_image(file, &(0..file.len())).unwrap_or(false)
}

fn is_stray(path: &Path) -> bool {
    let is_tissue = |file| Slide::open(Arc::new(file)).is_ok_and(|slide| slide.doubt_about_tissue().is_none());
    open(path).is_some_and(|file| file.len() <= STRAY_LEN_MAX && !is_tissue(file))
}

/// Returns whether other files of a file's DICOM series lie beside it.
pub(crate) fn has_series_beside(path: &Path) -> bool {
    let series_of = |path: &Path| dicom::series_of(&open(path)?);
    let Some(series) = series_of(path) else { return false };
    let names = list(parent(path)).unwrap_or_default();
    let own = names.iter().position(|name| Some(name.as_os_str()) == path.file_name());
    let mut near =
        names.iter().enumerate().skip(own.unwrap_or(0).saturating_sub(NEIGHBOURS_MAX / 2)).take(NEIGHBOURS_MAX);
    near.any(|(index, name)| Some(index) != own && series_of(&parent(path).join(name)).as_ref() == Some(&series))
}

/// Opening a pipe would block.
pub(crate) fn open(path: &Path) -> Option<FileSource> {
    path.is_file().then(|| FileSource::open(path).ok()).flatten()
}
