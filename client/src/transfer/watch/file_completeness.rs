//! Heuristics for whether a file has been written completely.

use super::{open_writers::find_writer, slide_groups::WatchItem};
use crate::transfer::slide_files::{FoundSlide, SlideFiles};
use microtome_slide::{FileSource, SlideError, is_tiff_complete};
use std::{io, path::Path};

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
pub(super) fn open_slide(root: &Path, item: &WatchItem) -> Result<Option<SlideFiles>, String> {
    if let Some((path, writer)) = item.parts.iter().find_map(|(path, _)| Some((path, find_writer(&root.join(path))?))) {
        return Err(format!("{writer} has {} open for writing", path.display()));
    }
    let main = root.join(&item.path);
    if !main.exists() {
        return Err("its folder is there, but the file itself is not".to_owned());
    }
    let slide = match SlideFiles::examine(&main).map_err(|error| format!("{error:#}"))? {
        FoundSlide::Whole(slide) => *slide,
        FoundSlide::Unusable(SlideError::Damaged(reason)) => return Err(reason),
        FoundSlide::None | FoundSlide::Unusable(_) => return Ok(None),
    };
    // A symbolic link must not cause files outside the folder to be uploaded.
    let folder = item.path.parent().unwrap_or(Path::new(""));
    let is_link =
        |path: &&str| folder.join(path).ancestors().any(|part| part != Path::new("") && root.join(part).is_symlink());
    let link = slide.paths().find(is_link).map(str::to_owned);
    link.map_or(Ok(Some(slide)), |path| Err(format!("{path} is behind a symbolic link")))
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
