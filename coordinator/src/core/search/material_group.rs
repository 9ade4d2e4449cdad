//! The materials that share their permissions, such as one sender's slides in a case. A search skips whole groups.

use indexmap::IndexMap;
use microtome_proto::{MaterialId, Timestamp, search::MaterialKind};
use std::sync::OnceLock;

pub(super) struct IndexedMaterial {
    /// Folded name and barcode.
    pub(super) text: Box<str>,
    pub(super) sequence: u64,
    pub(super) created_at: Timestamp,
    pub(super) last_use: Timestamp,
    pub(super) kind: MaterialKind,
    pub(super) is_trashed: bool,
}

#[derive(Default)]
pub(super) struct MaterialGroup {
    /// In one array, which is scanned several times faster than a tree.
    materials: IndexMap<MaterialId, IndexedMaterial>,
    /// Computed by the first search after a change.
    summary: OnceLock<Option<SlideSummary>>,
}

/// A summary of a group's slides, for searches of cases.
pub(super) struct SlideSummary {
    /// Their texts, one on each line.
    pub(super) texts: String,
    pub(super) newest: Timestamp,
}

impl MaterialGroup {
    pub(super) fn insert(&mut self, id: MaterialId, material: IndexedMaterial) {
        self.summary.take();
        self.materials.insert(id, material);
    }

    pub(super) fn remove(&mut self, id: &MaterialId) {
        self.summary.take();
        self.materials.swap_remove(id);
    }

    pub(super) fn get(&self, id: &MaterialId) -> Option<&IndexedMaterial> {
        self.materials.get(id)
    }

    /// The newest are mostly last.
    pub(super) fn materials(&self) -> impl DoubleEndedIterator<Item = (&MaterialId, &IndexedMaterial)> {
        self.materials.iter()
    }

    /// Without those in the trash.
    pub(super) fn slides(&self) -> impl Iterator<Item = (&MaterialId, &IndexedMaterial)> {
        self.materials().filter(|(_, slide)| slide.kind == MaterialKind::Slide && !slide.is_trashed)
    }

    /// Returns `None` if the group has no slides.
    pub(super) fn summary(&self) -> Option<&SlideSummary> {
        let compute = || {
            let newest = self.slides().map(|(_, slide)| slide.created_at).max()?;
            Some(SlideSummary { texts: self.slides().flat_map(|(_, slide)| [&slide.text, "\n"]).collect(), newest })
        };
        self.summary.get_or_init(compute).as_ref()
    }
}
