//! Passes the annotations, notes and links of a predecessor on to the complete slide.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            annotations::AnnotationTotals,
            materials::lineage::{Lineage, Scale},
            shares::Shares,
            worklist::{Notes, Topic},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::{annotations::rescale, notes},
};
use microtome_proto::{MaterialId, share::ShareTarget};
use std::slice;

pub(crate) fn hand_over_work(
    txn: &mut StateTransaction<'_>,
    from: &MaterialId,
    to: &MaterialId,
    scale: Scale,
) -> Result<(), StateError> {
    rescale::copy_all(txn, from, to, scale)?;
    notes::copy_notes(txn, from, to)?;
    move_links(txn, slice::from_ref(from), to)
}

/// Adds the scale of the latest completion to those of all predecessors.
pub(crate) fn record_scale(lineage: &mut Lineage, scale: Scale) {
    lineage.scales.retain(|id, _| lineage.predecessors.contains(id));
    if scale.from != scale.to {
        for id in &lineage.predecessors {
            lineage.scales.entry(id.clone()).or_insert(scale).to = scale.to;
        }
    }
}

/// A backup from before the completion has the work on a predecessor.
pub(crate) fn repeat_after_restore(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    lineage: &Lineage,
) -> Result<(), StateError> {
    if lineage.predecessors.is_empty() {
        return Ok(());
    }
    for earlier in lineage.predecessors.iter().rev() {
        let has_notes = txn.scan_keys::<Notes>(&Topic::Material(earlier.clone()).prefix(), None).next().is_some();
        if has_notes || txn.get_record::<AnnotationTotals>(earlier)?.is_some() {
            return hand_over_work(txn, earlier, id, lineage.scales.get(earlier).copied().unwrap_or(Scale::SAME));
        }
    }
    move_links(txn, &lineage.predecessors, id)
}

pub(crate) fn move_links(
    txn: &mut StateTransaction<'_>,
    from: &[MaterialId],
    to: &MaterialId,
) -> Result<(), StateError> {
    for (id, mut share) in txn.scan_records::<Shares>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if matches!(&share.target, ShareTarget::Material(target) if from.contains(target)) {
            share.target = ShareTarget::Material(to.clone());
            txn.put::<Shares>(&id, &share)?;
        }
    }
    Ok(())
}
