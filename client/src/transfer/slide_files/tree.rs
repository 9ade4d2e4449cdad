//! The files that are grouped into slides, which may be those of a bucket.

use super::{
    folders::{is_dicom, open},
    members::list,
};
use microtome_slide::ReadAt;
use std::path::{Path, PathBuf};

/// The files in which the parts of a slide are looked for: those on a disk, or those of a source.
pub trait FileTree {
    /// Returns `None` for a file that cannot be read.
    fn open(&self, file: &Path) -> Option<Box<dyn ReadAt + '_>>;

    /// Whether there is such a file or folder.
    fn has(&self, path: &Path) -> bool;

    /// Lists what lies directly in a folder.
    fn names_in(&self, folder: &Path) -> Vec<PathBuf>;

    /// Whether the file is a DICOM instance.
    fn is_dicom(&self, file: &Path) -> bool;
}

pub(crate) struct LocalFiles;

impl FileTree for LocalFiles {
    fn open(&self, file: &Path) -> Option<Box<dyn ReadAt + '_>> {
        Some(Box::new(open(file)?))
    }

    fn has(&self, path: &Path) -> bool {
        path.exists()
    }

    fn names_in(&self, folder: &Path) -> Vec<PathBuf> {
        list(folder).unwrap_or_default()
    }

    fn is_dicom(&self, file: &Path) -> bool {
        open(file).as_ref().is_some_and(is_dicom)
    }
}
