//! `share`, `shares` and `unshare`.

use super::Context;
use crate::{
    config::parse_duration,
    terminal::{note, time},
};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{
    Code, ShareId,
    share::{CreateShare, Share, ShareTarget},
};
use std::time::Duration;

#[derive(Debug, Args)]
pub(crate) struct ShareArgs {
    /// Name of a space, or ID of a case or material
    #[arg(value_name = "SPACE|CASE|MATERIAL")]
    target: String,
    /// How long the link works, such as 12h or 30d
    #[arg(long = "for", value_name = "DURATION", default_value = "7d", value_parser = parse_duration)]
    lifetime: Duration,
    /// Purpose or recipient of the link; shown by 'microtome shares'
    #[arg(long)]
    label: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct UnshareArgs {
    /// Share ID (see 'microtome shares')
    id: ShareId,
}

pub(super) async fn create(context: &Context, ShareArgs { target, lifetime, label }: ShareArgs) -> anyhow::Result<()> {
    let by_id = target.parse().map(ShareTarget::Material).or_else(|_| target.parse().map(ShareTarget::Case)).ok();
    let create = async |target| {
        let request = CreateShare { target, expires_in_s: lifetime.as_secs(), label: label.clone() };
        context.client.create_share(&request).await
    };
    let space = ShareTarget::Space(target.clone());
    let created = match by_id {
        None => create(space).await?,
        // The name of a space can look like an id: case-studies.
        Some(by_id) => match create(by_id).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Forbidden)) => {
                create(space).await.map_err(|_| error)?
            }
            created => created?,
        },
    };
    let url = context.page_url(&created.path.0);
    if context.terminal.json {
        let mut document = serde_json::to_value(&created)?;
        document["url"] = url.into();
        return context.terminal.document(&document);
    }
    let Share { id, target, expires_at, .. } = &created.share;
    context.terminal.line(&url)?;
    note(&format!(
        "anyone with this link can read the original files of {target} until {}; it is shown only once, and \
         'microtome unshare {id}' revokes it",
        time(*expires_at)
    ));
    Ok(())
}

pub(super) async fn list(context: &Context) -> anyhow::Result<()> {
    let shares = context.client.shares().await?.items;
    if context.terminal.json {
        return context.terminal.document(&shares);
    }
    if shares.is_empty() {
        note("no shares: create one with 'microtome share SPACE --for 30d'");
        return Ok(());
    }
    let row = |share: &Share| {
        vec![
            Cell::new(&share.id),
            Cell::new(&share.target),
            Cell::new(share.label.as_deref().unwrap_or_default()),
            Cell::new(&share.created_by),
            Cell::new(time(share.expires_at)),
            Cell::new(share.used_at.map_or("never".to_owned(), time)),
        ]
    };
    let header = ["ID", "SHARES", "LABEL", "BY", "EXPIRES", "LAST USED"];
    context.terminal.table(&header, shares.iter().map(row).collect(), &[])
}

pub(super) async fn revoke(context: &Context, UnshareArgs { id }: UnshareArgs) -> anyhow::Result<()> {
    context.client.revoke_share(&id).await?;
    if context.terminal.json {
        return context.terminal.document(&serde_json::json!({ "revoked": id }));
    }
    note(&format!("revoked {id}"));
    Ok(())
}
