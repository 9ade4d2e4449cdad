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
use microtome_proto::{
    cluster::Rebalance as RebalanceProgress,
    node_operation::{Amount, OperationOptions, RebalanceResult},
};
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
    if !options.wait || !reply.goes_on || reply.to_move.copies == 0 {
        return print(context, &reply, &operation_summary::describe_rebalance(&reply));
    }
    // Nothing is left unless the rebalance was cancelled.
    let left = context.client.rebalance(OperationOptions { dry_run: true, force: false }).await?;
    print(context, &left, &describe_finished(&reply, &left))
}

fn print(context: &Context, result: &RebalanceResult, text: &str) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(result);
    }
    context.terminal.lines(text.lines())
}

/// The amount comes from the plans before and after, which uploads in between may have changed.
fn describe_finished(planned: &RebalanceResult, left: &RebalanceResult) -> String {
    let moved = Amount {
        copies: planned.to_move.copies.saturating_sub(left.to_move.copies),
        bytes: planned.to_move.bytes.saturating_sub(left.to_move.bytes),
    };
    let mut lines = vec![format!("moved about {}", operation_summary::amount(moved))];
    for node in &left.nodes {
        if let Some(before) = planned.nodes.iter().find(|before| before.node == node.node) {
            let [was, is] = [before.used, node.used].map(|used| used * 100.0);
            lines.push(format!("  {} ({}): was {was:.1} % full, now {is:.1} %", node.name, node.node));
        }
    }
    if left.to_move.copies > 0 {
        lines.push(format!("left to move: {}", operation_summary::amount(left.to_move)));
    } else if !left.evens_out {
        lines.push("disk usage stays uneven: the other replicas are too large or have no eligible target".to_owned());
    }
    lines.join("\n")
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

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::node_operation::NodeLevel;

    /// After moving a third of the data, it printed only "nothing to move".
    #[test]
    fn a_finished_rebalance_says_what_it_has_moved() {
        let plan = |copies, used| RebalanceResult {
            to_move: Amount { copies, bytes: copies * 1_024 },
            evens_out: true,
            nodes: vec![NodeLevel { node: "n-1".parse().unwrap(), name: "attic".to_owned(), used, used_then: 0.4 }],
            ..RebalanceResult::default()
        };
        let finished = describe_finished(&plan(12, 0.6), &plan(0, 0.4));
        assert!(finished.starts_with("moved about 12 replicas"), "{finished}");
        assert!(finished.ends_with("attic (n-1): was 60.0 % full, now 40.0 %"), "{finished}");
        let cancelled = describe_finished(&plan(12, 0.6), &plan(9, 0.55));
        assert!(
            cancelled.contains("about 3 replicas") && cancelled.contains("left to move: 9 replicas"),
            "{cancelled}"
        );
    }
}
