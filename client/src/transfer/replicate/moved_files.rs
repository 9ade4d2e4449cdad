//! Decides where a file belongs that the two sites have in different places. The later decision of a person stands.

use super::{
    agreement::tie_to,
    lookups::{if_found, is_live},
    options::AT_TARGET,
    plan::{MissingFile, Move, Plan},
    replicated_from_marker::copied_from,
    replication::Replication,
    sides::Sides,
};
use crate::ClientError;
use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{Code, arrival::FollowOriginal, material::Material, site::SiteScope};
use std::mem;

const CONCURRENT_LOOKUPS: usize = 16;

/// One file at both sites. `file` names the target's case.
struct Twins {
    file: Material,
    copy: Material,
}

/// Drops the planned moves that would undo what somebody has done at the target.
pub(super) async fn respect_later_decisions(
    replication: &Replication<'_>,
    sides: &Sides,
    plan: &mut Plan,
) -> anyhow::Result<()> {
    for planned in mem::take(&mut plan.moves) {
        let Some(mut file) = if_found(replication.source.client.material(&planned.original).await)? else {
            continue;
        };
        let Some(copy) = if_found(replication.target.client.material(&planned.copy).await).context(AT_TARGET)? else {
            continue;
        };
        // A result moves with its input.
        if copy.origin.is_some() {
            continue;
        }
        file.terms.case = Some(planned.request.case);
        let tie = sides.target.files.get(&copy.id).and_then(|listed| tie_to(&listed.work, &replication.marker.prefix));
        let tied_at = tie.and_then(|tie| tie.agreed.values().map(|agreed| agreed.at).min());
        if copy.placed_at.min(file.placed_at) > tied_at.max(Some(file.created_at)) {
            plan.moved_at_both.push(copy.id.clone());
        }
        plan_place(replication, plan, &Twins { file, copy });
    }
    Ok(())
}

/// Finds the missing files that the target has in another space or team.
pub(super) async fn find_moved_files(replication: &Replication<'_>, plan: &mut Plan) -> anyhow::Result<()> {
    let lookups = stream::iter(mem::take(&mut plan.missing))
        .map(async |missing| (twins_of(replication, &missing).await, missing));
    let mut lookups = lookups.buffered(CONCURRENT_LOOKUPS);
    while let Some((twins, missing)) = lookups.next().await {
        match twins? {
            Some(Twins { file, copy }) if is_trashed_copy(replication, &file, &copy) => {
                plan.trashed.push(copy.id);
                plan.missing.push(missing);
            }
            Some(twins) if twins.copy.blake3 == twins.file.blake3 => {
                plan.add_copy(&twins.file, &twins.copy);
                plan_place(replication, plan, &twins);
            }
            Some(Twins { copy, .. }) => {
                plan.outlived.entry(copied_from(&copy).unwrap_or_default().to_owned()).or_insert(copy.id);
                plan.missing.push(missing);
            }
            None => plan.missing.push(missing),
        }
    }
    Ok(())
}

async fn twins_of(replication: &Replication<'_>, missing: &MissingFile) -> anyhow::Result<Option<Twins>> {
    if missing.refills.is_some() || missing.replaces {
        return Ok(None);
    }
    let Some(mut file) = if_found(replication.source.client.material(&missing.file.id).await)? else {
        return Ok(None);
    };
    file.terms.clone_from(&missing.file.terms);
    let copy = twin_of(replication, &file).await.context(AT_TARGET)?;
    Ok(copy.map(|copy| Twins { file, copy }))
}

/// If neither of two has been moved, their user has asked for the file in two places.
async fn twin_of(replication: &Replication<'_>, file: &Material) -> Result<Option<Material>, ClientError> {
    if let Some(Ok(id)) = copied_from(file).map(str::parse) {
        let original = match replication.target.client.material(&id).await {
            Err(error) if error.code() == Some(Code::Forbidden) => None,
            original => if_found(original)?,
        };
        if let Some(original) = original
            && is_live(&original)
            && original.blake3 == file.blake3
            && (original.is_moved || file.is_moved)
        {
            return Ok(Some(original));
        }
    }
    let Some(identity) = &file.identity else { return Ok(None) };
    let space = if let SiteScope::Space(name) = &replication.options.to { Some(name.as_str()) } else { None };
    for copy in replication.target.client.copies(identity, file.blake3.as_deref(), space).await? {
        let original = copied_from(&copy).unwrap_or_default();
        let is_its_copy = original == file.id.as_str() || file.predecessors.iter().any(|id| id.as_str() == original);
        let has_original_moved = replication.marker.original_of(&copy).is_none() && file.is_moved;
        let counts = if is_live(&copy) {
            has_original_moved || copy.is_moved
        } else {
            has_original_moved && move_after(replication, file, &copy, false).is_some()
        };
        if (is_its_copy && counts) || is_trashed_copy(replication, file, &copy) {
            return Ok(Some(copy));
        }
    }
    Ok(None)
}

fn is_trashed_copy(replication: &Replication<'_>, file: &Material, copy: &Material) -> bool {
    let is_in_scope = match &replication.options.to {
        SiteScope::Space(name) => copy.terms.space.as_ref() == Some(name) && copy.terms.key == file.terms.key,
        SiteScope::Team(_) => copy.terms.case == file.terms.case,
    };
    is_in_scope && copy.trashed_until.is_some() && replication.marker.original_of(copy) == Some(file.id.as_str())
}

/// A new copy would lack the work that was done on the old one. Returns whether any has come back.
pub(super) async fn untrash_copies(replication: &Replication<'_>, plan: &Plan) -> Result<bool, ClientError> {
    let mut has_changed = false;
    for copy in &plan.trashed {
        match replication.target.client.restore_material(copy).await {
            Ok(_) => has_changed = true,
            // It has returned with its input, or is sent again.
            Err(error)
                if matches!(
                    error.code(),
                    Some(Code::Conflict | Code::Forbidden | Code::NotFound | Code::Gone | Code::QuotaExceeded)
                ) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(has_changed)
}

fn plan_place(replication: &Replication<'_>, plan: &mut Plan, Twins { file, copy }: &Twins) {
    if let Some(wanted) = move_after(replication, file, copy, plan.followers.contains(&copy.id)) {
        plan.moves.push(wanted);
        return;
    }
    plan.placed_differently += 1;
    if !replication.options.follow {
        replication
            .source
            .note(&format!("{} ({}) has another place at the target, and stays there", copy.name, copy.id));
    }
}

/// Returns the move with which the target's file follows the source's, unless it stays.
pub(super) fn move_after(
    replication: &Replication<'_>,
    file: &Material,
    copy: &Material,
    is_follower: bool,
) -> Option<Move> {
    let mut request = FollowOriginal::new(file.terms.case.clone()?);
    request.placed_at = copy.placed_at;
    let follows = if !is_follower && copied_from(file) == Some(copy.id.as_str()) {
        replication.options.overwrite
    } else {
        let original = if copy.blake3 == file.blake3 { Some(file.id.as_str()) } else { copied_from(copy) };
        request.replicated_from = original.map(|original| replication.marker.naming(original));
        copy.placed_at <= file.placed_at || copy.terms.case == file.terms.case
    };
    if !follows {
        return None;
    }
    Some(Move { original: file.id.clone(), copy: copy.id.clone(), request, is_trashed: copy.trashed_until.is_some() })
}

pub(super) async fn move_copy(replication: &Replication<'_>, wanted: &Move) -> Result<(), ClientError> {
    // A file in the trash cannot be moved.
    if wanted.is_trashed {
        replication.target.client.restore_material(&wanted.copy).await?;
    }
    replication.target.client.follow_original(&wanted.copy, &wanted.request).await
}
