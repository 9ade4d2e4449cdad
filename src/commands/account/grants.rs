//! `grants`.

use crate::{
    commands::Context,
    terminal::{name_of, note, time},
};
use clap::Args;
use comfy_table::Cell;
use microtome_proto::grant::{Grant, GrantKind};

#[derive(Debug, Args)]
pub(crate) struct GrantsArgs {
    /// End the session, token, link or key pair with this ID, instead of listing them
    #[arg(long, value_name = "ID")]
    end: Option<String>,
}

pub(crate) async fn run(context: &Context, options: GrantsArgs) -> anyhow::Result<()> {
    let Some(id) = options.end else { return list(context).await };
    context.client.end_grant(&id).await?;
    if context.terminal.json {
        context.terminal.document(&serde_json::json!({ "ended": id }))
    } else {
        context.terminal.line(&format!("ended {id}"))
    }
}

fn kind_of(grant: &Grant) -> String {
    if grant.kind == GrantKind::Consultation {
        return "consultation".to_owned();
    }
    name_of(&grant.kind).replace('_', " ")
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let grants = context.client.grants().await?.items;
    if context.terminal.json {
        return context.terminal.document(&grants);
    }
    let row = |grant: &Grant| {
        vec![
            Cell::new(&grant.id),
            Cell::new(kind_of(grant)),
            Cell::new(&grant.parent),
            Cell::new(&grant.scope),
            Cell::new(grant.label.as_deref().unwrap_or_default()),
            Cell::new(time(grant.expires_at)),
        ]
    };
    context.terminal.table(&["ID", "KIND", "OF", "ALLOWS", "LABEL", "ENDS"], grants.iter().map(row).collect(), &[])?;
    for (id, reason) in grants.iter().filter_map(|grant| Some((&grant.id, grant.suspended.as_ref()?))) {
        note(&format!("{id} does not work now: {reason}"));
    }
    Ok(())
}
