//! Maintains the [`InScope`] index, which lists a caller's records without scanning others.

use crate::core::{
    apply::{Applied, meta},
    command::Outcome,
    draft::Draft,
    keys,
    tables::{
        BatchRecord, Batches, Cases, InScope, MaterialRecord, Materials, Meta, RunRecord, Runs, Scope, ScopesBuilt,
        SpaceRecord, Spaces,
    },
    view::{Table, Typed as _, ViewError},
};
use microtome_proto::{BatchId, CaseId, MaterialId, RunId, TeamId, material::Owner, protocol, space::Visibility};

/// A key of [`InScope`].
type ScopeEntry = <InScope as Table>::Key;

/// Updates the index for a changed material.
pub(super) fn index_material(
    draft: &mut Draft<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), ViewError> {
    // Most writes only change replicas.
    if before.map(belonging) == after.map(belonging) || !is_kept(draft)? {
        return Ok(());
    }
    let [live_before, live_after] = [before, after].map(|record| record.filter(|record| !record.is_deleted()));
    if live_before.map(belonging) != live_after.map(belonging) {
        move_runs_on(draft, id, live_before, live_after)?;
    }
    let old = before.map_or(Ok(Vec::new()), |record| entries_of_material(draft, record))?;
    let new = after.map_or(Ok(Vec::new()), |record| entries_of_material(draft, record))?;
    for entry in old.iter().filter(|entry| !new.contains(entry)) {
        draft.remove::<InScope>(entry);
    }
    for entry in new.iter().filter(|entry| !old.contains(entry)) {
        draft.put::<InScope>(entry, &id.to_string())?;
    }
    Ok(())
}

/// Returns the fields that determine the scopes of a material and its runs.
fn belonging(record: &MaterialRecord) -> (bool, bool, Option<&CaseId>, Option<&Owner>, Option<&str>) {
    let terms = &record.terms;
    (record.is_partial(), record.is_deleted(), terms.case.as_ref(), record.owner.as_ref(), terms.space.as_deref())
}

/// Returns a material's index entries. A material in a case is listed for the team and not the owner (see
/// [`crate::core::access`]), and only until it is deleted, since the case may be removed first. Partial uploads are not
/// listed.
fn entries_of_material(draft: &Draft<'_>, record: &MaterialRecord) -> Result<Vec<ScopeEntry>, ViewError> {
    if record.is_partial() {
        return Ok(Vec::new());
    }
    let scope = match (&record.terms.case, &record.owner) {
        (Some(_), _) if record.is_deleted() => None,
        (Some(case), _) => team_of(draft, case)?.map(|team| Scope::MaterialsOfTeam(&team).text()),
        (None, owner) => owner.as_ref().map(|owner| Scope::MaterialsOf(owner).text()),
    };
    let metadata = record.terms.metadata.iter().filter(|_| !record.is_deleted());
    let scopes = scope.into_iter().chain(metadata.map(|(key, value)| Scope::MaterialsWith(key, value).text()));
    Ok(scopes.map(|scope| (scope, keys::newest_first(record.sequence))).collect())
}

fn team_of(draft: &Draft<'_>, case: &CaseId) -> Result<Option<TeamId>, ViewError> {
    Ok(draft.get_record::<Cases>(case)?.map(|case| case.team))
}

/// Indexes a new run.
pub(super) fn index_new_run(draft: &mut Draft<'_>, id: &RunId, record: &RunRecord) -> Result<(), ViewError> {
    if is_kept(draft)? { add_run(draft, id, record) } else { Ok(()) }
}

/// Indexes a run by its first input. That suffices, because seeing another user's run requires access to all inputs.
fn add_run(draft: &mut Draft<'_>, id: &RunId, record: &RunRecord) -> Result<(), ViewError> {
    if record.part_of().is_some() {
        return Ok(());
    }
    let mut scopes: Vec<String> = record.owner.iter().map(|owner| Scope::RunsOf(owner).text()).collect();
    if let Some(first) = record.inputs.first() {
        scopes.push(Scope::RunsOn(first).text());
        let input = draft.get_record::<Materials>(first)?.filter(|input| !input.is_deleted());
        scopes.extend(scopes_of_runs_on(draft, input.as_ref())?);
    }
    for scope in scopes {
        draft.put::<InScope>(&(scope, keys::run_newest_first(id)), &id.to_string())?;
    }
    Ok(())
}

/// Returns the scopes in which other users find the runs on an input. Empty if the input is deleted.
fn scopes_of_runs_on(draft: &Draft<'_>, input: Option<&MaterialRecord>) -> Result<Vec<String>, ViewError> {
    let Some(input) = input else { return Ok(Vec::new()) };
    if let Some(case) = &input.terms.case {
        return Ok(team_of(draft, case)?.iter().map(|team| Scope::RunsOfTeam(team).text()).collect());
    }
    let of_owner = input.owner.iter().map(|owner| Scope::RunsOnMaterialsOf(owner).text());
    Ok(of_owner.chain(input.terms.space.iter().map(|space| Scope::RunsInSpace(space).text())).collect())
}

/// Reindexes the runs on an input that was deleted, recovered or moved.
fn move_runs_on(
    draft: &mut Draft<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), ViewError> {
    let prefix = keys::text(&Scope::RunsOn(id).text());
    let runs = draft.scan_records::<InScope>(&prefix, None).collect::<Result<Vec<_>, _>>()?;
    if runs.is_empty() {
        return Ok(());
    }
    for scope in scopes_of_runs_on(draft, before)? {
        for ((_, place), _) in &runs {
            draft.remove::<InScope>(&(scope.clone(), place.clone()));
        }
    }
    for scope in scopes_of_runs_on(draft, after)? {
        for ((_, place), run) in &runs {
            draft.put::<InScope>(&(scope.clone(), place.clone()), run)?;
        }
    }
    Ok(())
}

/// Indexes a new batch.
pub(in crate::core::apply) fn index_new_batch(
    draft: &mut Draft<'_>,
    id: &BatchId,
    record: &BatchRecord,
) -> Result<(), ViewError> {
    if is_kept(draft)? { add_batch(draft, id, record) } else { Ok(()) }
}

fn add_batch(draft: &mut Draft<'_>, id: &BatchId, record: &BatchRecord) -> Result<(), ViewError> {
    let Some(owner) = &record.owner else { return Ok(()) };
    draft.put::<InScope>(&(Scope::BatchesOf(owner).text(), keys::newest_numbered(id.as_str())), &id.to_string())
}

/// Updates the index for a configured or deleted space.
pub(in crate::core::apply) fn index_space(
    draft: &mut Draft<'_>,
    name: &String,
    before: Option<&SpaceRecord>,
    after: Option<&SpaceRecord>,
) -> Result<(), ViewError> {
    if !is_kept(draft)? {
        return Ok(());
    }
    let entry = |scope: String| (scope, name.as_bytes().to_vec());
    for scope in before.into_iter().flat_map(scopes_of_space) {
        draft.remove::<InScope>(&entry(scope));
    }
    for scope in after.into_iter().flat_map(scopes_of_space) {
        draft.put::<InScope>(&entry(scope), name)?;
    }
    Ok(())
}

fn scopes_of_space(record: &SpaceRecord) -> Vec<String> {
    let of_all = (record.visibility != Visibility::Private).then(|| Scope::SpacesOfAll.text());
    record.members.keys().map(|member| Scope::SpacesOf(member).text()).chain(of_all).collect()
}

/// Backfills the next records that predate the index. Records written meanwhile are indexed on write.
pub(in crate::core::apply) fn index_more(draft: &mut Draft<'_>, records: usize) -> Applied {
    let mut meta = meta(draft)?;
    let after = match &meta.scopes_built {
        ScopesBuilt::Materials(last) => {
            let add = |draft: &mut Draft<'_>, id: &MaterialId, record: &MaterialRecord| {
                index_material(draft, id, None, Some(record))
            };
            match add_next::<Materials>(draft, last.as_ref(), records, add)? {
                None => ScopesBuilt::Runs(None),
                last => ScopesBuilt::Materials(last),
            }
        }
        ScopesBuilt::Runs(last) => match add_next::<Runs>(draft, last.as_ref(), records, add_run)? {
            None => ScopesBuilt::Batches(None),
            last => ScopesBuilt::Runs(last),
        },
        ScopesBuilt::Batches(last) => match add_next::<Batches>(draft, last.as_ref(), records, add_batch)? {
            None => ScopesBuilt::Spaces(None),
            last => ScopesBuilt::Batches(last),
        },
        ScopesBuilt::Spaces(last) => {
            let add = |draft: &mut Draft<'_>, name: &String, record: &SpaceRecord| {
                index_space(draft, name, None, Some(record))
            };
            match add_next::<Spaces>(draft, last.as_ref(), records, add)? {
                None => ScopesBuilt::Everything,
                last => ScopesBuilt::Spaces(last),
            }
        }
        ScopesBuilt::Everything => return Ok(Outcome::Done),
    };
    meta.scopes_built = after;
    draft.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}

/// Indexes the next `records` records after the key `after`. Returns the last key, or `None` at the end of the table.
fn add_next<T: Table>(
    draft: &mut Draft<'_>,
    after: Option<&T::Key>,
    records: usize,
    add: impl Fn(&mut Draft<'_>, &T::Key, &T::Record) -> Result<(), ViewError>,
) -> Result<Option<T::Key>, ViewError> {
    let mut next = draft.scan_keys::<T>(&[], after).take(records).collect::<Result<Vec<_>, _>>()?;
    for key in &next {
        if let Some(record) = draft.get_record::<T>(key)? {
            add(draft, key, &record)?;
        }
    }
    Ok(if next.len() < records { None } else { next.pop() })
}

fn is_kept(draft: &Draft<'_>) -> Result<bool, ViewError> {
    Ok(meta(draft)?.protocol() >= protocol::RECOVERY)
}
