//! Presents the files of a slide as one ZIP archive, which is how nodes store it.

mod folders;
mod members;
pub(super) mod tree;

pub(crate) use folders::{STRAY_FILES_MAX, STRAY_LEN_MAX, has_series_beside};
pub(crate) use members::{Members, parent};

use crate::{
    FileKey, FileSource, Source,
    local_fs::{self, changed_ns},
    upload_source::FileState,
};
use anyhow::{Context as _, bail};
use folders::open;
use microtome_proto::limits::SLIDE_PARTS_MAX;
use microtome_slide::{ARCHIVE_FILES_MAX, ReadAt, Slide, SlideError, ZipOfFiles};
use std::{
    collections::{BTreeSet, HashSet},
    fmt::Write as _,
    fs, io,
    path::{MAIN_SEPARATOR, Path, PathBuf},
    sync::Arc,
};

const NS_PER_S: i64 = 1_000_000_000;

/// A slide of several files.
pub struct SlideFiles {
    /// The main file or the slide's folder, as an absolute path.
    path: PathBuf,
    files: Vec<(String, Arc<MemberFile>)>,
    /// Changes when any of the files does.
    version: String,
    zip: ZipOfFiles,
}

/// The result of looking for a slide at a path.
pub(crate) enum FoundSlide {
    /// An ordinary file or folder.
    None,
    Whole(Box<SlideFiles>),
    /// A slide's file without any of the others, or DICOM files that do not form a slide. The text says why.
    Unusable(SlideError),
}

impl SlideFiles {
    /// Returns `None` if `path` is an ordinary file or folder, or has to be treated as one.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if the slide is incomplete.
    pub fn find(path: &Path, note: &dyn Fn(&str)) -> anyhow::Result<Option<Self>> {
        match Self::examine(path, &|_| true).with_context(|| path.display().to_string())? {
            FoundSlide::Whole(slide) => {
                if let Some(name) = Members::of(path).unwrap_or_default().missing.first() {
                    note(&format!("{} is taken without {name}, which is missing", path.display()));
                }
                return Ok(Some(*slide));
            }
            FoundSlide::None if has_series_beside(path) => note(&format!(
                "{} is only one file of its DICOM series: name its folder to take all levels and the label",
                path.display()
            )),
            FoundSlide::None => {}
            FoundSlide::Unusable(error) => note(&format!("{} is not taken as a slide: {error}", path.display())),
        }
        Ok(None)
    }

    /// Leaves out the files for which `counts` is false.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if some of the slide's files are missing or cut short.
    pub(crate) fn examine(path: &Path, counts: &dyn Fn(&Path) -> bool) -> anyhow::Result<FoundSlide> {
        if path.is_dir() {
            return Self::of_folder(path, counts);
        }
        let Some(members) = Members::of(path) else { return Ok(FoundSlide::None) };
        if members.found.is_empty() {
            // One file of a set may hold a whole image.
            if open(path)
                .is_some_and(|file| Slide::open(Arc::new(file)).is_ok_and(|slide| slide.vendor() == "ome-tiff"))
            {
                return Ok(FoundSlide::None);
            }
            let missing = members.missing[..members.missing.len().min(3)].join(", ");
            return Ok(FoundSlide::Unusable(SlideError::Damaged(format!("it needs {missing} beside it"))));
        }
        let (folder, name) = (parent(path), PathBuf::from(file_name(path)));
        let paths = [name].into_iter().chain(members.files(folder)?).filter(|path| counts(&folder.join(path)));
        let slide = Self::open(
            path,
            paths.map(|path| (path.to_string_lossy().replace(MAIN_SEPARATOR, "/"), folder.join(path))).collect(),
        )?;
        match Slide::open(slide.for_reading()) {
            // A slide that cannot be shown is still stored whole.
            Ok(_) | Err(SlideError::Unsupported(_) | SlideError::TooLarge(_)) => Ok(FoundSlide::Whole(slide.into())),
            Err(error) => bail!("{error}. Copy all of its files from the scanner again"),
        }
    }

    fn of_folder(folder: &Path, counts: &dyn Fn(&Path) -> bool) -> anyhow::Result<FoundSlide> {
        let Some(names) = folders::files(folder, counts)? else { return Ok(FoundSlide::None) };
        if names.len() > ARCHIVE_FILES_MAX {
            return Ok(FoundSlide::Unusable(SlideError::TooLarge(format!(
                "it has more than {ARCHIVE_FILES_MAX} files; write it with larger chunks or with shards"
            ))));
        }
        let own = file_name(&local_fs::absolute(folder)?);
        let slide = Self::open(
            folder,
            names
                .iter()
                .map(|name| (format!("{own}/{}", name.display()).replace(MAIN_SEPARATOR, "/"), folder.join(name)))
                .collect(),
        )?;
        Ok(match Slide::open(slide.for_reading()) {
            Ok(_) => FoundSlide::Whole(slide.into()),
            Err(SlideError::NotASlide(_)) => FoundSlide::None,
            Err(error) => FoundSlide::Unusable(error),
        })
    }

    fn open(path: &Path, paths: Vec<(String, PathBuf)>) -> anyhow::Result<Self> {
        let (mut files, mut version) = (Vec::new(), String::new());
        for (name, path) in paths {
            let file = FileSource::open(&path)?;
            let changed = changed_ns(&fs::metadata(&path)?);
            writeln!(version, "{name} {} {} {}", file.size(), changed / NS_PER_S, changed % NS_PER_S)?;
            files.push((name, Arc::new(MemberFile { state: file.state(), path })));
        }
        Ok(Self { path: local_fs::absolute(path)?, zip: zip(&files), files, version })
    }

    /// Returns the paths in the archive, which begin at the folder that holds the main file or the slide's folder.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|(path, _)| path.as_str())
    }

    pub(crate) fn local_files(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(|(_, file)| file.path.as_path())
    }

    /// Returns the files and folders at the top of the archive, or none if they are too many to keep their own paths.
    pub(crate) fn parts(&self) -> Vec<String> {
        let tops: BTreeSet<_> = self.paths().filter_map(|path| path.split('/').next()).collect();
        if tops.len() > SLIDE_PARTS_MAX {
            return Vec::new();
        }
        tops.into_iter().map(str::to_owned).collect()
    }

    /// Returns the slide as it was archived with these [parts](Self::parts). Its folder may have been renamed since.
    pub(crate) fn archived_with(&self, parts: &[String]) -> Self {
        let mut files = self.files.clone();
        if let [former] = parts
            && let [present] = &self.parts()[..]
        {
            for (path, _) in &mut files {
                path.replace_range(..present.len(), former);
            }
        }
        Self { path: self.path.clone(), zip: zip(&files), files, version: self.version.clone() }
    }

    /// The name of the archive.
    pub(crate) fn file_name(&self) -> String {
        format!("{}.zip", file_name(&self.path))
    }

    /// The key for resuming an upload to `destination`.
    pub(crate) fn journal_key(&self, destination: &str) -> FileKey {
        FileKey::of_address(&self.path.to_string_lossy(), self.size(), &self.version, destination)
    }

    /// The archive for the slide reader, which needs no checksums.
    pub fn for_reading(&self) -> Arc<dyn ReadAt> {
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
        self.files.iter().try_fold(true, |all, (_, file)| Ok(all && file.current_state()? == file.state))
    }

    fn has_grown(&self) -> bool {
        self.files.iter().any(|(_, file)| file.current_state().is_ok_and(|current| current.size > file.state.size))
    }
}

/// Opened for each read, because a slide may have more files than a process may keep open.
struct MemberFile {
    path: PathBuf,
    state: FileState,
}

impl MemberFile {
    fn current_state(&self) -> io::Result<FileState> {
        Ok(FileSource::open(&self.path).map_err(io::Error::other)?.state())
    }
}

impl ReadAt for MemberFile {
    fn len(&self) -> u64 {
        self.state.size
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        microtome_slide::FileSource::open(&self.path)?.read_exact_at(buf, offset)
    }
}

fn zip(files: &[(String, Arc<MemberFile>)]) -> ZipOfFiles {
    ZipOfFiles::new(files.iter().map(|(name, file)| (name.clone(), Arc::clone(file) as _)).collect())
}

/// Leaves out the paths that belong to a slide which another of them is the main file of, as in `put *`.
pub fn without_members(paths: &[PathBuf]) -> Vec<&PathBuf> {
    let mut members = HashSet::new();
    let absolute = |path: &Path| local_fs::absolute(path).unwrap_or_else(|_| path.to_owned());
    for path in paths {
        if !members.contains(&absolute(path)) {
            let found = Members::of(path).unwrap_or_default().found;
            members.extend(found.iter().map(|member| absolute(&parent(path).join(member))));
        }
    }
    paths.iter().filter(|path| !members.contains(&absolute(path))).collect()
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
