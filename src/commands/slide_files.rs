//! Finds the files of a MIRAX or DICOM slide and presents them as one ZIP archive, which is how nodes store it.

use super::ignore_rules::IgnoreList;
use crate::terminal::note;
use anyhow::{Context as _, bail};
use microtome_client::{FileKey, FileSource, Source};
use microtome_slide::{ReadAt, Slide, SlideError, ZipOfFiles};
use std::{
    fmt::Write as _,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

/// All files stay open, and a process may often open only 1,024.
const FILES_MAX: usize = 500;
const DICOM_MAGIC_AT: u64 = 128;

/// A slide of several files.
pub(super) struct SlideFiles {
    /// The `.mrxs` file or the DICOM folder, as an absolute path.
    path: PathBuf,
    files: Vec<(String, Arc<OpenFile>)>,
    /// Changes when any of the files does.
    version: String,
    zip: ZipOfFiles,
}

impl SlideFiles {
    /// Returns `None` if `path` is an ordinary file or folder.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if a MIRAX folder is incomplete.
    pub(super) fn find(path: &Path) -> anyhow::Result<Option<Self>> {
        let found = match path.extension() {
            _ if path.is_dir() => Self::dicom_series(path),
            Some(extension) if extension.eq_ignore_ascii_case("mrxs") && path.is_file() => Self::mirax(path),
            _ => Ok(None),
        };
        found.with_context(|| path.display().to_string())
    }

    fn mirax(path: &Path) -> anyhow::Result<Option<Self>> {
        let folder = path.with_extension("");
        if !folder.is_dir() {
            note(&format!("{} is only a preview: its folder {} is missing", path.display(), folder.display()));
            return Ok(None);
        }
        let Some(paths) = list(&folder)? else { bail!("its folder has more than {FILES_MAX} files") };
        let in_folder = paths.into_iter().filter(|path| !path.is_dir());
        let in_folder = in_folder.map(|path| (format!("{}/{}", file_name(&folder), file_name(&path)), path));
        let slide = Self::open(path, [(file_name(path), path.to_owned())].into_iter().chain(in_folder))?;
        match Slide::open(slide.for_reading()) {
            // A slide that cannot be shown is still stored whole.
            Ok(_) | Err(SlideError::Unsupported(_) | SlideError::TooLarge(_)) => Ok(Some(slide)),
            Err(error) => bail!("{error}. Copy the file and its folder from the scanner again"),
        }
    }

    fn dicom_series(folder: &Path) -> anyhow::Result<Option<Self>> {
        let paths = list(folder).ok().flatten().unwrap_or_default();
        if paths.is_empty() || !paths.iter().all(|path| is_dicom(path)) {
            return Ok(None);
        }
        let name = file_name(&fs::canonicalize(folder)?);
        let slide = Self::open(folder, paths.into_iter().map(|path| (format!("{name}/{}", file_name(&path)), path)))?;
        match Slide::open(slide.for_reading()) {
            Ok(_) => return Ok(Some(slide)),
            Err(SlideError::NotASlide(_)) => {}
            Err(error) => note(&format!("{} is treated as an ordinary folder: {error}", folder.display())),
        }
        Ok(None)
    }

    fn open(path: &Path, paths: impl Iterator<Item = (String, PathBuf)>) -> anyhow::Result<Self> {
        let (mut files, mut version) = (Vec::new(), String::new());
        for (name, path) in paths {
            let file = FileSource::open(&path)?;
            let metadata = fs::metadata(&path)?;
            writeln!(version, "{name} {} {} {}", file.size(), metadata.ctime(), metadata.ctime_nsec())?;
            files.push((name, Arc::new(OpenFile(file))));
        }
        Ok(Self { path: fs::canonicalize(path)?, zip: zip(&files), files, version })
    }

    /// The name of the archive.
    pub(super) fn file_name(&self) -> String {
        format!("{}.zip", file_name(&self.path))
    }

    /// The key for resuming an upload to `destination`.
    pub(super) fn journal_key(&self, destination: &str) -> FileKey {
        FileKey::of_address(&self.path.to_string_lossy(), self.size(), &self.version, destination)
    }

    /// The archive for the slide reader, which needs no checksums.
    pub(super) fn for_reading(&self) -> Arc<dyn ReadAt> {
        Arc::new(zip(&self.files).without_checksums())
    }
}

impl Source for SlideFiles {
    fn name(&self) -> String {
        self.path.display().to_string()
    }

    fn size(&self) -> u64 {
        self.zip.len()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let len = self.size().saturating_sub(offset).min(buf.len() as u64) as usize;
        self.zip.read_exact_at(&mut buf[..len], offset.min(self.size()))?;
        Ok(len)
    }

    fn is_unchanged(&self) -> io::Result<bool> {
        self.files.iter().try_fold(true, |all, (_, file)| Ok(all && file.0.is_unchanged()?))
    }

    fn has_grown(&self) -> bool {
        self.files.iter().any(|(_, file)| file.0.has_grown())
    }
}

/// Adapts a file of the client to the slide reader.
struct OpenFile(FileSource);

impl ReadAt for OpenFile {
    fn len(&self) -> u64 {
        self.0.size()
    }

    fn read_exact_at(&self, mut buf: &mut [u8], mut offset: u64) -> io::Result<()> {
        while !buf.is_empty() {
            match self.0.read_at(buf, offset)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                len => (buf, offset) = (&mut buf[len..], offset + len as u64),
            }
        }
        Ok(())
    }
}

fn zip(files: &[(String, Arc<OpenFile>)]) -> ZipOfFiles {
    ZipOfFiles::new(files.iter().map(|(name, file)| (name.clone(), Arc::clone(file) as _)).collect())
}

/// Lists a folder in order, without what folder uploads leave out. Returns `None` beyond [`FILES_MAX`].
fn list(folder: &Path) -> io::Result<Option<Vec<PathBuf>>> {
    let ignored = IgnoreList::new(&[]);
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if !ignored.contains(&path) {
            paths.push(path);
        }
        if paths.len() > FILES_MAX {
            return Ok(None);
        }
    }
    paths.sort();
    Ok(Some(paths))
}

fn is_dicom(path: &Path) -> bool {
    let mut magic = [0; 4];
    FileSource::open(path).is_ok_and(|file| file.read_at(&mut magic, DICOM_MAGIC_AT).is_ok()) && &magic == b"DICM"
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
