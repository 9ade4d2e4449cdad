//! Copies the holds of files that both sides have. It never releases one.

use super::{file_pair::FilePair, options::AT_TARGET, replication::Replication, status::Status};
use anyhow::Context as _;
use microtome_proto::Code;

pub(super) async fn copy_holds(
    replication: &Replication<'_>,
    pairs: &[FilePair],
    status: &mut Status,
) -> anyhow::Result<()> {
    for FilePair { original, copy, missing_hold, is_held_only_at_target, .. } in pairs {
        if *is_held_only_at_target && !replication.options.follow {
            replication.source.note(&format!("{copy} is held at the target, but its original {original} is not"));
        }
        let Some(patch) = missing_hold else { continue };
        match replication.target.client.patch_hold(copy, patch).await {
            Err(error) if error.code() == Some(Code::Forbidden) => {
                replication.source.note("holds are not copied: --to-token must be an administrator's for that");
                break;
            }
            held => drop(held.with_context(|| format!("cannot hold {copy} {AT_TARGET}"))?),
        }
        status.changes.held += 1;
        status.holds_missing -= 1;
    }
    Ok(())
}
