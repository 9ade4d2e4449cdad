//! Heuristics for whether a file has been written completely.

use super::{folder_scan::FileVersion, slide_groups::WatchItem, tiff_length};
use crate::commands::transfer::slide_files::{FoundSlide, SlideFiles};
use microtome_slide::SlideError;
use std::{fs, io, os::unix::fs::MetadataExt as _, path::Path};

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
    pub(super) fn of(path: &Path, version: &FileVersion) -> io::Result<Self> {
        if let Some(writer) = find_writer(path, version) {
            return Ok(Self::Incomplete(format!("{writer} has it open for writing")));
        }
        Ok(match tiff_length::find_end(path)? {
            None => Self::Unknown,
            Some(end) if end <= version.size => Self::Complete,
            Some(_) => {
                Self::Incomplete("it is a truncated TIFF file (use 'microtome put' to upload it anyway)".to_owned())
            }
        })
    }
}

/// Opens a slide of several files that has settled. Returns `None` if its files are ordinary ones, and fails with the
/// reason if it is incomplete.
pub(super) fn open_slide(root: &Path, item: &WatchItem) -> Result<Option<SlideFiles>, String> {
    if let Some((path, writer)) =
        item.parts.iter().find_map(|(path, version)| Some((path, find_writer(&root.join(path), version)?)))
    {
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

/// Returns a local process that has the file open for writing, among those that the user may inspect.
fn find_writer(path: &Path, version: &FileVersion) -> Option<String> {
    let (name, device) = (path.file_name()?, fs::metadata(path).ok()?.dev());
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let numbered = |entry: &fs::DirEntry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit);
    for process in processes.filter(numbered) {
        let process = process.path();
        for open in fs::read_dir(process.join("fd")).into_iter().flatten().flatten() {
            // Compare the name first, because `stat` blocks on a hung file system.
            let has_same_name = fs::read_link(open.path()).is_ok_and(|target| target.file_name() == Some(name));
            let is_same_file =
                || fs::metadata(open.path()).is_ok_and(|open| (open.dev(), open.ino()) == (device, version.inode));
            if has_same_name && is_same_file() && is_open_for_writing(&process.join("fdinfo").join(open.file_name())) {
                let program = fs::read_to_string(process.join("comm")).unwrap_or_default();
                let id = process.file_name().unwrap_or_default().to_string_lossy().into_owned();
                return Some(format!("{} (process {id})", program.trim()));
            }
        }
    }
    None
}

/// Whether an open file's flags allow writing: `O_WRONLY` is 1 and `O_RDWR` 2.
fn is_open_for_writing(fdinfo: &Path) -> bool {
    let fdinfo = fs::read_to_string(fdinfo).unwrap_or_default();
    let flags = fdinfo.lines().find_map(|line| line.strip_prefix("flags:"));
    flags.and_then(|flags| u32::from_str_radix(flags.trim(), 8).ok()).is_some_and(|flags| flags & 3 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::File;

    #[test]
    fn a_process_writing_the_file_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("scan.dcm");
        fs::write(&path, "some of it").unwrap();
        let version = FileVersion::of(&fs::metadata(&path).unwrap());
        let reader = File::open(&path).unwrap();
        assert_eq!(Completeness::of(&path, &version).unwrap(), Completeness::Unknown);
        let writer = File::options().append(true).open(&path).unwrap();
        let Completeness::Incomplete(reason) = Completeness::of(&path, &version).unwrap() else { panic!("it is open") };
        assert!(reason.contains(&format!("process {}", std::process::id())), "{reason}");
        drop((reader, writer));
        assert_eq!(Completeness::of(&path, &version).unwrap(), Completeness::Unknown);
    }
}
