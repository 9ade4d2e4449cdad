//! Heuristics for whether a file has been written completely.

use crate::transfer::{
    folder_reading::{FolderItem, find_writer},
    slide_files::{FoundSlide, SlideFiles},
};
use microtome_slide::{FileSource, SlideError, is_tiff_complete};
use std::{collections::HashSet, io, path::Path};

/// Verdict on a file that has settled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Completeness {
    /// The file's structure shows that it is complete.
    Complete,
    /// There is no evidence that it is incomplete.
    Unknown,
    /// The file is incomplete, for the given reason.
    Incomplete(String),
}

impl Completeness {
    pub(super) fn of(path: &Path) -> io::Result<Self> {
        if let Some(writer) = find_writer(path) {
            return Ok(Self::Incomplete(format!("{writer} has it open for writing")));
        }
        Ok(match is_tiff_complete(&FileSource::open(path)?)? {
            None => Self::Unknown,
            Some(true) => Self::Complete,
            Some(false) => {
                Self::Incomplete("it is a truncated TIFF file (use 'microtome put' to upload it anyway)".to_owned())
            }
        })
    }
}

/// Opens a slide of several files that has settled. Returns `None` if its files are ordinary ones, and fails with the
/// reason if it is incomplete.
pub(super) fn open_slide(root: &Path, item: &FolderItem) -> Result<Option<SlideFiles>, String> {
    if let Some((path, writer)) = item.parts.iter().find_map(|(path, _)| Some((path, find_writer(&root.join(path))?))) {
        return Err(format!("{writer} has {} open for writing", path.display()));
    }
    let main = root.join(&item.path);
    if !main.exists() {
        return Err("its folder is there, but the file itself is not".to_owned());
    }
    let scanned: HashSet<_> = item.parts.iter().map(|(path, _)| root.join(path)).collect();
    let is_linked = |file: &Path| file.ancestors().take_while(|part| *part != root).any(Path::is_symlink);
    // The scan has left out links and empty files, besides what is ignored.
    let counts = |file: &Path| {
        scanned.contains(file)
            || is_linked(file)
            || file.metadata().is_ok_and(|found| found.is_file() && found.len() == 0)
    };
    let slide = match SlideFiles::examine(&main, &counts).map_err(|error| format!("{error:#}"))? {
        FoundSlide::Whole(slide) => *slide,
        FoundSlide::Unusable(SlideError::Damaged(reason)) => return Err(reason),
        FoundSlide::None | FoundSlide::Unusable(_) => return Ok(None),
    };
    // A symbolic link must not cause files outside the folder to be uploaded.
    if let Some((path, _)) = slide.paths().zip(slide.local_files()).find(|(_, file)| is_linked(file)) {
        return Err(format!("{path} is behind a symbolic link"));
    }
    Ok(Some(slide))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, File};

    #[test]
    fn a_process_writing_the_file_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("scan.dcm");
        fs::write(&path, "some of it").unwrap();

        let reader = File::open(&path).unwrap();
        assert_eq!(Completeness::of(&path).unwrap(), Completeness::Unknown);
        let writer = File::options().append(true).open(&path).unwrap();
        let Completeness::Incomplete(reason) = Completeness::of(&path).unwrap() else { panic!("it is open") };
        assert!(reason.contains(&format!("process {}", std::process::id())), "{reason}");
        drop((reader, writer));
        assert_eq!(Completeness::of(&path).unwrap(), Completeness::Unknown);
    }
}
