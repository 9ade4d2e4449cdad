//! `sites`.

use crate::{
    commands::{Context, arguments::names::Names},
    terminal::{name_of, time},
};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::{site::Site, wording::period};

#[derive(Debug, Args)]
pub(crate) struct SitesArgs {
    /// Stop watching a replication that was given up; no file is changed
    #[arg(long, value_name = "ID")]
    forget: Option<String>,
}

pub(crate) async fn run(context: &Context, options: SitesArgs) -> anyhow::Result<()> {
    let Some(id) = options.forget else { return list(context).await };
    context.client.forget_site(&id).await?;
    if context.terminal.json {
        context.terminal.document(&serde_json::json!({ "forgotten": id }))
    } else {
        context.terminal.line(&format!("forgot {id}"))
    }
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let sites = context.client.sites().await?.items;
    if context.terminal.json {
        return context.terminal.document(&sites);
    }
    let names = Names::of_teams(&context.client).await;
    let row = |site: &Site| {
        vec![
            Cell::new(&site.id),
            Cell::new(names.in_scope(&site.settings.link.scope, &site.settings.link)),
            Cell::new(site.result.map(|result| name_of(&result).replace('_', " ")).unwrap_or_default()),
            Cell::new(site.complete_at.map(time).unwrap_or_default()),
            Cell::new(period(site.settings.keep_s)),
        ]
    };
    context.terminal.table(
        &["ID", "COPIES", "LAST ROUND", "UP TO DATE AT", "KEEPS"],
        sites.iter().map(row).collect(),
        &[],
    )
}
