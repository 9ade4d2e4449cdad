//! Maintains the [`InScope`] index, which lists a caller's records without scanning others.

use crate::{
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            batches::{BatchRecord, Batches},
            cases::Cases,
            cluster::Meta,
            listing::{InScope, ListScope, MATERIALS_WITH, ScopesBuilt},
            materials::{MaterialRecord, Materials},
            runs::{RunRecord, Runs},
            spaces::{SpaceRecord, Spaces},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::attributes::entries::is_attached,
    storage::{cluster::id_allocation::meta, materials::pending_inspections},
};
use microtome_proto::{BatchId, CaseId, MaterialId, RunId, TeamId, material::Owner, space::Visibility};

/// A key of [`InScope`].
type ScopeEntry = <InScope as Table>::Key;

/// Updates the index for a changed material.
pub(crate) fn index_material(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    // Most writes only change replicas.
    let has_other_entries = before.zip(after).is_some_and(|(before, after)| {
        before.sequence != after.sequence || before.spec.terms.metadata != after.spec.terms.metadata
    });
    if (before.map(scope_fields) == after.map(scope_fields) && !has_other_entries) || !is_enabled(txn)? {
        return Ok(());
    }
    let [live_before, live_after] = [before, after].map(|record| record.filter(|record| !record.is_deleted()));
    if live_before.map(scope_fields) != live_after.map(scope_fields) {
        move_runs_on(txn, id, live_before, live_after)?;
    }
    let old = before.map_or(Ok(Vec::new()), |record| entries_of_material(txn, record))?;
    let mut new = after.map_or(Ok(Vec::new()), |record| entries_of_material(txn, record))?;
    if after.is_some_and(|record| !record.spec.terms.metadata.is_empty()) && meta(txn)?.protocol() >= since::SELECTIONS
    {
        new.retain(|(scope, _)| !scope.starts_with(MATERIALS_WITH));
    }
    for entry in old.iter().filter(|entry| !new.contains(entry)) {
        txn.remove::<InScope>(entry);
    }
    for entry in new.iter().filter(|entry| !old.contains(entry)) {
        txn.put::<InScope>(entry, &id.to_string())?;
    }
    Ok(())
}

/// Returns the fields that determine the scopes of a material and its runs.
fn scope_fields(record: &MaterialRecord) -> (bool, bool, Option<&CaseId>, Option<&Owner>, Option<&str>) {
    let terms = &record.spec.terms;
    (record.is_partial(), record.is_deleted(), terms.case.as_ref(), record.spec.owner.as_ref(), terms.space.as_deref())
}

/// Returns a material's index entries. A material in a case is listed for the team and not the owner (see
/// [`crate::people::access`]), and only until it is deleted, since the case may be removed first. Partial uploads and kept files
/// are not listed.
fn entries_of_material(txn: &StateTransaction<'_>, record: &MaterialRecord) -> Result<Vec<ScopeEntry>, StateError> {
    if record.is_partial() || record.was_removed() {
        return Ok(Vec::new());
    }
    let scope = match (&record.spec.terms.case, &record.spec.owner) {
        (Some(_), _) if record.is_deleted() => None,
        (Some(case), _) => team_of(txn, case)?.map(|team| ListScope::MaterialsOfTeam(&team).text()),
        (None, owner) => owner.as_ref().map(|owner| ListScope::MaterialsOf(owner).text()),
    };
    let metadata = record.spec.terms.metadata.iter().filter(|(name, _)| !record.is_deleted() && !is_attached(name));
    let scopes = scope.into_iter().chain(metadata.map(|(key, value)| ListScope::MaterialsWith(key, value).text()));
    Ok(scopes.map(|scope| (scope, key_encoding::newest_first(record.sequence))).collect())
}

fn team_of(txn: &StateTransaction<'_>, case: &CaseId) -> Result<Option<TeamId>, StateError> {
    Ok(txn.get_record::<Cases>(case)?.map(|case| case.team))
}

/// Indexes a new run.
pub(crate) fn index_new_run(txn: &mut StateTransaction<'_>, id: &RunId, record: &RunRecord) -> Result<(), StateError> {
    if is_enabled(txn)? { add_run(txn, id, record) } else { Ok(()) }
}

fn add_run(txn: &mut StateTransaction<'_>, id: &RunId, record: &RunRecord) -> Result<(), StateError> {
    index_run(txn, id, None, Some(record))
}

pub(crate) fn index_run(
    txn: &mut StateTransaction<'_>,
    id: &RunId,
    before: Option<&RunRecord>,
    after: Option<&RunRecord>,
) -> Result<(), StateError> {
    for scope in scopes_of_run(txn, before)? {
        txn.remove::<InScope>(&(scope, key_encoding::run_newest_first(id)));
    }
    for scope in scopes_of_run(txn, after)? {
        txn.put::<InScope>(&(scope, key_encoding::run_newest_first(id)), &id.to_string())?;
    }
    Ok(())
}

/// Lists a run by its first input. That suffices, because seeing another user's run requires access to all inputs.
fn scopes_of_run(txn: &StateTransaction<'_>, record: Option<&RunRecord>) -> Result<Vec<String>, StateError> {
    let Some(record) = record else { return Ok(Vec::new()) };
    if record.shard_of().is_some() {
        return Ok(Vec::new());
    }
    let mut scopes: Vec<String> = record.owner.iter().map(|owner| ListScope::RunsOf(owner).text()).collect();
    if let Some(first) = record.inputs.first() {
        scopes.push(ListScope::RunsOn(first).text());
        let input = txn.get_record::<Materials>(first)?.filter(|input| !input.is_deleted());
        scopes.extend(scopes_of_runs_on(txn, input.as_ref())?);
    }
    if since::has_grants(txn)? {
        scopes.extend(
            record.inputs.iter().skip(1).chain(&record.moved_inputs).map(|input| ListScope::RunsAlsoOn(input).text()),
        );
        scopes.extend(
            record
                .options
                .input_folder
                .iter()
                .map(|folder| ListScope::RunsOnFolder(&folder.space, &folder.prefix).text()),
        );
    }
    Ok(scopes)
}

pub(crate) fn index_further_input(
    txn: &mut StateTransaction<'_>,
    run: &RunId,
    input: &MaterialId,
) -> Result<(), StateError> {
    txn.put::<InScope>(&(ListScope::RunsAlsoOn(input).text(), key_encoding::run_newest_first(run)), &run.to_string())
}

/// Returns the scopes in which other users find the runs on an input. Empty if the input is deleted.
fn scopes_of_runs_on(txn: &StateTransaction<'_>, input: Option<&MaterialRecord>) -> Result<Vec<String>, StateError> {
    let Some(input) = input else { return Ok(Vec::new()) };
    if let Some(case) = &input.spec.terms.case {
        return Ok(team_of(txn, case)?.iter().map(|team| ListScope::RunsOfTeam(team).text()).collect());
    }
    let of_owner = input.spec.owner.iter().map(|owner| ListScope::RunsOnMaterialsOf(owner).text());
    Ok(of_owner.chain(input.spec.terms.space.iter().map(|space| ListScope::RunsInSpace(space).text())).collect())
}

/// Reindexes the runs on an input that was deleted, recovered or moved.
fn move_runs_on(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let prefix = key_encoding::text(&ListScope::RunsOn(id).text());
    let runs = txn.scan_records::<InScope>(&prefix, None).collect::<Result<Vec<_>, _>>()?;
    if runs.is_empty() {
        return Ok(());
    }
    for scope in scopes_of_runs_on(txn, before)? {
        for ((_, order), _) in &runs {
            txn.remove::<InScope>(&(scope.clone(), order.clone()));
        }
    }
    for scope in scopes_of_runs_on(txn, after)? {
        for ((_, order), run) in &runs {
            txn.put::<InScope>(&(scope.clone(), order.clone()), run)?;
        }
    }
    Ok(())
}

/// Indexes a new batch.
pub(crate) fn index_new_batch(
    txn: &mut StateTransaction<'_>,
    id: &BatchId,
    record: &BatchRecord,
) -> Result<(), StateError> {
    if is_enabled(txn)? { add_batch(txn, id, record) } else { Ok(()) }
}

fn add_batch(txn: &mut StateTransaction<'_>, id: &BatchId, record: &BatchRecord) -> Result<(), StateError> {
    let Some(entry) = entry_of_batch(id, record) else { return Ok(()) };
    txn.put::<InScope>(&entry, &id.to_string())
}

pub(crate) fn entry_of_batch(id: &BatchId, record: &BatchRecord) -> Option<ScopeEntry> {
    Some((ListScope::BatchesOf(record.owner.as_ref()?).text(), key_encoding::newest_numbered(id.as_str())))
}

/// Updates the index for a configured or deleted space.
pub(crate) fn index_space(
    txn: &mut StateTransaction<'_>,
    name: &String,
    before: Option<&SpaceRecord>,
    after: Option<&SpaceRecord>,
) -> Result<(), StateError> {
    if !is_enabled(txn)? {
        return Ok(());
    }
    let entry = |scope: String| (scope, name.as_bytes().to_vec());
    for scope in before.into_iter().flat_map(scopes_of_space) {
        txn.remove::<InScope>(&entry(scope));
    }
    for scope in after.into_iter().flat_map(scopes_of_space) {
        txn.put::<InScope>(&entry(scope), name)?;
    }
    Ok(())
}

fn scopes_of_space(record: &SpaceRecord) -> Vec<String> {
    let non_private = (record.settings.visibility != Visibility::Private).then(|| ListScope::NonPrivateSpaces.text());
    record.settings.members.keys().map(|member| ListScope::SpacesOf(member).text()).chain(non_private).collect()
}

/// Backfills the next records that predate the index. Records written meanwhile are indexed on write.
pub(crate) fn backfill(txn: &mut StateTransaction<'_>, records: usize) -> ApplyResult {
    let mut meta = meta(txn)?;
    let after = match &meta.scopes_built {
        ScopesBuilt::Materials(last) => {
            let add = |txn: &mut StateTransaction<'_>, id: &MaterialId, record: &MaterialRecord| {
                pending_inspections::update_pending(txn, id, None, Some(record))?;
                index_material(txn, id, None, Some(record))
            };
            match add_next::<Materials>(txn, last.as_ref(), records, add)? {
                None => ScopesBuilt::Runs(None),
                last => ScopesBuilt::Materials(last),
            }
        }
        ScopesBuilt::Runs(last) => match add_next::<Runs>(txn, last.as_ref(), records, add_run)? {
            None => ScopesBuilt::Batches(None),
            last => ScopesBuilt::Runs(last),
        },
        ScopesBuilt::Batches(last) => match add_next::<Batches>(txn, last.as_ref(), records, add_batch)? {
            None => ScopesBuilt::Spaces(None),
            last => ScopesBuilt::Batches(last),
        },
        ScopesBuilt::Spaces(last) => {
            let add = |txn: &mut StateTransaction<'_>, name: &String, record: &SpaceRecord| {
                index_space(txn, name, None, Some(record))
            };
            match add_next::<Spaces>(txn, last.as_ref(), records, add)? {
                None => ScopesBuilt::Everything,
                last => ScopesBuilt::Spaces(last),
            }
        }
        ScopesBuilt::Everything => return Ok(Outcome::Done),
    };
    meta.scopes_built = after;
    txn.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}

/// Indexes the next `records` records after the key `after`. Returns the last key, or `None` at the end of the table.
fn add_next<T: Table>(
    txn: &mut StateTransaction<'_>,
    after: Option<&T::Key>,
    records: usize,
    add: impl Fn(&mut StateTransaction<'_>, &T::Key, &T::Record) -> Result<(), StateError>,
) -> Result<Option<T::Key>, StateError> {
    let mut next = txn.scan_keys::<T>(&[], after).take(records).collect::<Result<Vec<_>, _>>()?;
    for key in &next {
        if let Some(record) = txn.get_record::<T>(key)? {
            add(txn, key, &record)?;
        }
    }
    Ok(if next.len() < records { None } else { next.pop() })
}

fn is_enabled(txn: &StateTransaction<'_>) -> Result<bool, StateError> {
    Ok(meta(txn)?.protocol() >= since::SCOPE_INDEX)
}
