//! Brings deleted files back: never over a newer file, or to more readers.

use super::cases;
use crate::{
    changes::{
        old_data::{hidden, two_trashes},
        set_aside::return_to_place,
        writing::{material::store_material_alone, old_data::show_work_again, results},
    },
    compute::{finished_files::require_complete, results::dependents::Dependents},
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        records::{
            actor::Actor,
            deletions::KeptCases,
            materials::{MaterialRecord, Materials, removal::Removal, state::FileState},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{arrivals::index::keep_listed, cases::apply::check_case_exists, sources},
    safekeeping::audit::{
        events::AuditEvent,
        log::{append, append_automatic},
    },
    storage::spaces::{lookup::space_or_default, quotas::check_quota},
};
use microtome_proto::{
    CaseId, Code, MaterialId, Timestamp,
    deletion::{DeletionKind, DeletionStep},
    space::Visibility,
};
use std::collections::BTreeSet;

/// One file that cannot return does not hold up the others.
pub(crate) fn undo(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &Actor,
    case: Option<&CaseId>,
    materials: &[MaterialId],
) -> Result<DeletionStep, ApplyError> {
    let mut step = DeletionStep::default();
    if let Some(case) = case
        && cases::bring_back(txn, case, &mut step.remarks)?
    {
        append(txn, at, by.clone(), AuditEvent::new("restore_case", case))?;
    }
    let mut returned = BTreeSet::new();
    for id in materials {
        let Some(file) = txn.get_record::<Materials>(id)?.filter(|file| file.removal().is_some()) else { continue };
        match check(txn, id, &file) {
            Err(ApplyError::Rejected(_, reason)) => {
                step.refused.push(format!("{} ({id}): {reason}", file.spec.name));
                continue;
            }
            checked => checked?,
        }
        step.remarks.extend(bring_back(txn, at, id, &file, &mut returned)?);
        append(txn, at, by.clone(), AuditEvent::new("restore_material", id))?;
        step.done += 1;
    }
    two_trashes::end_links(txn, &returned)?;
    Ok(step)
}

/// Brings back one file. That succeeds if it is back already.
pub(crate) fn restore(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> ApplyResult {
    hidden::move_over(txn, at, id)?;
    match txn.get_record::<Materials>(id)? {
        Some(file) if file.removal().is_some() => undo_one(txn, at, id, &file)?,
        _ if !since::has_one_trash(txn)? => two_trashes::unhide(txn, at, id)?,
        _ => drop(require_complete(txn, id)?),
    }
    Ok(Outcome::Done)
}

pub(crate) fn undo_one(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<(), ApplyError> {
    check(txn, id, file)?;
    let mut returned = BTreeSet::new();
    bring_back(txn, at, id, file, &mut returned)?;
    Ok(two_trashes::end_links(txn, &returned)?)
}

/// Rejects a file that cannot return now.
fn check(txn: &StateTransaction<'_>, id: &MaterialId, file: &MaterialRecord) -> Result<(), ApplyError> {
    let terms = &file.spec.terms;
    if let Some(case) = &terms.case
        && let Some(kept) = txn.get_record::<KeptCases>(case)?
    {
        let detail = format!("its case was deleted: first run 'microtome materials undo {}'", kept.deletion);
        return reject(Code::Conflict, detail);
    }
    if let Some(space) = &terms.space
        && let Some((visibility, hide)) = file.removal().and_then(|removal| removal.openness)
    {
        let now = space_or_default(txn, space)?.settings;
        if reach(now.visibility) > reach(visibility) || now.hide < hide {
            let detail = format!(
                "the space '{space}' shows more than when the file was deleted, or to more people: first set its \
                 visibility back to {}, and let it hide {hide}",
                serde_json::json!(visibility)
            );
            return reject(Code::Conflict, detail);
        }
    }
    results::check_restore(txn, id, file)?;
    sources::index::check_return(txn, id, file)?;
    check_quota(txn, terms, file.spec.owner.as_ref(), file.size)
}

const fn reach(visibility: Visibility) -> u8 {
    match visibility {
        Visibility::Private => 0,
        Visibility::Public => 1,
        Visibility::Anonymous => 2,
    }
}

/// Brings back a file with its results. Returns a remark if it is not where it was.
fn bring_back(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    file: &MaterialRecord,
    returned: &mut BTreeSet<MaterialId>,
) -> Result<Option<String>, ApplyError> {
    let remark = bring_back_alone(txn, at, id, file)?;
    returned.insert(id.clone());
    let Dependents { runs, mut files, .. } = Dependents::with_kept(txn, id, file)?;
    for (_, run) in runs {
        let other_input_until = results::kept_input_until(txn, &run)?;
        for output in &run.outputs {
            let Some(result) = files.remove(&output.material) else { continue };
            if !result.removal().is_some_and(|removal| returns_with(removal, file)) {
                continue;
            }
            if other_input_until.is_some() {
                // It waits for the other input.
                let mut waiting = result.clone();
                waiting.set_trashed_until(result.trashed_until().max(other_input_until));
                store_material_alone(txn, at, &output.material, Some(&result), waiting)?;
                continue;
            }
            bring_back_alone(txn, at, &output.material, &result)?;
            returned.insert(output.material.clone());
            let event = AuditEvent::new("restore_material", &output.material).with(format!("with its input {id}"));
            append_automatic(txn, at, event)?;
        }
    }
    Ok(remark)
}

/// Whether a result returns with this input. A standby sets each file aside by itself, so there the deletion tells.
fn returns_with(result: &Removal, input: &MaterialRecord) -> bool {
    let went_together = input.removal().is_some_and(|removal| removal.deletion == result.deletion);
    result.follows_input || (result.kind == DeletionKind::FirstSite && went_together)
}

fn bring_back_alone(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: &MaterialRecord,
) -> Result<Option<String>, ApplyError> {
    let mut after = before.clone();
    after.state = FileState::Live;
    let mut remark = None;
    let mut former_key = before.spec.terms.key.as_ref();
    if !since::has_one_trash(txn)? {
        two_trashes::stay_hidden(before, &mut after);
    } else if let Some(former) = before.former_place() {
        former_key = former.key.as_ref();
        if !return_to_place(txn, former, &mut after)? {
            remark = Some(case_is_gone(id, &after));
        }
    }
    if check_case_exists(txn, after.spec.terms.case.as_ref()).is_err() {
        after.spec.terms.case = None;
        after.spec.owner = None;
        remark = Some(case_is_gone(id, &after));
    }
    let is_at_its_path = sources::index::take_up_again(txn, id, &mut after)?;
    if is_at_its_path && !after.is_trashed() {
        after.left_key_at = None;
        keep_listed(txn, id, &mut after)?;
    }
    if since::has_one_trash(txn)? {
        after.live_again(at);
    }
    if let Some(key) = former_key
        && after.spec.terms.key.as_ref() != Some(key)
    {
        let new = after.spec.terms.key.as_deref().unwrap_or(id.as_str());
        remark = Some(format!("another file has the path {key}, so {id} is back as {new}"));
    }
    show_work_again(txn, id)?;
    store_material_alone(txn, at, id, Some(before), after)?;
    Ok(remark)
}

fn case_is_gone(id: &MaterialId, file: &MaterialRecord) -> String {
    format!("the case of {} ({id}) is gone, so only administrators see it", file.spec.name)
}
