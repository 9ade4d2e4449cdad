//! The listings of both sides, and which of their files were found equal.

use super::listing::Listing;
use crate::transfer::space_file_listing::SpaceContents;
use microtome_proto::{MaterialId, material::Material};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Sides {
    pub(super) source: Listing,
    pub(super) target: Listing,
    /// By the source's id.
    pub(super) settled: BTreeMap<MaterialId, Settled>,
    /// The source's id for the target's.
    originals: BTreeMap<MaterialId, MaterialId>,
    pub(super) settled_bytes: u64,
    pub(super) settled_copies: usize,
}

pub(super) struct Settled {
    pub(super) copy: MaterialId,
    pub(super) size: u64,
    /// Whether `--delete` would delete it.
    pub(super) follows: bool,
}

/// The files that are not settled.
pub(super) struct OpenFiles {
    pub(super) source: Vec<Material>,
    pub(super) target: SpaceContents,
}

impl Sides {
    pub(super) fn settle(&mut self, original: MaterialId, pair: Settled) {
        self.source.changed.remove(&original);
        self.target.changed.remove(&pair.copy);
        self.settled_bytes += pair.size;
        self.settled_copies += usize::from(pair.follows);
        self.originals.insert(pair.copy.clone(), original.clone());
        self.settled.insert(original, pair);
    }

    /// Opens each pair of which one file has changed.
    pub(super) fn unsettle_changed(&mut self) {
        self.source.changed.extend(self.target.changed.iter().filter_map(|copy| self.originals.get(copy)).cloned());
        for pair in self.source.changed.iter().filter_map(|id| self.settled.remove(id)) {
            self.settled_bytes -= pair.size;
            self.settled_copies -= usize::from(pair.follows);
            self.originals.remove(&pair.copy);
            self.target.changed.insert(pair.copy);
        }
        for Listing { changed, files, .. } in [&mut self.source, &mut self.target] {
            changed.retain(|id| files.contains_key(id));
        }
    }
}
