//! Keeps exported folders up to date.
//!
//! After an initial full synchronisation, cluster events drive the updates. If events may have been missed, for example
//! after a lost connection, everything is synchronised again.

use super::{ExportOptions, space::SpaceTree};
use crate::transfer::{
    context::Context, event_subscription::MaterialEvents, failure::FailureKind, observer::OnResult,
    source_restore::SourceRestore,
};
use microtome_proto::{MaterialId, event::Event, material::Material};
use serde::Serialize;
use std::{collections::BTreeMap, path::PathBuf, time::Duration};
use tokio::time::Instant;

/// Delay of the full synchronisation that follows a failure.
const RESYNC_DELAY: Duration = Duration::from_secs(60);

/// A change that [`follow`] has made.
#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ExportChange {
    /// A new or changed file, or the folder of a new space.
    Written(PathBuf),
    /// A deleted file.
    Removed(PathBuf),
}

/// Exports the spaces, and then files as they arrive. Ends only with an error.
pub async fn follow(
    context: &Context,
    options: &ExportOptions,
    on_change: OnResult<'_, ExportChange>,
) -> anyhow::Result<()> {
    let mut events = MaterialEvents::subscribe(&context.client);
    let mut trees = BTreeMap::<String, SpaceTree<'_>>::new();
    let mut sync_at: Option<Instant> = None;
    loop {
        let changes = events.next_batch(sync_at).await?;
        // Only a full synchronisation protects the folders from a restore. It also reports a failure of this request.
        let restore = SourceRestore::fetch(&context.client).await;
        let is_safe = restore.is_ok_and(|restore| trees.values().all(|tree| tree.unaccepted(restore).is_none()));
        if !is_safe || changes.iter().any(|change| matches!(change, Event::Missed)) {
            let all_succeeded = sync_all(context, options, &mut trees).await?;
            sync_at = (!all_succeeded).then(|| Instant::now() + RESYNC_DELAY);
            continue;
        }
        for (id, material) in latest(changes) {
            if let Err(error) = apply(context, options, &mut trees, id, material, on_change).await {
                context.observer.failure(&error);
                sync_at.get_or_insert(Instant::now() + RESYNC_DELAY);
            }
        }
    }
}

/// Keeps only the last change of each material.
fn latest(changes: Vec<Event>) -> impl Iterator<Item = (MaterialId, Option<Box<Material>>)> {
    let mut last = BTreeMap::new();
    for change in changes {
        match change {
            Event::Material(material) => last.insert(material.id.clone(), Some(material)),
            Event::MaterialDeleted(id) => last.insert(id, None),
            _ => None,
        };
    }
    last.into_iter()
}

/// Synchronises all spaces. Returns true if all succeeded.
async fn sync_all<'a>(
    context: &'a Context,
    options: &'a ExportOptions,
    trees: &mut BTreeMap<String, SpaceTree<'a>>,
) -> anyhow::Result<bool> {
    let spaces = match options.selected_spaces(context).await {
        Ok(spaces) => spaces,
        Err(error) if FailureKind::of(&error) == FailureKind::Unreachable => {
            context.observer.failure(&error);
            return Ok(false);
        }
        Err(error) => return Err(error),
    };
    trees.retain(|space, _| spaces.contains(space));
    let mut all_succeeded = true;
    for space in spaces {
        let tree = options.tree(context, &space);
        let synced = match tree {
            Ok(mut tree) => tree.sync().await.map(|synced| (tree, synced)),
            Err(error) => Err(error),
        };
        match synced {
            Ok((tree, synced)) => {
                let is_new = trees.insert(space.clone(), tree).is_none();
                if synced.linked + synced.copied + synced.removed > 0 || is_new {
                    context.note(&format!("{space}: {}", synced.describe()));
                }
            }
            Err(error) => {
                context.observer.failure(&error.context(space));
                all_succeeded = false;
            }
        }
    }
    Ok(all_succeeded)
}

/// Applies one change.
async fn apply<'a>(
    context: &'a Context,
    options: &'a ExportOptions,
    trees: &mut BTreeMap<String, SpaceTree<'a>>,
    id: MaterialId,
    material: Option<Box<Material>>,
    on_change: OnResult<'_, ExportChange>,
) -> anyhow::Result<()> {
    // A file leaves its space when it is deleted, trashed or moved to a case.
    let material = material.filter(|material| material.trashed_until.is_none());
    let space = material.as_ref().and_then(|material| material.terms.space.clone());
    for (_, tree) in trees.iter_mut().filter(|(name, _)| Some(*name) != space.as_ref()) {
        if let Some(path) = tree.forget(&id)? {
            on_change(&ExportChange::Removed(path))?;
        }
    }
    let Some((material, space)) = material.zip(space) else { return Ok(()) };
    if let Some(tree) = trees.get_mut(&space) {
        return match tree.update(&material).await? {
            Some(path) => on_change(&ExportChange::Written(path)),
            None => Ok(()),
        };
    }
    if options.is_selected(&space) && material.blake3.is_some() {
        let mut tree = options.tree(context, &space)?;
        tree.sync().await?;
        on_change(&ExportChange::Written(options.dir_of(&space)))?;
        trees.insert(space, tree);
    }
    Ok(())
}
