//! `nodes keys`.

use crate::{
    commands::Context,
    terminal::{note, time},
    user_input::values::parse_duration,
};
use clap::Subcommand;
use comfy_table::Cell;
use microtome_proto::admission::{AdmissionKey, Admits, CreateAdmissionKey};
use std::time::Duration;

#[derive(Debug, Subcommand)]
pub(crate) enum KeysCommand {
    /// List the keys and join tokens that still admit servers
    Ls,
    /// Print a key that admits a node, and allows nothing else
    Add {
        /// Admit any number of nodes, as for an autoscaler
        #[arg(long)]
        reusable: bool,
        /// What the key is for
        #[arg(long, value_name = "TEXT")]
        label: Option<String>,
        /// How long it admits nodes, such as 30min or 90d
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
        expires_in: Duration,
    },
    /// End a key or join token; the nodes that it has admitted stay
    Rm {
        /// The key's ID
        id: String,
    },
}

pub(super) async fn run(context: &Context, command: KeysCommand) -> anyhow::Result<()> {
    match command {
        KeysCommand::Ls => list(context).await,
        KeysCommand::Add { reusable, label, expires_in } => {
            let mut request = CreateAdmissionKey::default();
            request.admits = if reusable { Admits::Nodes } else { Admits::OneNode };
            request.label = label;
            request.expires_in_s = Some(expires_in.as_secs());
            add(context, &request).await
        }
        KeysCommand::Rm { id } => {
            context.client.end_admission_key(&id).await?;
            context.terminal.done(&format!("ended {id}"))
        }
    }
}

async fn add(context: &Context, request: &CreateAdmissionKey) -> anyhow::Result<()> {
    let created = context.client.create_admission_key(request).await?;
    if context.terminal.json {
        return context.terminal.document(&created);
    }
    note(&format!("{} admits {} until {}", created.id, created.admits.as_str(), time(created.expires_at)));
    context.terminal.lines(created.key.map(|key| key.0))
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let keys = context.client.admission_keys().await?.items;
    if context.terminal.json {
        return context.terminal.document(&keys);
    }
    let row = |key: &AdmissionKey| {
        vec![
            Cell::new(&key.id),
            Cell::new(key.admits.as_str()),
            Cell::new(key.label.as_deref().unwrap_or_default()),
            Cell::new(key.last_admitted.as_ref().map_or("", |node| node.as_str())),
            Cell::new(time(key.expires_at)),
        ]
    };
    context.terminal.table(&["ID", "ADMITS", "LABEL", "LAST NODE", "ENDS"], keys.iter().map(row).collect(), &[])
}
