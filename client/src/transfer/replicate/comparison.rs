//! Turns the listings of both sides into a plan. Files that were found equal are left out until one of them changes.

use super::{
    agreement::tie_to,
    attributes::overlook_changes,
    case_pairs::case_pairs,
    earlier_copies::leave_out_filed_copies,
    file_pair::is_held,
    listing::Listing,
    lookups::if_found,
    moved_files::{find_moved_files, respect_later_decisions},
    options::AT_TARGET,
    plan::{MissingFile, Plan, plan},
    replicated_from_marker::copied_from,
    replication::Replication,
    sides::{OpenFiles, Sides},
};
use crate::transfer::{failure::NotFound, space_file_listing::SpaceContents};
use anyhow::Context as _;
use microtome_proto::{Code, LastingId, copies::ListedFile, material::Material, site::REPLICATED_FROM};
use std::collections::{BTreeMap, BTreeSet};

/// A hold keeps an overwritten file, so it counts as a file without a key. So do the replicas of one that has changed in a source.
fn changed_files(listing: &Listing) -> impl Iterator<Item = &ListedFile> {
    let changed = listing.changed.iter().filter_map(|id| listing.files.get(id));
    let has_left_source = |listed: &ListedFile| listed.file.source.as_ref().is_some_and(|source| !source.is_only_copy);
    changed.filter(move |listed| !listed.is_overwritten || is_held(&listed.file) || has_left_source(listed))
}

/// Without `must_exist`, a source space that does not exist is empty.
pub(super) async fn list_sides(
    replication: &Replication<'_>,
    sides: &mut Sides,
    must_exist: bool,
) -> anyhow::Result<()> {
    let (source, target) = tokio::join!(
        sides.source.refresh(replication.source, &replication.options.from),
        sides.target.refresh(replication.target, &replication.options.to)
    );
    source?;
    target.context(AT_TARGET)?;
    // An implicit space disappears with its last file.
    if must_exist
        && sides.source.files.is_empty()
        && let Some(space) = replication.options.space()
        && !sides.target.files.values().any(|copy| replication.marker.original_of(&copy.file).is_some())
        && if_found(replication.source.client.space(space).await)?.is_none()
    {
        return Err(
            NotFound(format!("there is no space '{}': 'microtome spaces ls' lists them", replication.name)).into()
        );
    }
    Ok(())
}

pub(super) async fn refresh_target(replication: &Replication<'_>, sides: &mut Sides) -> anyhow::Result<bool> {
    sides.target.refresh(replication.target, &replication.options.to).await.context(AT_TARGET)
}

/// Each file of the target that follows one of the source gets the marker by which the plan knows that, whether a tie, its
/// identity or the marker of an earlier version says so.
pub(super) fn open_files(replication: &Replication<'_>, sides: &mut Sides) -> OpenFiles {
    sides.unsettle_changed();
    let originals: Vec<_> =
        changed_files(&sides.source).map(|listed| &listed.file).filter(|file| file.blake3.is_some()).collect();
    let by_identity: BTreeMap<_, _> = originals.iter().map(|file| ((&file.identity, &file.blake3), &file.id)).collect();
    let returning: BTreeMap<_, _> = originals.iter().filter_map(|file| Some((copied_from(file)?, &file.id))).collect();
    let mut target = SpaceContents::default();
    for ListedFile { file, work, .. } in changed_files(&sides.target) {
        let mut original = tie_to(work, &replication.marker.prefix)
            .map(|tie| tie.id.as_str())
            .or(replication.marker.original_of(file));
        let is_copy =
            file.identity.as_ref().is_some_and(|own| *own != LastingId::of(file.id.as_str(), file.created_at));
        let has_original =
            original.and_then(|id| id.parse().ok()).is_some_and(|id| sides.source.files.contains_key(&id));
        if is_copy
            && !has_original
            && let Some(id) = by_identity.get(&(&file.identity, &file.blake3))
        {
            original = Some(id.as_str());
        }
        let mut marked = file.without_attached();
        let twin = original.and_then(|id| id.parse().ok()).or(returning.get(file.id.as_str()).copied().cloned());
        if let Some(twin) = twin
            && let Some(twin) = sides.source.files.get(&twin)
        {
            overlook_changes(&twin.file, file, &mut marked);
        }
        if let Some(original) = original {
            marked.terms.metadata.insert(REPLICATED_FROM.to_owned(), replication.marker.naming(original));
        }
        if marked.blake3.is_some() { target.files.push(marked) } else { target.uploads.push(marked) }
    }
    OpenFiles { source: originals.into_iter().map(Material::without_attached).collect(), target }
}

/// The files in the plan name the cases of the target.
pub(super) async fn compare(
    replication: &Replication<'_>,
    sides: &Sides,
    OpenFiles { mut source, target }: OpenFiles,
) -> anyhow::Result<Plan> {
    if !source.is_empty() {
        let cases = case_pairs(replication, sides);
        for file in &mut source {
            file.terms.case = file.terms.case.as_ref().and_then(|id| cases.get(id)).map(|pair| pair.target.id.clone());
        }
    }
    let mut plan = plan(&replication.marker, source, &target, replication.options.overwrite);
    plan.settled = sides.settled.len();
    plan.bytes += sides.settled_bytes;
    plan.copies += sides.settled_copies;
    leave_out_private_results(replication, sides, &mut plan).await?;
    respect_later_decisions(replication, sides, &mut plan).await?;
    find_moved_files(replication, &mut plan).await?;
    leave_out_filed_copies(replication, &mut plan).await.context(AT_TARGET)?;
    Ok(plan)
}

/// A copy arrives as an ordinary file, which the whole target space reads. So a result stays behind if an input does.
async fn leave_out_private_results(
    replication: &Replication<'_>,
    sides: &Sides,
    plan: &mut Plan,
) -> anyhow::Result<()> {
    let mut private = BTreeSet::new();
    // Inputs are older than their results, and so come first.
    for MissingFile { file, .. } in &plan.missing {
        let Some(origin) = file.origin.as_ref().filter(|_| file.terms.key.is_none()) else { continue };
        let is_private = match replication.source.client.run(&origin.run).await {
            // It is readable without a login.
            Err(error) if error.code() == Some(Code::Unauthorized) => false,
            run => if_found(run)?.is_none_or(|run| {
                // A result is stored with its first input, even if that has been deleted.
                run.inputs.iter().any(|id| private.contains(id))
                    || run.inputs.iter().skip(1).any(|id| !plan.files.contains(id) && !sides.settled.contains_key(id))
            }),
        };
        if is_private {
            private.insert(file.id.clone());
            plan.files.remove(&file.id);
            plan.bytes -= file.size;
        }
    }
    plan.missing.retain(|missing| !private.contains(&missing.file.id));
    if !private.is_empty() && !replication.options.follow {
        replication
            .source
            .note(&format!("results left out, because they have inputs outside the space: {}", private.len()));
    }
    Ok(())
}
