//! Compares a source with what the cluster knows of it, and records the differences.

use super::{
    listing::{Listing, describe},
    matching::{Match, Unmatched, archived_like},
    readiness::{Examiner, Readiness},
    scan::ScanError,
    watch::{Watch, reason},
};
use crate::sources::{items::decode_path, place::is_change};
use microtome_client::transfer::folder_reading::{FolderItem, derived_key};
use microtome_proto::{
    internal::sources::{FileChange, KnownFile, ListedItem, ScanOrder, Upkeep},
    limits::CONTROL_BODY_LEN_MAX,
    source::{
        SourceFileState::{Changed, Missing, Present},
        SourceScan,
    },
};
use std::{
    collections::{BTreeSet, HashMap, HashSet},
    io,
    path::Path,
    time::{Duration, Instant},
};

/// If at least so many files are known and none is left, the share is taken to be another.
const GUARDED_FILES_MIN: usize = 3;
const BATCH_BYTES: usize = CONTROL_BODY_LEN_MAX / 8;
/// New files appear at least this often during a slow scan.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);

/// Something listed, with its files.
type Found = (FolderItem, ListedItem);

pub(super) struct Comparison<'a> {
    watch: &'a Watch,
    order: ScanOrder,
    listing: Listing,
    report: &'a mut SourceScan,
    examiner: Examiner<'a>,
    /// The paths of which this scan can say nothing.
    undecided: HashSet<String>,
    /// The paths that have got another material.
    taken: HashSet<String>,
    batch: Vec<FileChange>,
    batch_bytes: usize,
    sent_at: Instant,
}

impl<'a> Comparison<'a> {
    pub(super) fn new(
        watch: &'a Watch,
        order: ScanOrder,
        listing: Listing,
        report: &'a mut SourceScan,
    ) -> io::Result<Self> {
        Ok(Self {
            watch,
            order,
            listing,
            report,
            examiner: Examiner::new(&watch.place)?,
            undecided: HashSet::new(),
            taken: HashSet::new(),
            batch: Vec::new(),
            batch_bytes: 0,
            sent_at: Instant::now(),
        })
    }

    /// Returns the last revision. Blocks.
    pub(super) fn run(mut self, items: Vec<FolderItem>, known: &[KnownFile]) -> Result<String, ScanError> {
        let present: HashMap<_, _> = known
            .iter()
            .filter(|file| file.state == Present)
            .map(|file| ((file.item.path.as_str(), file.item.stamp), file))
            .collect();
        let mut unchanged = HashSet::new();
        let mut others = Vec::new();
        for (files, item) in self.described(items, |item| present.contains_key(&(item.path.as_str(), item.stamp))) {
            match present.get(&(item.path.as_str(), item.stamp)).map(|file| file.material.clone()) {
                Some(material) => drop(unchanged.insert(material)),
                None => others.push((files, item)),
            }
        }
        let (unchanged, sought): (Vec<_>, _) = known.iter().partition(|file| unchanged.contains(&file.material));
        for _ in unchanged.iter().filter(|file| file.is_deleted) {
            self.count_deleted();
        }
        let mut unmatched = Unmatched::new(sought);
        let shares_a_path = others.iter().any(|(_, item)| unmatched.at(&item.path).is_some());
        let new = self.recognise(others, &mut unmatched)?;
        if unmatched.rest().count() == known.len() && !shares_a_path && !self.order.accepts_missing {
            let lost = unmatched
                .rest()
                .filter(|file| file.state == Present && !self.listing.hides(&decode_path(&file.item.path)))
                .count();
            if lost >= GUARDED_FILES_MIN || (lost > 0 && new.is_empty()) {
                return Err(io::Error::other("none of its known files is there, as if it were not mounted").into());
            }
        }
        for found in new {
            self.add(found, &unmatched)?;
        }
        self.absorb_copies(&unchanged, &mut unmatched)?;
        for file in unmatched.rest() {
            self.lose(file)?;
        }
        self.send()?;
        self.listing.count_left_out(&mut self.report.left_out);
        for (path, cause) in &self.listing.unreadable {
            self.report.unreadable.add(format_args!("{}: {cause}", path.display()));
        }
        Ok(self.order.revision)
    }

    /// Splits the groups that are no slides.
    fn described(&mut self, items: Vec<FolderItem>, is_known: impl Fn(&ListedItem) -> bool) -> Vec<Found> {
        let mut all = Vec::with_capacity(items.len());
        let mut loose = BTreeSet::new();
        for files in items {
            if files.parts.is_empty() && files.path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("dcm"))
            {
                loose.extend(files.path.parent().map(Path::to_owned));
            }
            let obstacle = match describe(&files) {
                Err(obstacle) => obstacle.to_owned(),
                Ok(item) => {
                    let is_new_folder =
                        item.parts.as_ref().is_some_and(|parts| parts.names.len() == 1) && !is_known(&item);
                    if is_new_folder && let Readiness::NoSlide(obstacle) = self.examiner.examine(&files, &item) {
                        obstacle
                    } else {
                        all.push((files, item));
                        continue;
                    }
                }
            };
            self.report.ungrouped.add(format_args!("{}: {obstacle}", files.path.display()));
            for (path, version) in files.parts {
                let file = FolderItem::single(path, version);
                all.extend(describe(&file).map(|item| (file, item)));
            }
        }
        for folder in loose {
            self.report.ungrouped.add(format_args!(
                "{}: a DICOM series is one slide only in a subfolder of its own",
                Path::new(".").join(folder).display()
            ));
        }
        all
    }

    /// Records the known files among `rest`, and returns the others. Those that are in their place go first, so that no copy of
    /// a file takes its material.
    fn recognise(&mut self, mut rest: Vec<Found>, unmatched: &mut Unmatched<'_>) -> Result<Vec<Found>, ScanError> {
        for only_in_place in [true, false] {
            for (files, item) in std::mem::take(&mut rest) {
                match unmatched.by_stamp(&item, self.watch.place.is_bucket(), only_in_place) {
                    Some(found) => self.find(&item, found, None)?,
                    None => rest.push((files, item)),
                }
            }
        }
        rest.sort_by_cached_key(|(_, item)| (!unmatched.has_inode_of(item), unmatched.at(&item.path).is_none()));
        for (files, item) in std::mem::take(&mut rest) {
            if unmatched.may_have(&item)
                && !unmatched.has_inode_of(&item)
                && self.size_if_ready(&files, &item).is_none()
            {
                continue;
            }
            match unmatched.by_content(&item, true, |_| true, |item| Ok(self.watch.hash(item)?.blake3())) {
                Ok(Some(found)) => self.find(&item, found, None)?,
                Ok(None) => rest.push((files, item)),
                Err(error) if is_change(&error) => self.wait(&item, "it is changing"),
                Err(error) => drop(self.listing.unreadable.insert(files.path, reason(&error))),
            }
        }
        Ok(rest)
    }

    /// A move by copying can span two scans. The first has listed the copy, and this one misses the original.
    fn absorb_copies(&mut self, unchanged: &[&KnownFile], unmatched: &mut Unmatched<'_>) -> Result<(), ScanError> {
        for copy in unchanged.iter().filter(|copy| !copy.has_work) {
            let is_original = |file: &KnownFile| {
                file.state == Present
                    && !file.is_deleted
                    && (file.has_work || file.found_in < copy.found_in)
                    && !self.is_undecided(file)
            };
            let hash = |item: &ListedItem| match &copy.blake3 {
                Some(blake3) if *item == copy.item => Ok(blake3.clone()),
                _ => Ok(self.watch.hash(item)?.blake3()),
            };
            if unmatched.may_have(&copy.item)
                && let Ok(Some(found)) = unmatched.by_content(&copy.item, false, is_original, hash)
            {
                self.find(&copy.item, found, Some(copy))?;
            }
        }
        Ok(())
    }

    fn is_undecided(&self, file: &KnownFile) -> bool {
        self.undecided.contains(&file.item.path) || self.listing.hides(&decode_path(&file.item.path))
    }

    fn count_deleted(&mut self) {
        *self.listing.left_out.entry("deleted here, until a scan with --restore-deleted").or_default() += 1;
    }

    fn wait(&mut self, item: &ListedItem, cause: &str) {
        self.report.waiting.add(format_args!("{}: {cause}", shown(item)));
        self.undecided.insert(item.path.clone());
    }

    /// Reports an item that is not ready.
    fn size_if_ready(&mut self, files: &FolderItem, item: &ListedItem) -> Option<u64> {
        match self.examiner.examine(files, item) {
            Readiness::Ready(size) => return Some(size),
            Readiness::Waits(cause) | Readiness::NoSlide(cause) => self.wait(item, &cause),
            Readiness::Unreadable(cause) => drop(self.listing.unreadable.insert(files.path.clone(), cause)),
            Readiness::Empty => *self.listing.left_out.entry("empty files").or_default() += 1,
        }
        None
    }

    /// Reports an item that can have none.
    fn key_of(&mut self, item: &ListedItem) -> Option<String> {
        let key =
            derived_key(&decode_path(&format!("{}{}", item.path, if item.parts.is_some() { ".zip" } else { "" })));
        if key.is_none() {
            self.listing.unreadable.insert(decode_path(&item.path), "its path is too long".to_owned());
        }
        key
    }

    fn add(&mut self, (files, item): Found, unmatched: &Unmatched<'_>) -> Result<(), ScanError> {
        let Some(size) = self.size_if_ready(&files, &item) else { return Ok(()) };
        let Some(key) = self.key_of(&item) else { return Ok(()) };
        if unmatched.at(&item.path).is_some_and(|file| file.is_withdrawn && file.state == Present) {
            self.report
                .changed
                .add(format_args!("{}: left out, because its material was deleted or moved away", shown(&item)));
            self.taken.insert(item.path.clone());
            self.count_deleted();
            return self.push(FileChange::Withheld(item));
        }
        let earlier = unmatched.at(&item.path).map(|file| file.material.clone());
        if earlier.is_some() {
            self.report.changed.add(shown(&item));
            self.taken.insert(item.path.clone());
        } else {
            self.report.new.add(shown(&item));
        }
        self.push(FileChange::New { item, key, size, earlier })
    }

    fn find(
        &mut self,
        item: &ListedItem,
        Match { file, is_unsure }: Match<'_>,
        copy: Option<&KnownFile>,
    ) -> Result<(), ScanError> {
        let Some(key) = self.key_of(item) else { return self.lose(file) };
        if file.is_deleted {
            self.count_deleted();
        } else if file.item.path != item.path {
            self.report.moved.add(format_args!("{} → {}", shown(&file.item), shown(item)));
        } else if file.state != Present {
            self.report.returned.add(shown(item));
        }
        self.taken.insert(item.path.clone());
        self.push(FileChange::Found {
            material: file.material.clone(),
            item: archived_like(item, file),
            key,
            is_unsure,
            copy: copy.map(|copy| copy.material.clone()),
        })
    }

    fn lose(&mut self, file: &KnownFile) -> Result<(), ScanError> {
        let state = if self.taken.contains(&file.item.path) { Changed } else { Missing };
        if state <= file.state || self.is_undecided(file) {
            return Ok(());
        }
        if state == Missing && !file.is_deleted {
            self.report.missing.add(shown(&file.item));
        }
        self.push(FileChange::Gone { material: file.material.clone(), state })
    }

    fn push(&mut self, change: FileChange) -> Result<(), ScanError> {
        self.batch_bytes += serde_json::to_vec(&change).map_err(io::Error::other)?.len();
        self.batch.push(change);
        if self.batch_bytes >= BATCH_BYTES || self.sent_at.elapsed() >= BATCH_INTERVAL {
            self.send()?;
        }
        Ok(())
    }

    fn send(&mut self) -> Result<(), ScanError> {
        if !self.batch.is_empty() {
            let changes = std::mem::take(&mut self.batch);
            self.order.revision =
                self.watch.wait_for(Upkeep::Record { revision: self.order.revision.clone(), changes })?;
            self.watch.store.sources.expect_changes();
        }
        self.batch_bytes = 0;
        self.sent_at = Instant::now();
        Ok(())
    }
}

fn shown(item: &ListedItem) -> String {
    decode_path(&item.path).display().to_string()
}
