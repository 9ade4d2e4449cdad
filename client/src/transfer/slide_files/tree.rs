//! The files that are grouped into slides, which may be those of a bucket.

use super::{
    folders::{is_dicom, open},
    members::list,
};
use microtome_slide::ReadAt;
use std::path::{Path, PathBuf};

pub trait FileTree {
    fn open(&self, file: &Path) -> Option<Box<dyn ReadAt + '_>>;

    /// Whether there is such a file or folder.
    fn has(&self, path: &Path) -> bool;

    fn names_in(&self, folder: &Path) -> Vec<PathBuf>;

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
