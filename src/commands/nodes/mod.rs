//! `nodes`: runs, lists and maintains storage nodes.

mod disks;
mod keys;
pub(super) mod listing;
mod maintenance;
pub(super) mod operation_summary;
pub(super) mod operations;
pub(super) mod rebalance;

use super::Context;
use clap::Subcommand;
use microtome_proto::node_operation::Operation;

#[derive(Debug, Subcommand)]
pub(crate) enum NodesCommand {
    /// List storage nodes and their disks
    Ls,
    /// Run a storage node
    #[cfg(servers)]
    Serve(Box<super::serve::NodeArgs>),
    /// Create, list and end the keys that admit nodes
    #[command(subcommand)]
    Keys(keys::KeysCommand),
    /// Stop placing new data on a node, keeping its existing data
    Cordon(operations::NodeOperationArgs),
    /// Return a node to service and cancel any drain
    Uncordon(operations::NodeOperationArgs),
    /// Announce that a node's machine will stop, if that is safe, so that its data is not re-replicated
    Maintenance(maintenance::MaintenanceArgs),
    /// Move all data off a node
    Drain(operations::NodeOperationArgs),
    /// Replace a disk of this machine's running node
    #[cfg(servers)]
    ReplaceDisk(super::cluster::setup::ReplaceDiskArgs),
    /// Permanently remove a node from the cluster
    Rm(operations::RemoveNodeArgs),
    /// Move replicas to even out disk usage across nodes
    Rebalance(rebalance::RebalanceArgs),
}

pub(super) async fn run(context: &Context, command: NodesCommand) -> anyhow::Result<()> {
    match command {
        NodesCommand::Ls => listing::nodes(context).await,
        #[cfg(servers)]
        NodesCommand::Serve(options) => Box::pin(super::serve::node(context.terminal, *options)).await,
        NodesCommand::Keys(command) => keys::run(context, command).await,
        NodesCommand::Cordon(options) => operations::act(context, Operation::Cordon, options).await,
        NodesCommand::Uncordon(options) => operations::act(context, Operation::Uncordon, options).await,
        NodesCommand::Maintenance(options) => maintenance::maintain(context, options).await,
        NodesCommand::Drain(options) => operations::act(context, Operation::Drain, options).await,
        #[cfg(servers)]
        NodesCommand::ReplaceDisk(options) => super::cluster::setup::replace_disk(context.terminal, options).await,
        NodesCommand::Rm(options) => operations::remove(context, options).await,
        NodesCommand::Rebalance(options) => rebalance::run(context, options).await,
    }
}
