//! Keeps a copy the same file when its original gets another key or is completed, and when people move the copy.

use super::{
    lookups::if_found,
    moved_files::{move_after, move_copy},
    names::normalised,
    plan::{MissingFile, Plan},
    replication::Replication,
    sides::OpenFiles,
};
use crate::ClientError;
use microtome_proto::{MaterialId, arrival::RenameFile, material::Material, site::SiteScope};
use std::collections::{BTreeMap, BTreeSet};

/// Gives copies the present keys of their originals, where those are free. Returns how many.
pub(super) async fn follow_keys(replication: &Replication<'_>, open: &mut OpenFiles) -> Result<usize, ClientError> {
    let originals: BTreeMap<_, _> = open.source.iter().map(|file| (file.id.as_str(), file)).collect();
    let mut taken: BTreeSet<_> =
        open.target.files.iter().filter_map(|copy| copy.terms.key.as_deref().map(normalised)).collect();
    let mut count = 0;
    for copy in &mut open.target.files {
        if let Some(original) = replication.marker.original_of(copy).and_then(|id| originals.get(id))
            && let Some(to) = &original.terms.key
            && let Some(from) = &copy.terms.key
            && let Some(space) = &copy.terms.space
            && taken.insert(normalised(to))
        {
            let request = RenameFile::new(from.clone(), to.clone(), original.blake3.clone().unwrap_or_default());
            if replication.target.client.rename_file(space, &request).await? {
                copy.terms.key = Some(to.clone());
                count += 1;
            }
        }
    }
    Ok(count)
}

/// A copy that has left the target's space is not missing, even if the token cannot see where it is.
pub(super) async fn leave_out_filed_copies(replication: &Replication<'_>, plan: &mut Plan) -> Result<(), ClientError> {
    let SiteScope::Space(space) = &replication.options.to else { return Ok(()) };
    if plan.missing.is_empty() {
        return Ok(());
    }
    let arrived = if_found(replication.target.client.all_arrivals(space, "").await)?.unwrap_or_default();
    let filed: BTreeSet<_> = arrived
        .iter()
        .filter(|copy| copy.has_left && copy.is_present)
        .map(|copy| (Some(normalised(&copy.key)), Some(&copy.blake3)))
        .collect();
    let count = plan.missing.len();
    plan.missing.retain(|MissingFile { file, .. }| {
        !filed.contains(&(file.terms.key.as_deref().map(normalised), file.blake3.as_ref()))
    });
    if plan.missing.len() < count && !replication.options.follow {
        replication.source.note(&format!(
            "copies that have left the target's space, and get no further holds or annotations: {}",
            count - plan.missing.len()
        ));
    }
    Ok(())
}

/// Returns the copy of a file's predecessor, after moving it to the case in which it is to be completed.
pub(super) async fn copy_to_complete(
    replication: &Replication<'_>,
    plan: &Plan,
    file: &Material,
) -> Result<Option<MaterialId>, ClientError> {
    let Some(copy) = file.predecessors.iter().rev().find_map(|id| plan.outlived.get(id.as_str())) else {
        return Ok(None);
    };
    let present = replication.target.client.material(copy).await?;
    if let Some(wanted) = move_after(replication, file, &present, true) {
        move_copy(replication, &wanted).await?;
    }
    Ok(Some(copy.clone()))
}
