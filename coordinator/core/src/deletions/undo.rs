//! Brings deleted files back: never over a newer file, to more readers, or with their links.

use super::{
    cases,
    records::{Kept, KeptCases},
};
use crate::{
    accounts::cases::check_case_exists,
    apply_error::{ApplyError, reject},
    arrivals::settle::keep_listed,
    audit::{
        events::AuditEvent,
        log::{append, append_automatic},
    },
    command::Actor,
    materials::{
        records::{MaterialRecord, Materials},
        write_record::store_material_alone,
    },
    results::{self, dependents::Dependents},
    shares, sources,
    spaces::{quotas::check_quota, records::space_or_default},
    standby::set_aside::show_work_again,
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    CaseId, Code, MaterialId, Timestamp, deletion::DeletionStep, share::ShareTarget, space::Visibility,
};
use std::collections::BTreeSet;

/// One file that cannot return does not hold up the others.
pub(super) fn undo(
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
        let Some(file) = txn.get_record::<Materials>(id)?.filter(|file| file.kept().is_some()) else { continue };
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
    end_links(txn, &returned)?;
    Ok(step)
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
    end_links(txn, &returned)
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
        && let Some((visibility, hide)) = file.kept().and_then(|kept| kept.openness)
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
    results::apply::check_restore(txn, id, file)?;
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
        let other_input_until = results::apply::kept_input_until(txn, &run)?;
        for output in &run.outputs {
            let Some(result) = files.remove(&output.material) else { continue };
            if !result.kept().is_some_and(|kept| kept.follows_input) {
                continue;
            }
            if other_input_until.is_some() {
                // It waits for the other input.
                let trashed_until = result.trashed_until.max(other_input_until);
                let waiting = MaterialRecord { trashed_until, ..result.clone() };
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

fn bring_back_alone(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: &MaterialRecord,
) -> Result<Option<String>, ApplyError> {
    let mut after = before.clone();
    let kept = after.kept.take();
    let mut remark = None;
    if check_case_exists(txn, after.spec.terms.case.as_ref()).is_err() {
        after.spec.terms.case = None;
        after.spec.owner = None;
        remark = Some(format!("the case of {} ({id}) is gone, so only administrators see it", after.spec.name));
    }
    let is_at_its_path = sources::index::take_up_again(txn, id, &mut after)?;
    if !matches!(kept.as_deref(), Some(Kept { was_trashed: true, .. })) {
        after.trashed_until = None;
        if is_at_its_path {
            after.left_key_at = None;
            keep_listed(txn, id, &mut after)?;
        }
    }
    if let Some(key) = &before.spec.terms.key
        && after.spec.terms.key.as_ref() != Some(key)
    {
        let new = after.spec.terms.key.as_deref().unwrap_or(id.as_str());
        remark = Some(format!("a newer file has the key {key}, so the earlier one is back as {new}"));
    }
    show_work_again(txn, id)?;
    store_material_alone(txn, at, id, Some(before), after)?;
    Ok(remark)
}

/// Whoever has deleted a file may have meant to end its links. They give out nothing while it is kept.
fn end_links(txn: &mut StateTransaction<'_>, files: &BTreeSet<MaterialId>) -> Result<(), ApplyError> {
    if !files.is_empty() {
        shares::apply::remove_where(
            txn,
            |share| matches!(&share.target, ShareTarget::Material(id) if files.contains(id)),
        )?;
    }
    Ok(())
}
