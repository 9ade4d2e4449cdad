//! Keeps the tables of sources in step with their materials.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::stored_records::StateError,
    records::{
        materials::{MaterialRecord, source_file::SourceFile},
        sources::{SourceChecks, SourceFiles, SourceSamples, Sources, TotalsOfSources},
    },
    state::{index_updates::IndexEntries, reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    Code, MaterialId,
    internal::sources::KnownFile,
    source::{SourceFileState, SourceTotals},
};

/// The turn of an unverified file that somebody uses.
pub(crate) const WANTED: u64 = 0;
/// The turn of the other unverified files. That of a verified one is its time.
pub(crate) const UNVERIFIED: u64 = 1;
/// The turn of a verified file without its verdict.
pub(crate) const UNJUDGED: u64 = 2;
/// The turn of a file whose last read has failed.
pub(crate) const FAILED: u64 = 3;

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    if let Some(sample) = record.source.as_ref().and_then(|file| file.sample.clone())
        && !record.is_deleted()
    {
        index.add::<SourceSamples>(&(sample, id.clone()), &())?;
    }
    let Some(file) = record.present_source() else { return Ok(()) };
    let turn = match file.verified_at {
        _ if file.failure.is_some() => FAILED,
        Some(_) if file.awaits_verdict => UNJUDGED,
        Some(at) => at.as_millis().unsigned_abs(),
        None if file.is_wanted || record.accessed_at.is_some() || record.spec.population > 0 => WANTED,
        None => UNVERIFIED,
    };
    index.add::<SourceChecks>(&(file.space.clone(), (turn, id.clone())), &())
}

pub(crate) fn update(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let [before, after] = [before, after].map(|record| record.filter(|record| !record.is_deleted()));
    let Some(record) = after.or(before) else { return Ok(()) };
    let Some(file) = &record.source else { return Ok(()) };
    let key = (file.space.clone(), id.clone());
    if let Some(former) = before.and_then(|before| before.source.as_ref()).filter(|former| former.space != file.space) {
        txn.remove::<SourceFiles>(&(former.space.clone(), id.clone()));
        txn.put::<SourceFiles>(&key, &None)?;
        update_totals(txn, &former.space, before, None)?;
        return update_totals(txn, &file.space, None, after);
    }
    if before.is_none_or(|before| before.source.is_none()) {
        txn.put::<SourceFiles>(&key, &None)?;
    } else if after.is_none() {
        let left = KnownFile { has_work: true, is_deleted: true, is_withdrawn: true, ..known(id, record, file) };
        txn.put::<SourceFiles>(&key, &Some(left))?;
        // The keeper repeats its last report while the listing and the revision stay the same.
        if let Some(mut source) = txn.get_record::<Sources>(&file.space)? {
            source.scans.revision = format!("without {id}");
            txn.put::<Sources>(&file.space, &source)?;
        }
    }
    update_totals(txn, &file.space, before, after)
}

fn update_totals(
    txn: &mut StateTransaction<'_>,
    space: &String,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let [old, new] = [before, after].map(contribution);
    if old == new {
        return Ok(());
    }
    let mut totals = txn.get_record::<TotalsOfSources>(space)?.unwrap_or_default();
    let SourceTotals { files, bytes, only_in_source, unverified, unverified_bytes, offline, .. } = &mut totals;
    for (nth, total) in [files, bytes, only_in_source, unverified, unverified_bytes, offline].into_iter().enumerate() {
        *total = total.saturating_add(new[nth]).saturating_sub(old[nth]);
    }
    if totals == SourceTotals::default() {
        txn.remove::<TotalsOfSources>(space);
        return Ok(());
    }
    txn.put::<TotalsOfSources>(space, &totals)
}

/// Returns what scans have found since a material was deleted, unless they have forgotten it.
fn left_file(txn: &StateTransaction<'_>, id: &MaterialId, file: &SourceFile) -> Result<Option<KnownFile>, StateError> {
    Ok(txn.get_record::<SourceFiles>(&(file.space.clone(), id.clone()))?.flatten())
}

/// Rejects the return of a deleted material whose only copy is no longer its own.
pub(crate) fn check_return(
    txn: &StateTransaction<'_>,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), ApplyError> {
    if let Some(file) = &record.source
        && record.readable().next().is_none()
        && record.verified_archive().is_none()
        && left_file(txn, id, file)?.is_none()
    {
        return reject(Code::Conflict, "its source was removed, or has listed the file anew");
    }
    Ok(())
}

/// Ties a material that returns from the trash to its file again. Returns false if other bytes have its path now.
pub(crate) fn take_up_again(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    record: &mut MaterialRecord,
) -> Result<bool, StateError> {
    let Some(mut file) = record.source.take() else { return Ok(true) };
    let Some(left) = left_file(txn, id, &file)? else { return Ok(true) };
    // The next scan compares the file with the material, and finds it if it has moved.
    if let Some(mut source) = txn.get_record::<Sources>(&file.space)? {
        source.scans.requested += 1;
        source.scans.revision = format!("with {id}");
        txn.put::<Sources>(&file.space, &source)?;
    }
    file.state = left.state;
    record.source = Some(file);
    Ok(left.state != SourceFileState::Changed)
}

/// In the order of the fields of [`SourceTotals`].
fn contribution(record: Option<&MaterialRecord>) -> [u64; 6] {
    let Some(record @ MaterialRecord { source: Some(file), size, .. }) = record else { return [0; 6] };
    let alone = u64::from(record.is_only_in_source());
    let unverified = u64::from(file.verified_at.is_none());
    match file.state {
        SourceFileState::Present => [1, *size, alone, unverified, unverified * size, 0],
        _ => [0, 0, 0, 0, 0, alone],
    }
}

/// Without what other tables say about it.
pub(crate) fn known(id: &MaterialId, record: &MaterialRecord, file: &SourceFile) -> KnownFile {
    KnownFile {
        material: id.clone(),
        item: file.item.clone(),
        state: file.state,
        blake3: record.blake3.clone(),
        sample: file.sample.clone(),
        found_in: file.found_in,
        has_work: false,
        is_deleted: false,
        is_withdrawn: record.is_trashed() || record.spec.terms.space.as_ref() != Some(&file.space),
    }
}
