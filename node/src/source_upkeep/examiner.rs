//! Reads for a scan. To decide whether something new can be listed, only what is young or has several files is opened.

use super::{listing::Entry, watch::Watch};
use crate::sources::{
    Place,
    items::Reading,
    place::{Storage, is_change, reason},
    sample::sample,
};
use microtome_client::transfer::folder_reading::{FolderItem, derived_key, find_writer, names_open_for_writing};
use microtome_proto::{
    Timestamp,
    internal::{
        sources::{ListedItem, ScanNote, plain_path_bytes},
        timer::Timer,
    },
    limits::MATERIAL_SIZE_MAX,
    source_findings::FindingKind::{LeftOut, Overlooked, Unreadable, Waiting},
};
use microtome_slide::{Slide, SlideError, is_tiff_complete};
use microtome_source_changes::Files;
use std::{
    collections::HashSet,
    ffi::{OsStr, OsString},
    io,
    os::unix::ffi::OsStrExt as _,
    path::Path,
    sync::Arc,
    time::Duration,
};

/// An older file that is cut short is listed as damaged.
const YOUNG_MS: u64 = 3_600_000;
/// The scan waits for this itself. Within the resolution of a file's times, a further change would go unnoticed.
const QUIET_MS: u64 = 1_000;
/// For a file whose format does not show that it is whole.
const LOCAL_SETTLING: Duration = Duration::from_secs(5);
/// The programs that write to a share cannot be seen, and some set the size first.
const DISTANT_SETTLING: Timer = Timer::from_secs(30).in_tests_of("sources", 2);

pub(super) enum Readiness {
    /// With the size of its material.
    Ready(u64),
    Not(ScanNote),
    /// Its files are ordinary ones.
    NoSlide(String),
}

fn waits(cause: impl Into<String>) -> Readiness {
    Readiness::Not(ScanNote::new(Waiting, cause))
}

/// A part waits for the rest of its slide. After an hour it is left out, so that the scans slow down again.
fn lacks(item: &ListedItem, what: &str) -> Readiness {
    let kind = if age_ms(item) < YOUNG_MS { Waiting } else { Overlooked };
    Readiness::Not(ScanNote::new(kind, format!("part of a slide: it lacks {what}")))
}

pub(super) struct Examiner<'a> {
    watch: &'a Watch,
    is_local: bool,
    written_names: HashSet<OsString>,
}

impl<'a> Examiner<'a> {
    /// Blocks.
    pub(super) fn new(watch: &'a Watch) -> io::Result<Self> {
        Ok(Self { watch, is_local: watch.place.is_local(Path::new(""))?, written_names: names_open_for_writing() })
    }

    /// Blocks.
    pub(super) fn examine(&self, entry: &Entry, item: &ListedItem) -> Readiness {
        match self.try_examine(entry, item) {
            Ok(readiness) => readiness,
            Err(error) if age_ms(item) < YOUNG_MS => Readiness::Not(self.explain(&error)),
            Err(error) => Readiness::Not(ScanNote::new(Unreadable, reason(&error))),
        }
    }

    fn try_examine(&self, entry: &Entry, item: &ListedItem) -> io::Result<Readiness> {
        let place = &self.watch.place;
        if item.stamp.size > MATERIAL_SIZE_MAX {
            return Ok(Readiness::Not(ScanNote::new(
                Unreadable,
                format!("it has more than {} TiB", MATERIAL_SIZE_MAX >> 40),
            )));
        }
        if let Some(writer) = self.writer_of(&entry.files) {
            return Ok(waits(format!("{writer} has it open for writing")));
        }
        if item.stamp.size == 0 {
            return Ok(Readiness::Not(ScanNote::new(LeftOut, "empty files")));
        }
        if let Some(lacked) = &entry.lacked {
            // One file of a set may hold a whole image.
            let opened = Slide::open(Reading::direct(place).item(item, &[])?);
            if !opened.is_ok_and(|slide| slide.vendor() == "ome-tiff") {
                return Ok(lacks(item, lacked));
            }
        }
        let is_young = age_ms(item) < YOUNG_MS;
        if is_young && item.parts.is_none() && is_named_like_mirax_data(&entry.files.path) {
            return Ok(lacks(item, "Slidedat.ini"));
        }
        let lacked_main_file = lacked_main_file(&entry.files);
        if is_young && let Some(main) = &lacked_main_file {
            return Ok(lacks(item, main));
        }
        // An object appears whole.
        if item.parts.is_none() && (place.is_bucket() || !is_young) {
            return Ok(Readiness::Ready(item.stamp.size));
        }
        std::thread::sleep(Duration::from_millis(QUIET_MS.saturating_sub(age_ms(item))));
        let file = Reading::direct(place).item(item, &[])?;
        let is_whole = if item.parts.is_none() { is_tiff_complete(&*file)? } else { None };
        let settling = match (is_whole, self.is_local) {
            (Some(false), _) => return Ok(waits("it is a TIFF file that lacks its end")),
            (Some(true), true) => Duration::ZERO,
            (None, true) => LOCAL_SETTLING,
            (_, false) => DISTANT_SETTLING.get(),
        };
        if Duration::from_millis(age_ms(item)) < settling {
            return Ok(waits(format!("it has changed in the last {} s", settling.as_secs())));
        }
        let size = file.len();
        let Some(parts) = &item.parts else { return Ok(Readiness::Ready(size)) };
        Ok(match (Slide::open(file), lacked_main_file) {
            (Ok(_), _) => Readiness::Ready(size),
            (Err(SlideError::Io(error)), _) => return Err(error),
            (Err(_), Some(main)) => lacks(item, &main),
            (Err(SlideError::Damaged(cause)), _) if is_young => waits(reason(&cause)),
            (Err(SlideError::Damaged(cause)), _) => Readiness::Not(ScanNote::new(Unreadable, reason(&cause))),
            (Err(SlideError::NotASlide(_)), _) if is_young && parts.names.len() > 1 => lacks(item, "some of its files"),
            // A main file says what belongs together, even if that cannot be shown.
            (Err(_), _) if parts.names.len() > 1 => Readiness::Ready(size),
            (Err(error), _) => Readiness::NoSlide(reason(&error)),
        })
    }

    fn writer_of(&self, files: &FolderItem) -> Option<String> {
        let Storage::Folder(folder) = &self.watch.place.storage else { return None };
        let paths = files.parts.iter().map(|(path, _)| path).chain([&files.path]);
        paths
            .filter(|path| path.file_name().is_some_and(|name| self.written_names.contains(name)))
            .find_map(|path| find_writer(&folder.path().join(path)))
    }
}

impl Files for Examiner<'_> {
    type Entry = Entry;

    fn is_bucket(&self) -> bool {
        self.watch.place.is_bucket()
    }

    fn size_if_ready(&self, entry: &Entry, item: &ListedItem) -> Result<u64, ScanNote> {
        match self.examine(entry, item) {
            Readiness::Ready(size) => Ok(size),
            Readiness::Not(note) => Err(note),
            Readiness::NoSlide(cause) => Err(ScanNote::new(Waiting, cause)),
        }
    }

    fn key_of(&self, item: &ListedItem) -> Option<String> {
        let mut path = plain_path_bytes(&item.path);
        if item.parts.is_some() {
            path.extend(b".zip");
        }
        derived_key(Path::new(OsStr::from_bytes(&path)))
    }

    fn sample(&self, item: &ListedItem) -> io::Result<String> {
        sample(&self.watch.place, item)
    }

    fn hash(&self, item: &ListedItem) -> io::Result<String> {
        Ok(self.watch.hash(item)?.blake3())
    }

    fn picture(&self, item: &ListedItem) -> Option<[u64; 2]> {
        picture_of(&self.watch.place, item)
    }

    fn explain(&self, error: &io::Error) -> ScanNote {
        if is_change(error) {
            ScanNote::new(Waiting, "it is changing")
        } else {
            ScanNote::new(Unreadable, reason(error))
        }
    }
}

/// Returns the width and height of a slide. Blocks.
pub(super) fn picture_of(place: &Arc<Place>, item: &ListedItem) -> Option<[u64; 2]> {
    let slide = Slide::open(Reading::direct(place).item(item, &[]).ok()?).ok()?;
    slide.levels().first().map(|level| [level.width, level.height])
}

/// Such as `A/Data0000.dat`. Not every such file begins with the format's version.
fn is_named_like_mirax_data(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let number = name.strip_prefix("data").and_then(|rest| rest.strip_suffix(".dat")).unwrap_or_default();
    path.parent() != Some(Path::new("")) && number.len() == 4 && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the name of the main file, if a slide's folder has come before it.
fn lacked_main_file(files: &FolderItem) -> Option<String> {
    if files.parts.is_empty() || files.parts.iter().any(|(path, _)| path.starts_with(&files.path)) {
        return None;
    }
    Some(files.path.file_name()?.to_string_lossy().into_owned())
}

/// A time in the future counts by its distance, because the clock of a share may be wrong.
fn age_ms(item: &ListedItem) -> u64 {
    Timestamp::of_machine().as_millis().abs_diff(item.stamp.changed / 1_000_000)
}
