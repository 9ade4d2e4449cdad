//! Removes the annotations of deleted materials in small steps, so that other commands are not delayed.

use crate::data::{
    commands::{apply_error::ApplyResult, command::Command, outcome::Outcome},
    encoding::{
        key_encoding,
        stored_records::{StateError, Table},
    },
    records::annotations::{AnnotationHistory, AnnotationTotals, Annotations, AnnotationsById, AnnotationsToDelete},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::MaterialId;

/// Records removed from each table by one command.
const STEP: usize = 1_000;

pub(crate) fn schedule(txn: &mut StateTransaction<'_>, material: &MaterialId) -> Result<(), StateError> {
    if txn.get_record::<AnnotationTotals>(material)?.is_some() {
        txn.remove::<AnnotationTotals>(material);
        txn.put::<AnnotationsToDelete>(material, &())?;
    }
    Ok(())
}

pub(crate) fn plan(view: &dyn StateReader) -> Result<Option<Command>, StateError> {
    let material = view.scan_keys::<AnnotationsToDelete>(&[], None).next().transpose()?;
    Ok(material.map(|material| Command::PurgeAnnotations { material, records: STEP }))
}

pub(crate) fn purge(txn: &mut StateTransaction<'_>, material: &MaterialId, records: usize) -> ApplyResult {
    if txn.get_record::<AnnotationsToDelete>(material)?.is_some() {
        let removed = remove_first::<Annotations>(txn, material, records)?
            + remove_first::<AnnotationsById>(txn, material, records)?
            + remove_first::<AnnotationHistory>(txn, material, records)?;
        if removed < records {
            txn.remove::<AnnotationsToDelete>(material);
        }
    }
    Ok(Outcome::Done)
}

fn remove_first<T: Table>(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    count: usize,
) -> Result<usize, StateError> {
    let keys =
        txn.scan_keys::<T>(&key_encoding::material(material), None).take(count).collect::<Result<Vec<_>, _>>()?;
    keys.iter().for_each(|key| txn.remove::<T>(key));
    Ok(keys.len())
}
