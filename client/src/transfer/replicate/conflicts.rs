//! Lists the files that both sites have moved, or stored under one key.

use super::{
    outbox::{Outbox, list_conflict},
    plan::Plan,
    replication::Replication,
    sides::Sides,
};
use crate::ClientError;
use microtome_proto::copies::ListedFile;
use std::collections::BTreeSet;

pub(super) fn list_opposite_moves(replication: &Replication<'_>, sides: &Sides, plan: &Plan, outbox: &mut Outbox) {
    for ListedFile { file, .. } in plan.moved_at_both.iter().filter_map(|copy| sides.target.files.get(copy)) {
        let case =
            file.terms.case.as_ref().and_then(|id| sides.target.cases.get(id)).map_or("", |listed| &listed.case.name);
        let fate = if plan.moves.iter().any(|wanted| wanted.copy == file.id) {
            "has followed the other site"
        } else {
            "stays there"
        };
        list_conflict(
            replication,
            format!("{} [{}]: both sites moved it. Here it was put into {case}, and {fate}", file.name, file.id),
            outbox,
        );
    }
}

/// Lists the files that are about to be overwritten although the second site has never had them.
pub(super) async fn list_replaced_files(
    replication: &Replication<'_>,
    sides: &Sides,
    plan: &Plan,
    outbox: &mut Outbox,
) -> Result<(), ClientError> {
    if !replication.options.overwrite || !sides.source.has_copies {
        return Ok(());
    }
    let keys: BTreeSet<_> = plan
        .missing
        .iter()
        .filter(|missing| missing.replaces_foreign_file)
        .map(|missing| &missing.file.terms.key)
        .collect();
    for ListedFile { file, .. } in sides.target.changed.iter().filter_map(|id| sides.target.files.get(id)) {
        if keys.contains(&file.terms.key)
            && let Some(identity) = &file.identity
            && replication.source.client.copies(identity, None, None).await?.is_empty()
        {
            let key = file.terms.key.as_deref().unwrap_or_default();
            list_conflict(
                replication,
                format!(
                    "{key}: both sites stored a file under that key. This site's one, {}, goes to the trash",
                    file.id
                ),
                outbox,
            );
        }
    }
    Ok(())
}
