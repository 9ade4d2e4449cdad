//! Gives out the files of an archive, for downloads and for programs that need ordinary files.

use super::{ZipOfFiles, compressed, list};
use crate::{ReadAt, SlideError, error::Result, file_part::FilePart, vendor};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write as _},
    ops::Range,
    path::Path,
    sync::Arc,
};

const CHUNK_LEN: u64 = 1 << 20;
/// Limits of common file systems, in bytes.
const NAME_LEN_MAX: usize = 255;
const PATH_LEN_MAX: usize = 1024;

/// The files of an uncompressed ZIP or tar archive.
#[derive(Debug)]
pub struct SlideArchive {
    files: BTreeMap<String, Range<u64>>,
}

impl SlideArchive {
    /// Lists an archive. Its paths are relative and stay inside its folder, and its files take no more bytes than it.
    ///
    /// # Errors
    /// `NotASlide` if it is no archive, `Unsupported` if a file is compressed, `Damaged` if it breaks the above.
    pub fn open(source: &dyn ReadAt) -> Result<Self> {
        let listed = list(source)?.ok_or_else(|| SlideError::NotASlide("it is no ZIP or tar archive".into()))?;
        let (mut files, mut total) = (BTreeMap::new(), 0u64);
        for file in listed {
            let parts: Vec<&str> = file.path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
            let is_plain =
                |part: &&str| *part != ".." && part.len() <= NAME_LEN_MAX && !part.contains(char::is_control);
            if parts.is_empty() || !parts.iter().all(is_plain) || file.path.len() > PATH_LEN_MAX {
                return Err(SlideError::Damaged(format!("the archive has the invalid path {:.200?}", file.path)));
            }
            let bytes = file.bytes.clone().ok_or_else(compressed)?;
            total = total.saturating_add(bytes.end - bytes.start);
            files.insert(parts.join("/"), bytes);
        }
        if total <= source.len() {
            Ok(Self { files })
        } else {
            Err(SlideError::Damaged("the files of the archive overlap".into()))
        }
    }

    /// Returns the bytes of each file within the archive, by path.
    pub fn files(&self) -> &BTreeMap<String, Range<u64>> {
        &self.files
    }

    /// Returns the path by which other programs open the slide, after [`unpack`](Self::unpack).
    pub fn main_file(&self) -> Option<String> {
        vendor::main_file(&self.files)
    }

    /// Presents the same files as a ZIP. `source` is the archive.
    pub fn to_zip(&self, source: &Arc<dyn ReadAt>) -> ZipOfFiles {
        ZipOfFiles::new(self.open_files(source))
    }

    /// Returns each file with its path. `source` is the archive.
    pub fn open_files(&self, source: &Arc<dyn ReadAt>) -> Vec<(String, Arc<dyn ReadAt>)> {
        let file = |bytes: &Range<u64>| Arc::new(SharedPart(Arc::clone(source), bytes.clone())) as _;
        self.files.iter().map(|(path, bytes)| (path.clone(), file(bytes))).collect()
    }

    /// Writes the files into an empty folder. `progress` receives the number of bytes written, and may fail to stop.
    ///
    /// # Errors
    /// Any error of reading, writing or `progress`.
    pub fn unpack(
        &self,
        source: &dyn ReadAt,
        folder: &Path,
        mut progress: impl FnMut(u64) -> io::Result<()>,
    ) -> io::Result<()> {
        // OpenSlide needs the `.mrxs` file of a MIRAX slide, but not its content.
        let (added, empty) =
            (self.main_file().filter(|main| !self.files.keys().any(|path| Path::new(path).starts_with(main))), 0..0);
        let (mut chunk, mut written) = (Vec::new(), 0);
        for (path, bytes) in self.files.iter().chain(added.iter().map(|path| (path, &empty))) {
            // There, these would name a drive, a stream or a parent folder.
            if cfg!(windows) && path.split('/').any(|part| part.contains(['\\', ':']) || part.ends_with(['.', ' '])) {
                return Err(io::Error::other(format!(
                    "Windows does not allow the path {path:?}: download the archive instead"
                )));
            }
            let path = folder.join(path);
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            let mut file = File::create_new(path)?;
            for at in bytes.clone().step_by(CHUNK_LEN as usize) {
                chunk.resize((bytes.end - at).min(CHUNK_LEN) as usize, 0);
                source.read_exact_at(&mut chunk, at)?;
                file.write_all(&chunk)?;
                written += chunk.len() as u64;
                progress(written)?;
            }
        }
        Ok(())
    }
}

/// Like [`FilePart`], but keeps its source.
struct SharedPart(Arc<dyn ReadAt>, Range<u64>);

impl ReadAt for SharedPart {
    fn len(&self) -> u64 {
        self.1.end - self.1.start
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        FilePart::new(self.0.as_ref(), self.1.clone(), "").read_exact_at(buf, offset)
    }
}
