//! `status`: says whether all is well, and if not, what to do.

mod own_reach;

use super::{Context, nodes::operations::format_repair_progress};
use crate::terminal::{pluralise, size, state, time};
use anyhow::Context as _;
use clap::Args;
use comfy_table::Cell;
use microtome_client::transfer::failure::{FailureKind, ItemsFailed};
use microtome_proto::{
    Timestamp,
    alert::{Alert, AlertState, Alerts},
    cluster::{Cluster, Healing},
    evidence::{Evidence, EvidenceState, is_all_well},
    placement::{PlacementStatus, WaitEnd},
    wording::period,
};
use own_reach::nodes_out_of_reach;

/// Maximum number of problems shown, so that they fit on one screen.
const SHOWN_MAX: usize = 8;

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// List what was checked and how long ago, and the data folders that are not encrypted
    #[arg(long, short)]
    verbose: bool,
}

/// Fails if there is a problem, so that scripts and monitoring systems can use the exit status.
pub(super) async fn run(context: &Context, options: &StatusArgs) -> anyhow::Result<()> {
    let mut alerts = context.client.alerts().await.context("cannot get the cluster's status")?;
    let evidence = std::mem::take(&mut alerts.evidence);
    let cluster = context.client.cluster().await?;
    let placement = context.client.placement().await?;
    let out_of_reach = nodes_out_of_reach(&context.client).await?;
    let problems: Vec<_> = alerts.items.iter().filter(|alert| alert.state != AlertState::Ending).collect();
    if context.terminal.json {
        // The evidence stands beside the alerts.
        let mut shown = serde_json::json!(alerts);
        if let Some(fields) = shown.as_object_mut() {
            fields.remove("evidence");
        }
        context.terminal.document(&serde_json::json!({
            "ok": problems.is_empty(), "all_is_well": problems.is_empty() && is_all_well(&evidence),
            "alerts": shown, "evidence": evidence, "cluster": cluster, "placement": placement,
            "out_of_reach": out_of_reach,
        }))?;
    } else {
        context.terminal.pairs(&summary(&cluster, &placement, &alerts))?;
        context.terminal.lines(remarks(&placement, &problems))?;
        context.terminal.lines(hints(&evidence))?;
        context.terminal.lines(own_reach::describe(&out_of_reach))?;
        if options.verbose {
            context.terminal.line("")?;
            context.terminal.table(&["TOPIC", "STATE", "AGE", "EVIDENCE"], evidence.iter().map(row).collect(), &[2])?;
        }
        if problems.is_empty() {
            context.terminal.lines(verdict(&evidence))?;
        } else {
            context.terminal.lines(doubts_about_sources(&evidence, &problems))?;
            context.terminal.lines(describe(&problems))?;
        }
    }
    match problems.len() {
        0 => Ok(()),
        count => {
            Err(ItemsFailed { text: format!("problems that need attention: {count}"), kind: FailureKind::Failed }
                .into())
        }
    }
}

fn summary(cluster: &Cluster, placement: &PlacementStatus, alerts: &Alerts) -> Vec<(&'static str, String)> {
    let live = cluster.coordinators.iter().filter(|coordinator| coordinator.live).count();
    let recipients = match alerts.recipients {
        0 => "none: set them under [alerts] in cluster.toml".to_owned(),
        count => count.to_string(),
    };
    let mut rows = Vec::new();
    if placement.unreadable > 0 {
        rows.push(("unreadable", format!("{} cannot be read", pluralise(placement.unreadable, "file", "files"))));
    }
    rows.extend([
        ("cluster", format!("{}, version {}", cluster.name, cluster.version)),
        ("coordinators", format!("{live} of {} up", cluster.coordinators.len())),
        ("nodes", format!("{} of {} up", cluster.nodes_up, cluster.nodes)),
        ("disks", format!("{} free of {}", size(placement.room), size(placement.disk_total))),
        ("materials", format!("{}, {}", cluster.materials, size(cluster.bytes))),
        ("trash", describe_trash(placement)),
        ("replicas", describe_replicas(&cluster.healing)),
        ("survives", placement.summary.clone()),
        ("room to repair", describe_repair_room(placement)),
        ("misplaced", pluralise(placement.misplaced, "material", "materials")),
        ("last backup", alerts.backup_at.map_or_else(|| "none".to_owned(), time)),
        ("alert recipients", recipients),
    ]);
    rows
}

fn describe_replicas(healing: &Healing) -> String {
    let materials = |count| pluralise(count, "material", "materials");
    let mut text = match healing.materials {
        0 => "complete".to_owned(),
        count => format!("missing for {}; {}", materials(count), format_repair_progress(healing)),
    };
    if healing.to_drain > 0 {
        text += &format!("; a drain has {} left to move", materials(healing.to_drain));
    }
    text
}

fn describe_repair_room(placement: &PlacementStatus) -> String {
    if placement.repair_room.is_empty() {
        return "not known until the coordinators are upgraded".to_owned();
    }
    placement.repair_room.clone()
}

fn describe_trash(placement: &PlacementStatus) -> String {
    let Some(trash) = &placement.trash else { return "not known until the coordinators are upgraded".to_owned() };
    if trash.keep_s == 0 && placement.trash_bytes == 0 {
        return "keeps nothing".to_owned();
    }
    let reach = trash.reaches_back_to.map_or_else(|| period(trash.keep_s), |at| format!("to {}", time(at)));
    let text = format!("{}, counted as free; reaches back {reach}", size(placement.trash_bytes));
    match placement.removed_back_to.filter(|at| Some(*at) > trash.reaches_back_to) {
        Some(at) => format!("{text}, but to {} for expired or overwritten files", time(at)),
        None => text,
    }
}

/// Returns the hints, and the lasting waits that no alert names.
fn remarks<'a>(placement: &'a PlacementStatus, problems: &[&Alert]) -> Vec<&'a str> {
    let is_new = |text: &&String| problems.iter().all(|alert| alert.remedy != **text);
    let waits = placement.waits.iter().filter(|wait| wait.ends != WaitEnd::Soon).map(|wait| &wait.text).filter(is_new);
    placement.hints.iter().chain(waits.take(SHOWN_MAX)).flat_map(|text| ["", text]).collect()
}

/// Returns what was never set up. Encryption would take a line for each server, so only `--verbose` shows it.
fn hints(evidence: &[Evidence]) -> impl Iterator<Item = String> {
    let hints = evidence.iter().filter(|item| item.state == EvidenceState::NotSetUp && item.topic != "encryption");
    hints.take(SHOWN_MAX).flat_map(|item| [String::new(), format!("{}. {}", item.summary, item.remedy)])
}

fn row(item: &Evidence) -> Vec<Cell> {
    let age = item.seen_at.map_or_else(|| "-".to_owned(), age);
    vec![Cell::new(&item.topic), state(&item.state), Cell::new(age), Cell::new(&item.summary)]
}

fn age(seen_at: Timestamp) -> String {
    let seconds = Timestamp::now().millis_since(seen_at) / 1_000;
    let units = [(86_400, "d"), (3_600, "h"), (60, "min")];
    let (unit, name) = units.into_iter().find(|(unit, _)| seconds >= 2 * unit).unwrap_or((1, "s"));
    format!("{} {name}", seconds / unit)
}

/// Says how much it means that there is no problem.
fn verdict(evidence: &[Evidence]) -> Vec<String> {
    let verdict =
        if is_all_well(evidence) { "All is well." } else { "No problem was found, but not everything is known:" };
    let unknown = evidence.iter().filter(|item| item.state == EvidenceState::Unknown);
    let mut lines = vec![String::new(), verdict.to_owned()];
    lines.extend(unknown.clone().take(SHOWN_MAX).map(|item| format!("  {}.", item.summary)));
    if unknown.count() > SHOWN_MAX {
        lines.push("  --verbose lists more.".to_owned());
    }
    lines
}

/// Most of what is unknown follows from a problem. A file that waits in a source does not, so no problem hides it.
fn doubts_about_sources(evidence: &[Evidence], problems: &[&Alert]) -> Vec<String> {
    let mut lines = Vec::new();
    for item in evidence {
        let is_doubt = item.topic.starts_with("source") && item.state == EvidenceState::Unknown;
        if is_doubt && problems.iter().all(|alert| alert.summary != item.summary) {
            lines.extend([String::new(), format!("{}.", item.summary)]);
        }
    }
    lines.truncate(2 * SHOWN_MAX);
    lines
}

fn describe(problems: &[&Alert]) -> Vec<String> {
    let describe_one = |alert: &&Alert| {
        [String::new(), format!("{} (since {}).", alert.summary, time(alert.since)), format!("  {}", alert.remedy)]
    };
    let mut lines: Vec<_> = problems.iter().take(SHOWN_MAX).flat_map(describe_one).collect();
    if problems.len() > SHOWN_MAX {
        lines.extend([String::new(), format!("--json lists {} more.", problems.len() - SHOWN_MAX)]);
    }
    lines
}
