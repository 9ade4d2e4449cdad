//! `maintenance`: planned downtime of a server.

use super::{operation_summary::amount, operations::resolve_node};
use crate::{
    commands::Context,
    terminal::{self, note, pluralise},
    user_input::values::parse_duration,
};
use anyhow::bail;
use clap::Args;
use microtome_client::{Client, fetch_all_pages};
use microtome_proto::{
    Code, NodeId,
    node_operation::{MaintenanceResult, OperationOptions},
};
use std::time::Duration;

/// Each question makes the leader call all servers.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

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
    /// Wait until the node's machine may stop
    #[arg(long, conflicts_with_all = ["end", "force"])]
    wait: bool,
    /// Start it even if stopping the machine stops the cluster or makes files unreadable
    #[arg(long, conflicts_with = "end")]
    force: bool,
    /// Show the effect without changing anything
    #[arg(long)]
    dry_run: bool,
}

/// Starts or ends a node's maintenance window. Fails if the node's machine must not stop, also in a dry run.
pub(crate) async fn maintain(context: &Context, options: MaintenanceArgs) -> anyhow::Result<()> {
    let client = &context.client;
    let nodes = fetch_all_pages(async |query| client.nodes(&query).await).await?;
    let node = resolve_node(&nodes, &options.node)?;
    let how = OperationOptions { dry_run: options.dry_run, force: options.force };
    let maintained = match options.lasts {
        Some(lasts) if options.wait => begin_when_safe(client, &node, lasts.as_secs(), how).await?,
        Some(lasts) => client.begin_maintenance(&node, lasts.as_secs(), how).await?,
        None => client.end_maintenance(&node, how).await?,
    };
    if context.terminal.json {
        context.terminal.document(&maintained)?;
    }
    if let Some(danger) = &maintained.danger
        && !options.force
    {
        bail!("the maintenance would be refused: {danger}");
    }
    if context.terminal.json {
        return Ok(());
    }
    context.terminal.lines(describe(&maintained).lines())
}

/// Says each reason for the wait once. Fails at once if no safe moment will come.
async fn begin_when_safe(
    client: &Client,
    node: &NodeId,
    seconds: u64,
    how: OperationOptions,
) -> anyhow::Result<MaintenanceResult> {
    let mut last_reason = String::new();
    loop {
        let preview = client.begin_maintenance(node, seconds, OperationOptions { dry_run: true, ..how }).await?;
        match preview.danger {
            Some(danger) if preview.is_danger_lasting => {
                bail!("{danger}. To accept that, use --force instead of --wait")
            }
            Some(danger) if danger != last_reason => {
                note(&format!("waiting: {danger}"));
                last_reason = danger;
            }
            Some(_) => {}
            None if how.dry_run => return Ok(preview),
            None => match client.begin_maintenance(node, seconds, how).await {
                // Another server has been quicker.
                Err(error) if error.code() == Some(Code::Conflict) => {}
                begun => return Ok(begun?),
            },
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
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
    if let Some(danger) = &maintained.danger {
        lines.push(format!("not safe: {danger}"));
    }
    if maintained.only_here.copies > 0 {
        lines.push(format!(
            "on no other running machine: {}. Those that only this node has are cloned now, if another can take them",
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
    fn a_forced_maintenance_says_what_it_risks() {
        let maintained = MaintenanceResult {
            node: "n-2".parse().unwrap(),
            name: "cellar".to_owned(),
            dry_run: false,
            until: Some(Timestamp::from_millis(1_700_000_000_000)),
            only_here: Amount { copies: 3, bytes: 5 },
            uploads: 1,
            danger: Some("it would stop the cluster".to_owned()),
            is_danger_lasting: false,
        };
        let text = describe(&maintained);
        for part in ["not safe: it would stop", "3 replicas", "1 upload", "--end"] {
            assert!(text.contains(part), "{text}");
        }
        let ended = describe(&MaintenanceResult { until: None, dry_run: true, ..maintained });
        assert!(ended.starts_with("dry run: cellar (n-2) would be out of maintenance"), "{ended}");
    }
}
