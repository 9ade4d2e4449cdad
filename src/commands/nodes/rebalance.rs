//! `rebalance`: evens out disk usage across nodes.

use super::operation_summary::{self, time};
use crate::{
    commands::Context,
    interrupt::Interrupt,
    progress::Progress,
    terminal::{note, size},
};
use clap::Args;
use microtome_client::Client;
use microtome_proto::{cluster::Rebalance as RebalanceProgress, node_operation::OperationOptions};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Moves replicas from the fullest nodes to the emptiest.
#[derive(Debug, Args)]
pub(crate) struct RebalanceArgs {
    /// Show what would be moved without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Stop rebalancing
    #[arg(long, conflicts_with_all = ["dry_run", "wait"])]
    cancel: bool,
    /// Wait until rebalancing has finished
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

/// Starts or cancels rebalancing, or prints a dry run.
pub(crate) async fn run(context: &Context, options: RebalanceArgs) -> anyhow::Result<()> {
    if options.cancel {
        context.client.stop_rebalance().await?;
        if context.terminal.json {
            // The response has no body, so print the value that `goes_on` would have.
            return context.terminal.document(&serde_json::json!({ "goes_on": false }));
        }
        note("rebalancing cancelled; replicas that were already moved stay on their new nodes");
        return Ok(());
    }
    let mut interrupt = Interrupt::listen()?;
    let reply = context.client.rebalance(OperationOptions { dry_run: options.dry_run, force: false }).await?;
    if options.wait && reply.goes_on {
        tokio::select! {
            ended = wait_until_finished(&context.client) => ended?,
            () = interrupt.pressed() => {
                note("rebalancing continues: monitor it with 'microtome cluster show', stop it with 'microtome nodes rebalance \
                     --cancel'");
                return Ok(());
            }
        }
    }
    // After waiting, show what is left to move. That is nothing unless the rebalance was cancelled.
    let reply = if options.wait {
        context.client.rebalance(OperationOptions { dry_run: true, force: false }).await?
    } else {
        reply
    };
    if context.terminal.json {
        return context.terminal.document(&reply);
    }
    context.terminal.lines(operation_summary::describe_rebalance(&reply).lines())
}

async fn wait_until_finished(client: &Client) -> anyhow::Result<()> {
    let mut progress: Option<Progress> = None;
    let mut total = 0;
    while let Some(status) = client.cluster().await?.rebalance {
        total = total.max(status.bytes_left);
        let bar = progress.get_or_insert_with(|| Progress::of_bytes("rebalance", total));
        bar.grow(total);
        bar.set(total - status.bytes_left);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Formats the bytes left to move, the rate and the ETA.
pub(crate) fn format_progress(status: &RebalanceProgress) -> String {
    let seconds = status.seconds_left.map(|seconds| format!(", {} left", time(seconds))).unwrap_or_default();
    format!(
        "{} moves in progress, {} to move at {}/s{seconds}; nodes are {:.1} % to {:.1} % full",
        status.copies,
        size(status.bytes_left),
        size(status.bytes_per_s as u64),
        status.emptiest * 100.0,
        status.fullest * 100.0
    )
}
