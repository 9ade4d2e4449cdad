//! `coordinators`: runs a coordinator, and changes the raft membership of a running cluster.

use super::{Context, cluster::overview};
use crate::terminal::note;
use clap::{Args, Subcommand};
use microtome_client::{check_address, transfer::failure::NotFound};
use microtome_proto::{
    CoordinatorId,
    cluster::{AddCoordinator, Coordinator},
    node_operation::OperationOptions,
};

#[derive(Debug, Subcommand)]
pub(crate) enum CoordinatorsCommand {
    /// List the coordinators
    Ls,
    /// Run a coordinator
    #[cfg(servers)]
    Serve(Box<super::serve::CoordinatorArgs>),
    /// Add a coordinator that was started with an empty data folder; it becomes a voter once it has caught up
    Add(AddCoordinatorArgs),
    /// Permanently remove a coordinator; stop its process afterwards
    Rm(RemoveCoordinatorArgs),
}

/// See [`CoordinatorsCommand::Add`].
#[derive(Debug, Args)]
pub(crate) struct AddCoordinatorArgs {
    /// Numeric ID of the new coordinator; must never have been used before
    id: CoordinatorId,
    /// URL of the new coordinator
    #[arg(value_parser = check_address)]
    url: String,
    /// Only check whether the coordinator can be added
    #[arg(long)]
    dry_run: bool,
}

/// See [`CoordinatorsCommand::Rm`].
#[derive(Debug, Args)]
pub(crate) struct RemoveCoordinatorArgs {
    /// Numeric ID of the coordinator
    id: CoordinatorId,
    /// Only check whether the cluster can continue without the coordinator
    #[arg(long)]
    dry_run: bool,
}

pub(crate) async fn run(context: &Context, command: CoordinatorsCommand) -> anyhow::Result<()> {
    let options = |dry_run| OperationOptions { dry_run, force: false };
    let (members, done, dry_run) = match command {
        CoordinatorsCommand::Ls => return overview::coordinators(context, &context.client.cluster().await?),
        #[cfg(servers)]
        CoordinatorsCommand::Serve(options) => {
            return Box::pin(super::serve::coordinator(context.terminal, *options)).await;
        }
        CoordinatorsCommand::Add(AddCoordinatorArgs { id, url, dry_run }) => {
            let members = context.client.add_coordinator(&AddCoordinator { id, url }, options(dry_run)).await?;
            (members, format!("added coordinator {id}: add it to 'coordinators' on every server"), dry_run)
        }
        CoordinatorsCommand::Rm(RemoveCoordinatorArgs { id, dry_run }) => {
            let current = context.client.cluster().await?.coordinators;
            if !current.iter().any(|coordinator| coordinator.id == id) {
                return Err(NotFound(format!(
                    "there is no coordinator {id}: list them with 'microtome coordinators ls'"
                ))
                .into());
            }
            let members = context.client.remove_coordinator(id, options(dry_run)).await?;
            let done =
                format!("removed coordinator {id}: stop its process and remove it from 'coordinators' on every server");
            (members, done, dry_run)
        }
    };
    if context.terminal.json {
        return context.terminal.document(&members);
    }
    note(if dry_run { "dry run succeeded; nothing was changed" } else { &done });
    let list = |one: &Coordinator| format!("{} {}", one.id, one.url);
    context.terminal.lines(members.iter().map(list))
}
