//! `recover --archive`: re-registers the files in an archive that are missing from the cluster state.

use crate::{commands::Context, progress::Progress, terminal::note};
use microtome_client::transfer::failure::{FailureKind, ItemsFailed};
use microtome_proto::{archive::RecoverFromArchive, limits::ARCHIVE_RECOVERY_BATCH_MAX};

pub(crate) async fn run(context: &Context, archive: &str, dry_run: bool) -> anyhow::Result<()> {
    let (mut unknown, mut after) = (Vec::new(), None);
    loop {
        let page = context.client.unknown_in_archive(archive, after.as_ref()).await?;
        unknown.extend(page.materials);
        after = page.next;
        if after.is_none() {
            break;
        }
        note(&format!("{} unknown files so far", unknown.len()));
    }
    if dry_run {
        note(&format!(
            "files in '{archive}' that are unknown or have a newer description: {}; nothing was changed",
            unknown.len()
        ));
        return if context.terminal.json {
            context.terminal.document(&unknown)
        } else {
            unknown.iter().try_for_each(|id| context.terminal.line(id.as_str()))
        };
    }
    let (progress, mut results) = (Progress::of_fraction(archive), Vec::new());
    for materials in unknown.chunks(ARCHIVE_RECOVERY_BATCH_MAX) {
        let request = RecoverFromArchive { materials: materials.to_vec() };
        results.extend(context.client.recover_from_archive(archive, &request).await?);
        progress.set_fraction(results.len() as f64 / unknown.len() as f64, "recovering");
    }
    drop(progress);
    if context.terminal.json {
        context.terminal.document(&results)?;
    } else {
        for result in results.iter().filter(|result| !result.notes.is_empty()) {
            context.terminal.line(&format!("{}: {}", result.material, result.notes.join("; ")))?;
        }
    }
    let recovered = results.iter().filter(|result| result.recovered).count();
    let text = format!("recovered {recovered} of {} files", results.len());
    if recovered < results.len() {
        return Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into());
    }
    note(&text);
    Ok(())
}
