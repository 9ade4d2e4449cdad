//! `coordinators`: changes the raft membership of a running cluster.

use super::Context;
use crate::{failure::NotFound, terminal::note};
use clap::{Args, Subcommand};
use microtome_client::check_address;
use microtome_proto::{
    CoordinatorId,
    cluster::{AddCoordinator, Coordinator},
    operation::How,
};

/// Adds or removes coordinators in a running cluster. List them with 'microtome cluster'.
#[derive(Debug, Subcommand)]
pub(crate) enum Coordinators {
    /// Add a coordinator that was started with an empty data folder; it becomes a voter once it has caught up
    Add(Add),
    /// Permanently remove a coordinator; stop its process afterwards
    Remove(Remove),
}

/// See [`CoordinatorsCommand::Add`].
#[derive(Debug, Args)]
pub(crate) struct Add {
    /// Numeric ID of the new coordinator; must never have been used before
    id: CoordinatorId,
    /// URL of the new coordinator
    #[arg(value_parser = check_address)]
    url: String,
    /// Only check whether the coordinator can be added
    #[arg(long)]
    dry_run: bool,
}

/// See [`CoordinatorsCommand::Remove`].
#[derive(Debug, Args)]
pub(crate) struct Remove {
    /// Numeric ID of the coordinator
    id: CoordinatorId,
    /// Only check whether the cluster can continue without the coordinator
    #[arg(long)]
    dry_run: bool,
}

/// Changes the membership and prints the resulting members.
pub(crate) async fn run(context: &Context, command: Coordinators) -> anyhow::Result<()> {
    let how = |dry_run| How { dry_run, force: false };
    let (all, done, dry_run) = match command {
        Coordinators::Add(Add { id, url, dry_run }) => {
            let all = context.cluster.add_coordinator(&AddCoordinator { id, url }, how(dry_run)).await?;
            (all, format!("added coordinator {id}: add it to 'coordinators' on every server"), dry_run)
        }
        Coordinators::Remove(Remove { id, dry_run }) => {
            let present = context.cluster.cluster().await?.coordinators;
            if !present.iter().any(|coordinator| coordinator.id == id) {
                return Err(NotFound(format!("there is no coordinator {id}: list them with 'microtome cluster'")).into());
            }
            let all = context.cluster.remove_coordinator(id, how(dry_run)).await?;
            let done = format!(
                "removed coordinator {id}: stop its process and remove it from 'coordinators' on every server"
            );
            (all, done, dry_run)
        }
    };
    if context.terminal.json {
        return context.terminal.document(&all);
    }
    note(if dry_run { "dry run succeeded; nothing was changed" } else { &done });
    let list = |one: &Coordinator| format!("{} {}", one.id, one.url);
    context.terminal.line(&all.iter().map(list).collect::<Vec<_>>().join("\n"))
}
