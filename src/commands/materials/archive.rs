//! `archive` and `unarchive`.

use super::rename_and_move::change_each;
use crate::{
    commands::{Context, arguments::selection::ChosenFiles},
    progress::Progress,
    terminal::name_of,
};
use anyhow::bail;
use clap::Args;
use microtome_proto::{
    MaterialId,
    archive::{ArchiveState, ArchiveStatus},
    material::Material,
};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(300);

#[derive(Debug, Args)]
pub(crate) struct ArchiveArgs {
    #[command(flatten)]
    materials: ChosenFiles,
    /// Start the transfers without waiting for them to finish
    #[arg(long)]
    no_wait: bool,
}

pub(crate) async fn archive(context: &Context, ArchiveArgs { materials, no_wait }: ArchiveArgs) -> anyhow::Result<()> {
    let change = async |id: &MaterialId| {
        let started = context.client.archive_material(id).await?;
        if no_wait {
            return Ok(started);
        }
        let material = wait_for_transfer(context, started).await?;
        if material.archive.as_ref().is_none_or(|archive| archive.state != ArchiveState::Archived) {
            bail!("somebody has used it in the meantime: repeat the command to archive it");
        }
        Ok(material)
    };
    change_each(context, &materials.ids(context, "archive").await?, if no_wait { "queued" } else { "archived" }, change)
        .await
}

pub(crate) async fn unarchive(
    context: &Context,
    ArchiveArgs { materials, no_wait }: ArchiveArgs,
) -> anyhow::Result<()> {
    let change = async |id: &MaterialId| {
        let started = context.client.unarchive_material(id).await?;
        if no_wait { Ok(started) } else { wait_for_transfer(context, started).await }
    };
    change_each(
        context,
        &materials.ids(context, "restore from the archive").await?,
        if no_wait { "queued" } else { "restored" },
        change,
    )
    .await
}

/// Shows the progress until the material is neither being archived nor being restored.
pub(crate) async fn wait_for_transfer(context: &Context, mut material: Material) -> anyhow::Result<Material> {
    let progress = Progress::of_fraction(&material.name);
    while let Some(status @ ArchiveStatus { percent: Some(percent), .. }) = &material.archive {
        if status.failing {
            bail!(
                "the archive '{}' fails, and the cluster keeps trying: 'microtome status' shows the cause",
                status.name
            );
        }
        progress.set_fraction(f64::from(*percent) / 100.0, &name_of(&status.state));
        tokio::time::sleep(POLL_INTERVAL).await;
        material = context.client.material(&material.id).await?;
    }
    Ok(material)
}

/// Describes a material's copy in an archive.
pub(crate) fn describe(ArchiveStatus { name, state, percent, failing }: &ArchiveStatus) -> String {
    let percent = percent.map(|percent| format!(", {percent} %")).unwrap_or_default();
    let failing = if *failing { "; failing: see 'microtome status'" } else { "" };
    format!("{name} ({}{percent}){failing}", name_of(state))
}
