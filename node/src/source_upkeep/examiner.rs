//! Decides whether something new in a source can be listed now. Only what is young, or has several files, is opened for that.

use super::watch::reason;
use crate::sources::{
    Place,
    items::Reading,
    place::{Storage, is_change},
};
use microtome_client::transfer::folder_reading::{FolderItem, find_writer, names_open_for_writing};
use microtome_proto::{
    Timestamp,
    internal::{sources::ListedItem, timer::Timer},
    limits::MATERIAL_SIZE_MAX,
};
use microtome_slide::{Slide, SlideError, is_tiff_complete};
use std::{collections::HashSet, ffi::OsString, io, path::Path, sync::Arc, time::Duration};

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
    Waits(String),
    Unreadable(String),
    /// Its files are ordinary ones.
    NoSlide(String),
    Empty,
}

pub(super) struct Examiner<'a> {
    place: &'a Arc<Place>,
    is_local: bool,
    written_names: HashSet<OsString>,
}

impl<'a> Examiner<'a> {
    /// Blocks.
    pub(super) fn new(place: &'a Arc<Place>) -> io::Result<Self> {
        Ok(Self { place, is_local: place.is_local(Path::new(""))?, written_names: names_open_for_writing() })
    }

    /// Blocks.
    pub(super) fn examine(&self, files: &FolderItem, item: &ListedItem) -> Readiness {
        match self.try_examine(files, item) {
            Ok(readiness) => readiness,
            Err(error) if is_change(&error) && age_ms(item) < YOUNG_MS => Readiness::Waits("it is changing".to_owned()),
            Err(error) => Readiness::Unreadable(reason(&error)),
        }
    }

    fn try_examine(&self, files: &FolderItem, item: &ListedItem) -> io::Result<Readiness> {
        if item.stamp.size > MATERIAL_SIZE_MAX {
            return Ok(Readiness::Unreadable(format!("it has more than {} TiB", MATERIAL_SIZE_MAX >> 40)));
        }
        if let Some(writer) = self.writer_of(files) {
            return Ok(Readiness::Waits(format!("{writer} has it open for writing")));
        }
        if item.stamp.size == 0 {
            return Ok(Readiness::Empty);
        }
        // An object appears whole.
        if item.parts.is_none() && (self.place.is_bucket() || age_ms(item) >= YOUNG_MS) {
            return Ok(Readiness::Ready(item.stamp.size));
        }
        std::thread::sleep(Duration::from_millis(QUIET_MS.saturating_sub(age_ms(item))));
        let file = Reading::direct(self.place).item(item, &[])?;
        let is_whole = if item.parts.is_none() { is_tiff_complete(&*file)? } else { None };
        let settling = match (is_whole, self.is_local) {
            (Some(false), _) => return Ok(Readiness::Waits("it is a TIFF file that lacks its end".to_owned())),
            (Some(true), true) => Duration::ZERO,
            (None, true) => LOCAL_SETTLING,
            (_, false) => DISTANT_SETTLING.get(),
        };
        if Duration::from_millis(age_ms(item)) < settling {
            return Ok(Readiness::Waits(format!("it has changed in the last {} s", settling.as_secs())));
        }
        let size = file.len();
        let Some(parts) = &item.parts else { return Ok(Readiness::Ready(size)) };
        Ok(match Slide::open(file) {
            Ok(_) => Readiness::Ready(size),
            Err(SlideError::Io(error)) => return Err(error),
            Err(SlideError::Damaged(cause)) if age_ms(item) < YOUNG_MS => Readiness::Waits(reason(&cause)),
            Err(SlideError::Damaged(cause)) => Readiness::Unreadable(reason(&cause)),
            // A main file says what belongs together, even if that cannot be shown.
            Err(_) if parts.names.len() > 1 => Readiness::Ready(size),
            Err(error) => Readiness::NoSlide(reason(&error)),
        })
    }

    fn writer_of(&self, files: &FolderItem) -> Option<String> {
        let Storage::Folder(folder) = &self.place.storage else { return None };
        let paths = files.parts.iter().map(|(path, _)| path).chain([&files.path]);
        paths
            .filter(|path| path.file_name().is_some_and(|name| self.written_names.contains(name)))
            .find_map(|path| find_writer(&folder.path().join(path)))
    }
}

/// A time in the future counts by its distance, because the clock of a share may be wrong.
fn age_ms(item: &ListedItem) -> u64 {
    Timestamp::of_machine().as_millis().abs_diff(item.stamp.changed / 1_000_000)
}
