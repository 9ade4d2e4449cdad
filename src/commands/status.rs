//! `status`: says whether all is well, and if not, what to do.

use super::{Context, node_operation_summary::pluralise, node_operations::format_repair_progress};
use crate::{
    failure::{ExitStatus, ItemsFailed},
    terminal::{size, time},
};
use anyhow::Context as _;
use microtome_proto::{
    alert::{Alert, AlertState, Alerts},
    cluster::Cluster,
    placement::{PlacementStatus, WaitEnd},
};

/// Maximum number of problems shown, so that they fit on one screen.
const SHOWN_MAX: usize = 8;

/// Fails if there is a problem, so that scripts and monitoring systems can use the exit status.
pub(super) async fn run(context: &Context) -> anyhow::Result<()> {
    let alerts = context.client.alerts().await.context("cannot get the cluster's status")?;
    let cluster = context.client.cluster().await?;
    let placement = context.client.placement().await?;
    let problems: Vec<_> = alerts.items.iter().filter(|alert| alert.state != AlertState::Ending).collect();
    if context.terminal.json {
        context
            .terminal
            .document(&serde_json::json!({ "ok": problems.is_empty(), "alerts": alerts, "cluster": cluster, "placement": placement }))?;
    } else {
        context.terminal.pairs(&summary(&cluster, placement.as_ref(), &alerts))?;
        context.terminal.lines(placement.iter().flat_map(|placement| remarks(placement, &problems)))?;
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

fn summary(cluster: &Cluster, placement: Option<&PlacementStatus>, alerts: &Alerts) -> Vec<(&'static str, String)> {
    let of_placement = |describe: fn(&PlacementStatus) -> String| {
        placement.map_or_else(|| "not known until the coordinators are upgraded".to_owned(), describe)
    };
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
        ("disks", of_placement(|it| format!("{} free of {}", size(it.room), size(it.disk_total)))),
        ("materials", format!("{}, {}", cluster.materials, size(cluster.bytes))),
        ("replicas", replicas),
        ("survives", of_placement(|it| it.summary.clone())),
        ("misplaced", of_placement(|it| pluralise(it.misplaced, "material", "materials"))),
        ("last backup", alerts.backup_at.map_or_else(|| "none".to_owned(), time)),
        ("alert recipients", recipients),
    ]
}

/// Returns the hints, and the lasting waits that no alert names.
fn remarks<'a>(placement: &'a PlacementStatus, problems: &[&Alert]) -> Vec<&'a str> {
    let is_new = |text: &&String| problems.iter().all(|alert| alert.remedy != **text);
    let waits = placement.waits.iter().filter(|wait| wait.ends != WaitEnd::Soon).map(|wait| &wait.text).filter(is_new);
    placement.hints.iter().chain(waits.take(SHOWN_MAX)).flat_map(|text| ["", text]).collect()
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
