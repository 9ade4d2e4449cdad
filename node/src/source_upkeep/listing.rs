//! Lists a source, and groups its files into slides as `put` does.

use super::examiner::{Examiner, Readiness};
use crate::sources::{
    Place,
    bucket::UNREACHABLE_KEY,
    folder::{LEADS_NOWHERE, LEADS_OUTSIDE, LEADS_TO_PRIVATE},
    items::{FileReader, Reading, encode_path, stamp_of},
    place::{Storage, reason},
};
use microtome_client::transfer::folder_reading::{FileTree, FileVersion, FolderEntry, FolderItem, LINKS, SlideGroups};
use microtome_proto::{
    internal::sources::{ItemParts, ListedItem, ScanNote},
    limits::{SLIDE_PARTS_MAX, SOURCE_FILES_MAX},
    source_findings::FindingKind::{LeftOut, Overlooked, Ungrouped, Unreadable},
};
use microtome_slide::{ReadAt, dicom::is_slide_image};
use microtome_source_changes::Notes;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

const LANDMARKS_MAX: usize = 8;
/// Paths in a [`FileTree`] begin here.
const ROOT: &str = "/";

#[derive(Hash)]
pub(super) struct Listing {
    /// Sorted.
    files: Vec<(PathBuf, FileVersion)>,
    pub(super) notes: Notes,
    /// The objects whose storage class may keep them from being read.
    pub(super) archival: BTreeSet<String>,
}

/// The files of a listed item.
pub(super) struct Entry {
    pub(super) files: FolderItem,
    /// What its main file names in vain, if that is all that there is.
    pub(super) lacked: Option<String>,
}

fn note_on_skipped(place: &Place, path: &Path, why: &'static str) -> ScanNote {
    if let Some(space) = place.rules.serving_space(path) {
        ScanNote::new(LeftOut, format!("served by the space '{space}'"))
    } else if why == LINKS {
        ScanNote::new(Overlooked, "symbolic links: attach the source with --follow-links")
    } else if [LEADS_OUTSIDE, LEADS_NOWHERE, LEADS_TO_PRIVATE, UNREACHABLE_KEY].contains(&why) {
        ScanNote::new(Overlooked, why)
    } else {
        ScanNote::new(LeftOut, why)
    }
}

impl Listing {
    /// Blocks.
    pub(super) fn of(place: &Place) -> io::Result<Self> {
        let mut listing = Self { files: Vec::new(), notes: Notes::default(), archival: BTreeSet::new() };
        for entry in place.list(Path::new(""))? {
            match entry {
                FolderEntry::File(path, version) => listing.files.push((path, version)),
                FolderEntry::Failed(path, error) if path.as_os_str().is_empty() => return Err(error),
                FolderEntry::Failed(path, error) => {
                    listing.notes.add(encode_path(&path), ScanNote::new(Unreadable, reason(&error)));
                }
                FolderEntry::Skipped(path, why) => {
                    listing.notes.add(encode_path(&path), note_on_skipped(place, &path, why));
                }
            }
        }
        if listing.files.len() > SOURCE_FILES_MAX {
            return Err(io::Error::other(format!(
                "it has more than {SOURCE_FILES_MAX} files: attach its subfolders to spaces of their own"
            )));
        }
        if let Storage::Bucket(bucket) = &place.storage {
            listing.archival = bucket.archival.lock().iter().map(|path| encode_path(path)).collect();
        }
        Ok(listing)
    }

    pub(super) fn landmarks(&self) -> Vec<String> {
        let step = self.files.len().div_ceil(LANDMARKS_MAX).max(1);
        self.files.iter().step_by(step).map(|(path, _)| encode_path(path)).collect()
    }

    /// Takes the files. Blocks.
    pub(super) fn group(&mut self, place: &Arc<Place>, groups: &mut SlideGroups) -> Vec<Entry> {
        let tree = ListedTree {
            files: std::mem::take(&mut self.files),
            reading: Reading::direct(place),
            failures: Mutex::default(),
        };
        let items = groups.group_in(&tree, Path::new(ROOT), tree.files.clone());
        let entry = |files| Entry { lacked: groups.lacked_by(&files).map(str::to_owned), files };
        let mut entries: Vec<_> = items.into_iter().map(entry).collect();
        let failures = tree.failures.into_inner();
        if !failures.is_empty() {
            // What it has remembered of those files is wrong.
            *groups = SlideGroups::default();
            for (path, cause) in failures {
                self.notes.add(encode_path(&path), ScanNote::new(Unreadable, cause));
            }
            entries.retain(|entry| !self.notes.covers(&encode_path(&entry.files.path), &[Unreadable]));
        }
        entries
    }

    /// Splits the groups that are no slides. Blocks.
    pub(super) fn describe_all(
        &mut self,
        entries: Vec<Entry>,
        examiner: &Examiner<'_>,
        is_known: impl Fn(&ListedItem) -> bool,
    ) -> Vec<(Entry, ListedItem)> {
        let mut all = Vec::with_capacity(entries.len());
        let mut loose = BTreeSet::new();
        for entry in entries {
            let files = &entry.files;
            if files.parts.is_empty() && files.path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("dcm"))
            {
                loose.extend(files.path.parent().map(Path::to_owned));
            }
            let obstacle = match describe(files) {
                Err(obstacle) => obstacle.to_owned(),
                Ok(item) => {
                    let is_new_folder =
                        item.parts.as_ref().is_some_and(|parts| parts.names.len() == 1) && !is_known(&item);
                    if is_new_folder && let Readiness::NoSlide(obstacle) = examiner.examine(&entry, &item) {
                        obstacle
                    } else {
                        all.push((entry, item));
                        continue;
                    }
                }
            };
            self.notes.add(encode_path(&files.path), ScanNote::new(Ungrouped, obstacle));
            for (path, version) in entry.files.parts {
                let files = FolderItem::single(path, version);
                all.extend(describe(&files).map(|item| (Entry { files, lacked: None }, item)));
            }
        }
        for folder in loose {
            let path = if folder == Path::new("") { ".".to_owned() } else { encode_path(&folder) };
            self.notes
                .add(path, ScanNote::new(Ungrouped, "a DICOM series is one slide only in a subfolder of its own"));
        }
        all
    }
}

/// Fails with the reason why the files of a slide cannot be kept together.
fn describe(item: &FolderItem) -> Result<ListedItem, &'static str> {
    let mut listed = ListedItem { path: encode_path(&item.path), stamp: stamp_of(&item.version), parts: None };
    if item.parts.iter().all(|(path, _)| *path == item.path) {
        listed.stamp = item.parts.first().map_or(listed.stamp, |(_, version)| stamp_of(version));
        return Ok(listed);
    }
    let depth = item.path.iter().count() - 1;
    let mut tops = BTreeSet::new();
    let mut is_deep = false;
    for (path, _) in &item.parts {
        let mut names = path.iter().skip(depth);
        let top = names.next().and_then(|name| name.to_str()).ok_or("its name is not Unicode")?;
        let below = names.count();
        is_deep |= below > 1;
        tops.insert((Some(top.as_ref()) != item.path.file_name(), top, below > 0));
    }
    if tops.len() > SLIDE_PARTS_MAX {
        return Err("the slide consists of too many files and folders");
    }
    listed.parts = Some(Box::new(ItemParts {
        names: tops.iter().map(|(_, top, is_folder)| format!("{top}{}", if *is_folder { "/" } else { "" })).collect(),
        archived_as: tops.iter().map(|(_, top, _)| (*top).to_owned()).collect(),
        is_deep,
    }));
    Ok(listed)
}

/// Knows only what was listed, so no file's reference to another leads out of the source.
struct ListedTree {
    files: Vec<(PathBuf, FileVersion)>,
    reading: Reading,
    failures: Mutex<BTreeMap<PathBuf, String>>,
}

impl ListedTree {
    fn below<'a>(&'a self, path: &Path) -> impl Iterator<Item = &'a (PathBuf, FileVersion)> {
        let path = path.strip_prefix(ROOT).unwrap_or(path);
        self.files[self.files.partition_point(|(file, _)| file.as_path() < path)..]
            .iter()
            .take_while(move |(file, _)| file.starts_with(path))
    }
}

impl FileTree for ListedTree {
    fn open(&self, file: &Path) -> Option<Box<dyn ReadAt + '_>> {
        let (path, version) = self.below(file).next().filter(|(path, _)| file.ends_with(path))?;
        Some(Box::new(NotingReader { tree: self, path, reader: self.reading.file(path.clone(), version.clone()) }))
    }

    fn has(&self, path: &Path) -> bool {
        self.below(path).next().is_some()
    }

    fn names_in(&self, folder: &Path) -> Vec<PathBuf> {
        let depth = folder.iter().count() - 1;
        let mut names: Vec<_> = self.below(folder).filter_map(|(path, _)| path.iter().nth(depth)).collect();
        names.dedup();
        names.into_iter().map(PathBuf::from).collect()
    }

    /// Goes by the name first, so that listing a bucket does not take a request for each file.
    fn is_dicom(&self, file: &Path) -> bool {
        let ending = file.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        let may_be =
            ["dcm", "dicom", "dic", "ima"].contains(&ending.as_str()) || !ending.starts_with(char::is_alphabetic);
        may_be && self.open(file).is_some_and(|file| is_slide_image(&*file, &(0..file.len())).unwrap_or(false))
    }
}

/// Grouping takes a file that it cannot read for an ordinary one, which would split its slide.
struct NotingReader<'a> {
    tree: &'a ListedTree,
    path: &'a Path,
    reader: FileReader,
}

impl ReadAt for NotingReader<'_> {
    fn len(&self) -> u64 {
        self.reader.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.reader.read_exact_at(buf, offset).inspect_err(|error| {
            if error.kind() != io::ErrorKind::UnexpectedEof {
                let is_in_series = self.path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("dcm"));
                let slide =
                    self.path.parent().filter(|folder| is_in_series && *folder != Path::new("")).unwrap_or(self.path);
                self.tree.failures.lock().insert(slide.to_owned(), reason(error));
            }
        })
    }
}
