//! `status`: says whether all is well, and if not, what to do.

use super::{Context, fetch_all_pages, node_operations::format_repair_progress};
use crate::{
    failure::{ExitStatus, ItemsFailed},
    terminal::{size, time},
};
use anyhow::Context as _;
use microtome_proto::{
    alert::{Alert, AlertState, Alerts},
    cluster::Cluster,
    node::{Lifecycle, Node},
};

/// Maximum number of problems shown, so that they fit on one screen.
const SHOWN_MAX: usize = 8;

/// Fails if there is a problem, so that scripts and monitoring systems can use the exit status.
pub(super) async fn run(context: &Context) -> anyhow::Result<()> {
    let alerts = context.client.alerts().await.context("cannot get the cluster's status")?;
    let cluster = context.client.cluster().await?;
    let problems: Vec<_> = alerts.items.iter().filter(|alert| alert.state != AlertState::Ending).collect();
    if context.terminal.json {
        context
            .terminal
            .document(&serde_json::json!({ "ok": problems.is_empty(), "alerts": alerts, "cluster": cluster }))?;
    } else {
        let nodes = fetch_all_pages(async |query| context.client.nodes(&query).await).await?;
        context.terminal.pairs(&summary(&cluster, &nodes, &alerts))?;
        context.terminal.lines(describe(&problems))?;
    }
    match problems.len() {
        0 => Ok(()),
        count => {
            Err(ItemsFailed { text: format!("problems that need attention: {count}"), status: ExitStatus::Failed }
                .into())
        }
    }
}

fn summary(cluster: &Cluster, nodes: &[Node], alerts: &Alerts) -> Vec<(&'static str, String)> {
    let members = nodes.iter().filter(|node| node.lifecycle == Lifecycle::Member);
    let reports = members.filter_map(|node| node.report.as_ref());
    let (free, total) =
        reports.fold((0, 0), |(free, total), report| (free + report.disk_free, total + report.disk_total));
    let live = cluster.coordinators.iter().filter(|coordinator| coordinator.live).count();
    let recipients = match alerts.recipients {
        0 => "none: set them under [alerts] in cluster.toml".to_owned(),
        count => count.to_string(),
    };
    let replicas = match cluster.healing.materials {
        0 => "complete".to_owned(),
        count => format!("missing for {count} materials; {}", format_repair_progress(&cluster.healing)),
    };
    vec![
        ("cluster", format!("{}, version {}", cluster.name, cluster.version)),
        ("coordinators", format!("{live} of {} up", cluster.coordinators.len())),
        ("nodes", format!("{} of {} up", cluster.nodes_up, cluster.nodes)),
        ("disks", format!("{} free of {}", size(free), size(total))),
        ("materials", format!("{}, {}", cluster.materials, size(cluster.bytes))),
        ("replicas", replicas),
        ("last backup", alerts.backup_at.map_or_else(|| "none".to_owned(), time)),
        ("alert recipients", recipients),
    ]
}

fn describe(problems: &[&Alert]) -> Vec<String> {
    if problems.is_empty() {
        return vec![String::new(), "All is well.".to_owned()];
    }
    let describe_one = |alert: &&Alert| {
        [String::new(), format!("{} (since {}).", alert.summary, time(alert.since)), format!("  {}", alert.remedy)]
    };
    let mut lines: Vec<_> = problems.iter().take(SHOWN_MAX).flat_map(describe_one).collect();
    if problems.len() > SHOWN_MAX {
        lines.extend([String::new(), format!("--json lists {} more.", problems.len() - SHOWN_MAX)]);
    }
    lines
}
