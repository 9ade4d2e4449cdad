//! Applies expiry, recorded reads and upload check results.

use super::{
    Applied, Stop,
    books::store_material,
    materials::{discard, living, update},
    messages, meta,
    replicas::assigned,
};
use crate::core::{
    command::{Life, Outcome},
    draft::Draft,
    tables::{MaterialRecord, Materials, Subject},
    uses::in_runs,
    view::Typed,
};
use microtome_proto::{Code, Generation, MaterialId, NodeId, Timestamp};

pub(super) fn apply(draft: &mut Draft<'_>, at: Timestamp, command: &Life) -> Applied {
    match command {
        Life::End { due } => end(draft, at, due),
        Life::Use { reads } => read(draft, at, reads),
        Life::Set { material, name, population, expires_at, idle_s } => {
            update(draft, at, material, name.as_deref(), *population)?;
            let before = living(draft, material)?;
            let mut after = before.clone();
            after.terms.expires_at = expires_at.unwrap_or(before.terms.expires_at);
            after.terms.idle_s = idle_s.unwrap_or(before.terms.idle_s);
            store_material(draft, at, material, Some(&before), after)?;
            Ok(Outcome::Done)
        }
        Life::Refuse { material, node, generation, reason } => {
            refuse_upload(draft, at, (material, node, *generation), reason.as_deref())
        }
        Life::Check { material, node, generation, result } => {
            let before = living(draft, material)?;
            assigned(&before, material, node, *generation)?;
            let after = MaterialRecord { check: Some(result.clone()), ..before.clone() };
            store_material(draft, at, material, Some(&before), after)?;
            Ok(Outcome::Done)
        }
    }
}

/// Deletes expired materials. Skips those extended or read since the command was planned. Deletes nothing after a
/// recent restore, which may also have been detected since.
fn end(draft: &mut Draft<'_>, at: Timestamp, due: &[(MaterialId, Timestamp)]) -> Applied {
    if meta(draft)?.was_restored_lately(at) {
        return Ok(Outcome::Done);
    }
    let in_runs = in_runs(draft)?;
    for (material, ends_at) in due.iter().filter(|(material, _)| !in_runs.contains(material)) {
        let record = draft.get_record::<Materials>(material)?;
        let is_still_due = record.and_then(|record| record.ends_at()) == Some(*ends_at) && *ends_at <= at;
        if is_still_due {
            discard(draft, at, material)?;
        }
    }
    Ok(Outcome::Done)
}

fn read(draft: &mut Draft<'_>, at: Timestamp, reads: &[(MaterialId, Timestamp)]) -> Applied {
    for (material, read_at) in reads {
        let Some(before) = draft.get_record::<Materials>(material)? else { continue };
        // Clamp times in the future, which come from clock skew.
        let read_at = (*read_at).min(at);
        if !before.is_deleted() && !before.covers(read_at) {
            let after = MaterialRecord { used_at: before.used_at.max(Some(read_at)), ..before.clone() };
            store_material(draft, at, material, Some(&before), after)?;
        }
    }
    Ok(Outcome::Done)
}

/// Rejects an upload. Only possible before its first replica is verified.
fn refuse_upload(
    draft: &mut Draft<'_>,
    at: Timestamp,
    (material, node, generation): (&MaterialId, &NodeId, Generation),
    reason: Option<&str>,
) -> Result<Outcome, Stop> {
    let before = living(draft, material)?;
    assigned(&before, material, node, generation)?;
    if before.blake3.is_some() {
        return super::refuse(Code::StaleGeneration, format!("{material} already has a verified replica"));
    }
    let mut after = MaterialRecord { deleted_at: Some(at), ..before.clone() };
    after.replicas.retain(|replica| replica.node != *node);
    if let (Some(to), Some(reason)) = (after.notify.take(), reason) {
        let subject = Subject::File { name: after.name.clone(), size: after.size, refused: Some(reason.to_owned()) };
        messages::post(draft, at, &[to], &subject)?;
    }
    store_material(draft, at, material, Some(&before), after)?;
    Ok(Outcome::Done)
}
