//! `rebalance`: evens out disk usage across nodes.

use super::{Context, foresight, foresight::time};
use crate::{
    progress::Progress,
    terminal::{note, size},
};
use clap::Args;
use microtome_client::Cluster;
use microtome_proto::{cluster::Rebalance as Moving, operation::How};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Moves replicas from the fullest nodes to the emptiest.
#[derive(Debug, Args)]
pub(crate) struct Rebalance {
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
pub(crate) async fn run(context: &Context, options: Rebalance) -> anyhow::Result<()> {
    if options.cancel {
        context.cluster.stop_rebalance().await?;
        if context.terminal.json {
            // The response has no body, so print the value that `goes_on` would have.
            return context.terminal.document(&serde_json::json!({ "goes_on": false }));
        }
        note("rebalancing cancelled; replicas that were already moved stay on their new nodes");
        return Ok(());
    }
    let mut interrupt = signal(SignalKind::interrupt())?;
    let told = context.cluster.rebalance(How { dry_run: options.dry_run, force: false }).await?;
    if options.wait && told.goes_on {
        tokio::select! {
            ended = until_ended(&context.cluster) => ended?,
            _ = interrupt.recv() => {
                note("rebalancing continues: monitor it with 'microtome cluster', stop it with 'microtome rebalance \
                     --cancel'");
                return Ok(());
            }
        }
    }
    // After waiting, show what is left to move. That is nothing unless the rebalance was cancelled.
    let told = if options.wait { context.cluster.rebalance(How { dry_run: true, force: false }).await? } else { told };
    if context.terminal.json {
        return context.terminal.document(&told);
    }
    context.terminal.line(&foresight::rebalanced(&told))
}

async fn until_ended(cluster: &Cluster) -> anyhow::Result<()> {
    let mut progress: Option<Progress> = None;
    let mut total = 0;
    while let Some(moving) = cluster.cluster().await?.rebalance {
        total = total.max(moving.bytes_left);
        let bar = progress.get_or_insert_with(|| Progress::of_bytes("rebalance", total));
        bar.grow(total);
        bar.set(total - moving.bytes_left);
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Formats the bytes left to move, the rate and the ETA.
pub(crate) fn left(moving: &Moving) -> String {
    let seconds = moving.seconds_left.map(|seconds| format!(", {} left", time(seconds))).unwrap_or_default();
    format!(
        "{} moves in progress, {} to move at {}/s{seconds}; nodes are {:.1} % to {:.1} % full",
        moving.copies,
        size(moving.bytes_left),
        size(moving.bytes_per_s as u64),
        moving.emptiest * 100.0,
        moving.fullest * 100.0
    )
}
