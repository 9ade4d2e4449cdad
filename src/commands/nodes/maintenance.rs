//! `maintenance`: planned downtime of a storage node.

use super::{operation_summary::amount, operations::resolve_node};
use crate::{
    commands::Context,
    terminal::{self, pluralise},
    user_input::values::parse_duration,
};
use clap::Args;
use microtome_client::fetch_all_pages;
use microtome_proto::node_operation::{MaintenanceResult, OperationOptions};
use std::time::Duration;

/// Starts or ends a node's maintenance window.
#[derive(Debug, Args)]
pub(crate) struct MaintenanceArgs {
    /// Node ID, or node name if it is unique
    node: String,
    /// Maximum duration, such as 30min, 2h or 1d
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration, required_unless_present = "end")]
    lasts: Option<Duration>,
    /// End the maintenance now
    #[arg(long, conflicts_with = "lasts")]
    end: bool,
    /// Show the effect without changing anything
    #[arg(long)]
    dry_run: bool,
}

/// Starts or ends a node's maintenance window.
pub(crate) async fn maintain(context: &Context, options: MaintenanceArgs) -> anyhow::Result<()> {
    let nodes = fetch_all_pages(async |query| context.client.nodes(&query).await).await?;
    let node = resolve_node(&nodes, &options.node)?;
    let operation_options = OperationOptions { dry_run: options.dry_run, ..OperationOptions::default() };
    let maintained = match options.lasts {
        Some(lasts) => context.client.begin_maintenance(&node, lasts.as_secs(), operation_options).await?,
        None => context.client.end_maintenance(&node, operation_options).await?,
    };
    if context.terminal.json {
        return context.terminal.document(&maintained);
    }
    context.terminal.lines(describe(&maintained).lines())
}

fn describe(maintained: &MaintenanceResult) -> String {
    let node = format!("{} ({})", maintained.name, maintained.node);
    let (prefix, is) = if maintained.dry_run { ("dry run: ", "would be") } else { ("", "is") };
    let Some(until) = maintained.until else {
        return format!(
            "{prefix}{node} {is} out of maintenance: it accepts new files, and downtime triggers repair again"
        );
    };
    let mut lines = vec![format!(
        "{prefix}{node} {is} in maintenance until {}: it receives no new data, and downtime does not trigger repair",
        terminal::time(until)
    )];
    if maintained.only_here.copies > 0 {
        lines.push(format!(
            "on no other reachable node: {}. These are cloned first: keep the node running until this command with \
             --dry-run lists none",
            amount(maintained.only_here)
        ));
    }
    if maintained.uploads > 0 {
        lines.push(format!("still in progress: {}", pluralise(maintained.uploads, "upload", "uploads")));
    }
    if !maintained.dry_run {
        lines.push(format!("'microtome nodes maintenance {} --end' ends it earlier", maintained.node));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::{Timestamp, node_operation::Amount};

    #[test]
    fn sole_replicas_are_reported_before_shutdown() {
        let maintained = MaintenanceResult {
            node: "n-2".parse().unwrap(),
            name: "cellar".to_owned(),
            dry_run: false,
            until: Some(Timestamp::from_millis(1_700_000_000_000)),
            only_here: Amount { copies: 3, bytes: 5 },
            uploads: 1,
        };
        let text = describe(&maintained);
        assert!(text.contains("3 replicas") && text.contains("1 upload") && text.contains("--end"), "{text}");
        let ended = describe(&MaintenanceResult { until: None, dry_run: true, ..maintained });
        assert!(ended.starts_with("dry run: cellar (n-2) would be out of maintenance"), "{ended}");
    }
}
