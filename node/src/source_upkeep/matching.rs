//! Finds the known file that a listed one is.
//!
//! | the known file | is the listed one if |
//! |---|---|
//! | any | their stamps are equal, as after its folder was renamed |
//! | has no hash | it has the same size, time and inode, as after it was renamed itself |
//! | has a hash | the listed one has that hash |

use microtome_proto::{
    internal::sources::{KnownFile, ListedItem, Stamp},
    source::SourceFileState,
};
use std::{
    collections::BTreeSet,
    hash::{BuildHasher as _, RandomState},
    io,
};

/// A scan hashes this much itself. Beyond it, a file with the same size and the same name or time is taken for the known one until
/// it is hashed. No other byte is served meanwhile, because each read is verified.
const HASHED_BYTES_MAX: u64 = 1 << 30;
/// Known slides of one size under whose names a listed one is hashed.
const FORMS_MAX: usize = 8;

#[derive(PartialEq, Eq, Hash)]
enum Clue<'a> {
    Path(&'a str),
    /// With the size and the time of modification.
    Inode(u64, i64, u64),
    // The others lead only to files that have a hash.
    Size(u64),
    Name(u64, &'a str),
    Time(u64, i64),
    Hash(&'a str),
}

#[derive(Clone, Copy)]
pub(super) struct Match<'a> {
    pub(super) file: &'a KnownFile,
    pub(super) is_unsure: bool,
}

/// The known files that have not been found yet.
pub(super) struct Unmatched<'a> {
    /// Those that were present come first.
    files: Vec<Option<&'a KnownFile>>,
    /// By the digest of a clue. What it leads to is compared again.
    index: BTreeSet<(u64, usize)>,
    digests: RandomState,
    hashed_bytes: u64,
}

fn clues(file: &KnownFile) -> impl Iterator<Item = Clue<'_>> {
    let Stamp { size, modified, inode, .. } = file.item.stamp;
    let with_hash = file.blake3.as_ref().map(|hash| {
        [Clue::Size(size), Clue::Name(size, name(&file.item)), Clue::Time(size, modified), Clue::Hash(hash)]
    });
    [Clue::Path(&file.item.path), Clue::Inode(size, modified, inode)].into_iter().chain(with_hash.into_iter().flatten())
}

fn name(item: &ListedItem) -> &str {
    item.path.rsplit('/').next().unwrap_or_default()
}

fn has_same_parts(one: &ListedItem, other: &ListedItem) -> bool {
    let count = |item: &ListedItem| item.parts.as_ref().map(|parts| parts.names.len());
    count(one) == count(other)
}

/// Returns the item with the names that the known slide has in its archive.
pub(super) fn archived_like(item: &ListedItem, known: &KnownFile) -> ListedItem {
    let mut item = item.clone();
    if has_same_parts(&item, &known.item)
        && let (Some(parts), Some(known)) = (&mut item.parts, &known.item.parts)
    {
        parts.archived_as.clone_from(&known.archived_as);
    }
    item
}

impl<'a> Unmatched<'a> {
    pub(super) fn new(mut files: Vec<&'a KnownFile>) -> Self {
        files.sort_by_key(|file| (file.state, file.is_deleted, !file.has_work));
        let digests = RandomState::new();
        let mut index = BTreeSet::new();
        for (nth, file) in files.iter().enumerate() {
            index.extend(clues(file).map(|clue| (digests.hash_one(clue), nth)));
        }
        Self { files: files.into_iter().map(Some).collect(), index, digests, hashed_bytes: 0 }
    }

    pub(super) fn rest(&self) -> impl Iterator<Item = &'a KnownFile> {
        self.files.iter().flatten().copied()
    }

    fn with(&self, clue: &Clue<'_>) -> impl Iterator<Item = (usize, &'a KnownFile)> {
        let digest = self.digests.hash_one(clue);
        let found =
            self.index.range((digest, 0)..=(digest, usize::MAX)).filter_map(|(_, nth)| Some((*nth, self.files[*nth]?)));
        found.filter(move |(_, file)| clues(file).any(|own| own == *clue))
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
    pub(super) fn at(&self, path: &str) -> Option<&'a KnownFile> {
        self.with(&Clue::Path(path))
            .map(|(_, file)| file)
            .min_by_key(|file| (file.state, std::cmp::Reverse(file.found_in)))
    }

    /// Whether a known file may have the item's bytes.
    pub(super) fn may_have(&self, item: &ListedItem) -> bool {
        self.with(&Clue::Size(item.stamp.size)).next().is_some()
    }

    /// Whether a known file has become the item without being written to, by the look of it.
    pub(super) fn has_inode_of(&self, &ListedItem { stamp, .. }: &ListedItem) -> bool {
        self.with(&Clue::Inode(stamp.size, stamp.modified, stamp.inode)).next().is_some()
    }

    /// In a bucket, the inode stands for the bytes.
    pub(super) fn by_stamp(&mut self, item: &ListedItem, is_bucket: bool, only_in_place: bool) -> Option<Match<'a>> {
        let Stamp { size, modified, changed, inode } = item.stamp;
        let fits = |file: &KnownFile| {
            let known = file.item.stamp;
            let is_in_place = file.item.path == item.path;
            if (known.size, known.modified) != (size, modified) || !has_same_parts(&file.item, item) {
                return false;
            }
            if known.inode != inode {
                // Some shares number their files anew at each mount.
                return !is_bucket && is_in_place && known.changed == changed;
            }
            // New permissions look just like new bytes with the old time, which must not get the annotations.
            let may_be_overwritten = is_in_place && file.is_annotated && file.state != SourceFileState::Missing;
            is_bucket || known.changed == changed || (file.blake3.is_none() && !may_be_overwritten)
        };
        let ways = [Clue::Path(&item.path), Clue::Inode(size, modified, inode)];
        let file = self.take(if only_in_place { &ways[..1] } else { &ways }, fits)?;
        Some(Match { file, is_unsure: false })
    }

    /// With `may_guess`, the answer can be unsure.
    pub(super) fn by_content(
        &mut self,
        item: &ListedItem,
        may_guess: bool,
        allowed: impl Fn(&KnownFile) -> bool,
        hash: impl Fn(&ListedItem) -> io::Result<String>,
    ) -> io::Result<Option<Match<'a>>> {
        let Stamp { size, modified, inode, .. } = item.stamp;
        let may_fit = |file: &KnownFile| {
            file.blake3.is_some() && file.item.stamp.size == size && has_same_parts(&file.item, item) && allowed(file)
        };
        let likely = [
            Clue::Inode(size, modified, inode),
            Clue::Path(&item.path),
            Clue::Name(size, name(item)),
            Clue::Time(size, modified),
        ];
        if may_guess
            && self.hashed_bytes + size > HASHED_BYTES_MAX
            && let Some(file) = self.take(&likely, |file| may_fit(file) && file.state != SourceFileState::Changed)
        {
            return Ok(Some(Match { file, is_unsure: true }));
        }
        // The hash of a slide depends on the names in its archive.
        let same_size = Clue::Size(size);
        let candidates =
            likely.iter().chain([&same_size]).flat_map(|clue| self.with(clue)).filter(|(_, file)| may_fit(file));
        let mut forms: Vec<_> = candidates.take(FORMS_MAX).map(|(_, file)| archived_like(item, file)).collect();
        forms.dedup();
        for form in forms {
            self.hashed_bytes += size;
            let blake3 = hash(&form)?;
            let fits = |file: &KnownFile| may_fit(file) && file.blake3.as_ref() == Some(&blake3);
            if let Some(file) = self.take(&likely[..2], fits).or_else(|| self.take(&[Clue::Hash(&blake3)], fits)) {
                return Ok(Some(Match { file, is_unsure: false }));
            }
        }
        Ok(None)
    }
}
