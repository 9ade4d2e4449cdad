//! Finds the known file that a listed one is. Inodes, times and ETags are hints, and content decides.
//!
//! | the known file | is the listed one if |
//! |---|---|
//! | any | it has the same path, size and times |
//! | has a hash | the listed one has that hash |
//! | has only a sample | the samples are equal, and so are the paths or the inodes. Without work, the samples suffice |
//! | has neither | it has the same size, time and inode. With work, it must have moved too, or it may have been overwritten |
//!
//! The leader asks a person about what remains in doubt.

use crate::Files;
use microtome_proto::{
    internal::sources::{KnownFile, ListedItem, Stamp},
    source::SourceFileState,
};
use std::{
    cmp::Reverse,
    collections::BTreeSet,
    hash::{BuildHasher as _, RandomState},
    io,
};

/// A scan hashes this much itself. Beyond it, a likely file is taken for the known one until it is hashed. No other byte is served
/// meanwhile, because each read is verified.
const HASHED_BYTES_MAX: u64 = 1 << 30;
/// Known slides of one size under whose names a listed one is hashed.
const FORMS_MAX: usize = 8;

#[derive(PartialEq, Eq, Hash)]
enum Clue<'a> {
    Path(&'a str),
    /// With the size and the time of modification.
    Inode(u64, i64, u64),
    Size(u64),
    Sample(&'a str),
    Hash(&'a str),
    // The others lead only to files that were hashed before there were samples.
    Unsampled(u64),
    Name(u64, &'a str),
    Time(u64, i64),
}

impl Clue<'_> {
    const fn inode_of(stamp: &Stamp) -> Self {
        Self::Inode(stamp.size, stamp.modified, stamp.inode)
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Match<'a> {
    pub(crate) file: &'a KnownFile,
    /// Whether its hash has yet to be compared.
    pub(crate) is_unsure: bool,
}

impl<'a> Match<'a> {
    const fn sure(file: &'a KnownFile) -> Self {
        Self { file, is_unsure: false }
    }
}

/// The known files that have not been found yet.
pub(crate) struct Unmatched<'a> {
    /// Those that were present come first.
    files: Vec<Option<&'a KnownFile>>,
    /// By the digest of a clue. What it leads to is compared again.
    index: BTreeSet<(u64, usize)>,
    digests: RandomState,
    hashed_bytes: u64,
}

fn clues(file: &KnownFile) -> Vec<Clue<'_>> {
    let Stamp { size, modified, .. } = file.item.stamp;
    let mut clues = vec![Clue::Path(&file.item.path), Clue::inode_of(&file.item.stamp), Clue::Size(size)];
    clues.extend(file.sample.as_deref().map(Clue::Sample));
    clues.extend(file.blake3.as_deref().map(Clue::Hash));
    if file.sample.is_none() && file.blake3.is_some() {
        clues.extend([Clue::Unsampled(size), Clue::Name(size, name(&file.item)), Clue::Time(size, modified)]);
    }
    clues
}

fn name(item: &ListedItem) -> &str {
    item.path.rsplit('/').next().unwrap_or_default()
}

fn has_same_shape(one: &ListedItem, other: &ListedItem) -> bool {
    let count = |item: &ListedItem| item.parts.as_ref().map(|parts| parts.names.len());
    one.stamp.size == other.stamp.size && count(one) == count(other)
}

/// Whether a wrong match would show something on other pixels.
const fn is_at_stake(file: &KnownFile) -> bool {
    file.has_work && !file.is_deleted
}

/// Returns the item with the names that the known slide has in its archive.
pub(crate) fn archived_like(item: &ListedItem, known: &KnownFile) -> ListedItem {
    let mut item = item.clone();
    if has_same_shape(&item, &known.item)
        && let (Some(parts), Some(known)) = (&mut item.parts, &known.item.parts)
    {
        parts.archived_as.clone_from(&known.archived_as);
    }
    item
}

impl<'a> Unmatched<'a> {
    pub(crate) fn new(mut files: Vec<&'a KnownFile>) -> Self {
        files.sort_by_key(|file| (file.state, file.is_deleted, !file.has_work));
        let digests = RandomState::new();
        let mut index = BTreeSet::new();
        for (nth, file) in files.iter().enumerate() {
            index.extend(clues(file).into_iter().map(|clue| (digests.hash_one(clue), nth)));
        }
        Self { files: files.into_iter().map(Some).collect(), index, digests, hashed_bytes: 0 }
    }

    pub(crate) fn rest(&self) -> impl Iterator<Item = &'a KnownFile> {
        self.files.iter().flatten().copied()
    }

    fn with(&self, clue: &Clue<'_>) -> impl Iterator<Item = (usize, &'a KnownFile)> {
        let digest = self.digests.hash_one(clue);
        let found =
            self.index.range((digest, 0)..=(digest, usize::MAX)).filter_map(|(_, nth)| Some((*nth, self.files[*nth]?)));
        found.filter(move |(_, file)| clues(file).contains(clue))
    }

    /// Takes the first file that fits, by the best of these clues.
    fn take(&mut self, ways: &[Clue<'_>], fits: impl Fn(&KnownFile) -> bool) -> Option<&'a KnownFile> {
        let (nth, file) = ways.iter().find_map(|clue| self.with(clue).find(|(_, file)| fits(file)))?;
        self.files[nth] = None;
        for clue in clues(file) {
            self.index.remove(&(self.digests.hash_one(clue), nth));
        }
        Some(file)
    }

    /// The file that has last had this path.
    pub(crate) fn at(&self, path: &str) -> Option<&'a KnownFile> {
        self.with(&Clue::Path(path)).map(|(_, file)| file).min_by_key(|file| (file.state, Reverse(file.found_in)))
    }

    /// Whether a known file may have the item's bytes.
    pub(crate) fn may_have(&self, item: &ListedItem) -> bool {
        self.with(&Clue::Size(item.stamp.size)).next().is_some()
    }

    /// Whether a known file has become the item without being written to, by the look of it.
    pub(crate) fn has_inode_of(&self, item: &ListedItem) -> bool {
        self.with(&Clue::inode_of(&item.stamp)).next().is_some()
    }

    /// Finds a file that has returned, or whose share has numbered its files anew.
    pub(crate) fn in_place(&mut self, item: &ListedItem, is_bucket: bool) -> Option<Match<'a>> {
        let fits = |file: &KnownFile| {
            let known = file.item.stamp;
            has_same_shape(&file.item, item)
                && (known.modified, known.changed) == (item.stamp.modified, item.stamp.changed)
                && (!is_bucket || known.inode == item.stamp.inode)
        };
        self.take(&[Clue::Path(&item.path)], fits).map(Match::sure)
    }

    /// Finds a file whose folder was renamed, if it need not be read for that.
    pub(crate) fn by_stamp(&mut self, item: &ListedItem) -> Option<Match<'a>> {
        let fits = |file: &KnownFile| {
            file.item.stamp == item.stamp
                && has_same_shape(&file.item, item)
                && (file.sample.is_none() || !is_at_stake(file))
        };
        self.take(&[Clue::inode_of(&item.stamp)], fits).map(Match::sure)
    }

    pub(crate) fn by_content(
        &mut self,
        item: &ListedItem,
        sample: &str,
        files: &impl Files,
    ) -> io::Result<Option<Match<'a>>> {
        let is_bucket = files.is_bucket();
        let near = [Clue::inode_of(&item.stamp), Clue::Path(&item.path)];
        let fits_without_hashing = |file: &KnownFile| {
            let is_in_place = file.item.path == item.path;
            let has_inode = file.item.stamp.has_inode_of(&item.stamp);
            has_same_shape(&file.item, item)
                && match (&file.sample, &file.blake3) {
                    (Some(known), _) if known != sample => false,
                    (Some(_), Some(_)) => file.item.stamp == item.stamp || (is_bucket && has_inode),
                    (Some(_), None) => is_in_place || has_inode,
                    (None, Some(_)) => false,
                    (None, None) => has_inode && (!is_at_stake(file) || (!is_in_place && !is_bucket)),
                }
        };
        if let Some(file) = self.take(&near, fits_without_hashing) {
            return Ok(Some(Match::sure(file)));
        }
        if let Some(found) = self.by_hash(item, sample, files)? {
            return Ok(Some(found));
        }
        let fits = |file: &KnownFile| file.blake3.is_none() && !is_at_stake(file) && has_same_shape(&file.item, item);
        Ok(self.take(&[Clue::Sample(sample)], fits).map(Match::sure))
    }

    fn by_hash(&mut self, item: &ListedItem, sample: &str, files: &impl Files) -> io::Result<Option<Match<'a>>> {
        let Stamp { size, modified, .. } = item.stamp;
        let may_fit = |file: &KnownFile| {
            file.blake3.is_some()
                && has_same_shape(&file.item, item)
                && file.sample.as_ref().is_none_or(|known| known == sample)
        };
        let likely = [
            Clue::inode_of(&item.stamp),
            Clue::Path(&item.path),
            Clue::Sample(sample),
            Clue::Name(size, name(item)),
            Clue::Time(size, modified),
        ];
        if self.hashed_bytes + size > HASHED_BYTES_MAX
            && let Some(file) = self.take(&likely, |file| may_fit(file) && file.state != SourceFileState::Changed)
        {
            return Ok(Some(Match { file, is_unsure: true }));
        }
        // The hash of a slide depends on the names in its archive.
        let same_size = Clue::Unsampled(size);
        let candidates =
            likely.iter().chain([&same_size]).flat_map(|clue| self.with(clue)).filter(|(_, file)| may_fit(file));
        let mut forms: Vec<_> = candidates.take(FORMS_MAX).map(|(_, file)| archived_like(item, file)).collect();
        forms.dedup();
        for form in forms {
            self.hashed_bytes += size;
            let blake3 = files.hash(&form)?;
            let ways = [Clue::inode_of(&item.stamp), Clue::Path(&item.path), Clue::Hash(&blake3)];
            if let Some(file) = self.take(&ways, |file| may_fit(file) && file.blake3.as_ref() == Some(&blake3)) {
                return Ok(Some(Match::sure(file)));
            }
        }
        Ok(None)
    }
}
