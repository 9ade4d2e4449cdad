//! `cordon`, `uncordon`, `drain` and `rm`: operations on storage nodes.

use super::operation_summary::{self, time};
use crate::{
    commands::Context,
    interrupt::Interrupt,
    progress::Progress,
    terminal::{note, pluralise, size},
};
use anyhow::bail;
use clap::Args;
use microtome_client::{Client, fetch_all_pages, transfer::failure::NotFound};
use microtome_proto::{
    NodeId,
    cluster::Healing,
    internal::timer::Timer,
    node::{Availability, Drain, Lifecycle, Node},
    node_operation::{NodeOperationResult, Operation, OperationOptions},
    placement::{PlacementStatus, PlacementWork, WaitEnd},
};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Time without progress after which the command checks why the operation has stalled.
const STUCK_AFTER: Timer = Timer::from_secs(10).in_tests_of("commands", 2);

/// Options shared by all node operations.
#[derive(Debug, Args)]
pub(crate) struct NodeOperationArgs {
    /// Node ID, or node name if it is unique
    node: String,
    /// Show the effect without changing anything
    #[arg(long)]
    dry_run: bool,
    /// With drain and rm, wait until all data has been moved
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

/// Removes a node.
#[derive(Debug, Args)]
pub(crate) struct RemoveNodeArgs {
    #[command(flatten)]
    act: NodeOperationArgs,
    /// Remove the node even if it holds the only replica of some materials, which are then lost
    #[arg(long)]
    force: bool,
}

/// Cordons, uncordons or drains a node.
pub(crate) async fn act(context: &Context, operation: Operation, act: NodeOperationArgs) -> anyhow::Result<()> {
    execute(context, operation, act, false).await
}

/// Removes a node from the cluster.
pub(crate) async fn remove(context: &Context, options: RemoveNodeArgs) -> anyhow::Result<()> {
    execute(context, Operation::Remove, options.act, options.force).await
}

async fn execute(context: &Context, operation: Operation, args: NodeOperationArgs, force: bool) -> anyhow::Result<()> {
    let nodes = fetch_all_pages(async |query| context.client.nodes(&query).await).await?;
    let node = resolve_node(&nodes, &args.node)?;
    let options = OperationOptions { dry_run: args.dry_run, force };
    // From here on, Ctrl-C stops the wait but not the operation.
    let interrupt = args.wait.then(Interrupt::listen).transpose()?;
    let result = &context.client.operate(&node, operation, options).await?;
    if context.terminal.json {
        context.terminal.document(result)?;
    } else {
        context.terminal.lines(operation_summary::operated(result).lines())?;
        context.terminal.lines(result.warnings.iter().map(|warning| format!("warning: {warning}")))?;
    }
    let Some(mut interrupt) = interrupt else { return Ok(()) };
    tokio::select! {
        done = wait_until_done(&context.client, result) => done,
        () = interrupt.pressed() => {
            note(&format!("the operation continues in the background: {}", operation_summary::background_hint(result)));
            Ok(())
        }
    }
}

async fn wait_until_done(client: &Client, result: &NodeOperationResult) -> anyhow::Result<()> {
    match result.operation {
        Operation::Drain => watch_drain(client, &result.node, &result.name).await,
        Operation::Remove => wait_until_repaired(client, &result.name).await,
        Operation::Cordon | Operation::Uncordon => Ok(()),
    }
}

/// Resolves a node ID or a unique node name. Members take precedence over removed nodes.
pub(crate) fn resolve_node(nodes: &[Node], text: &str) -> anyhow::Result<NodeId> {
    if let Some(node) = nodes.iter().find(|node| node.id.as_str() == text) {
        return Ok(node.id.clone());
    }
    let (members, removed): (Vec<_>, Vec<_>) =
        nodes.iter().filter(|node| node.name == text).partition(|node| node.lifecycle == Lifecycle::Member);
    match (members.as_slice(), removed.as_slice()) {
        ([one], _) | ([], [one]) => Ok(one.id.clone()),
        ([], []) => Err(NotFound(format!("there is no node '{text}': list them with 'microtome nodes ls'")).into()),
        (several, _) => {
            let several = if several.is_empty() { removed.as_slice() } else { several };
            let ids: Vec<_> = several.iter().map(|node| node.id.as_str()).collect();
            bail!("several nodes are named '{text}': use the ID, {}", ids.join(" or "))
        }
    }
}

/// Waits for a drain to finish.
async fn watch_drain(client: &Client, node: &NodeId, name: &str) -> anyhow::Result<()> {
    let mut progress: Option<Progress> = None;
    let (mut total, mut last, mut changed) = (0, None, Instant::now());
    let mut reported = BTreeSet::new();
    loop {
        let Some(drain) = client.node(node).await?.drain else {
            bail!("another user cancelled the drain of {name} ({node}) or removed the node");
        };
        if drain.is_done() {
            drop(progress);
            wait_for_deletions(client, node, name).await?;
            note(&format!("{name} ({node}) is drained: remove it from the cluster with 'microtome nodes rm {node}'"));
            return Ok(());
        }
        // The rate is an average, which keeps changing after the last byte.
        let left = Some((drain.copies, drain.uploads, drain.runs, drain.bytes_left));
        if last != left {
            (last, changed) = (left, Instant::now());
        } else if changed.elapsed() >= STUCK_AFTER.get() {
            if let Some(reasons) =
                report_waits(client, |work| *work == PlacementWork::Drain(node.clone()), &mut reported).await?
            {
                bail!(
                    "{reasons} No data is lost, and the drain resumes by itself. 'microtome nodes uncordon {node}' cancels it"
                );
            }
            changed = Instant::now();
        }
        // The total grows when uploads complete during the drain.
        total = total.max(drain.bytes_left);
        let bar = progress.get_or_insert_with(|| Progress::of_bytes(&format!("drain of {name}"), total));
        bar.grow(total);
        bar.set(total - drain.bytes_left);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// A drain is complete before the node has deleted what was moved, and a node that is removed then would keep it.
async fn wait_for_deletions(client: &Client, node: &NodeId, name: &str) -> anyhow::Result<()> {
    let (mut last, mut changed) = (0, Instant::now());
    loop {
        let Node { report, availability, .. } = client.node(node).await?;
        let left = report.map_or(0, |report| report.materials);
        if left == 0 {
            return Ok(());
        }
        if last != left {
            (last, changed) = (left, Instant::now());
        }
        // A failing disk may delete nothing, and must not hold up its replacement.
        if availability == Availability::Down || changed.elapsed() >= STUCK_AFTER.get() {
            note(&format!("{name} has not deleted {left} moved replicas: erase its disk before you give it away"));
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Prints each of the planner's reasons for a stall once. Returns them instead if only an administrator can end it.
async fn report_waits(
    client: &Client,
    concerns: impl Fn(&PlacementWork) -> bool,
    reported: &mut BTreeSet<String>,
) -> anyhow::Result<Option<String>> {
    let PlacementStatus { mut waits, .. } = client.placement().await?;
    waits.retain(|wait| concerns(&wait.work));
    let is_hopeless = !waits.is_empty() && waits.iter().all(|wait| wait.ends == WaitEnd::ByAdministrator);
    let texts: Vec<_> = waits.into_iter().map(|wait| wait.text).collect();
    if is_hopeless {
        return Ok(Some(texts.join(" ")));
    }
    texts.iter().filter(|text| reported.insert((*text).clone())).for_each(|text| note(text));
    Ok(None)
}

/// Waits until no material is under-replicated.
async fn wait_until_repaired(client: &Client, name: &str) -> anyhow::Result<()> {
    let progress = Progress::of_fraction(&format!("replacing the replicas of {name}"));
    let (mut total, mut last, mut changed) = (0, None, Instant::now());
    let mut reported = BTreeSet::new();
    loop {
        // Ignore repairs that are deferred for other nodes.
        let healing = client.cluster().await?.healing;
        if healing.materials <= healing.waiting {
            return Ok(());
        }
        let left = Some((healing.materials, healing.bytes_left));
        if last != left {
            (last, changed) = (left, Instant::now());
        } else if changed.elapsed() >= STUCK_AFTER.get() {
            if let Some(reasons) = report_waits(client, |work| *work != PlacementWork::Spread, &mut reported).await? {
                bail!(
                    "{} under-replicated, and repair has stalled. {reasons}",
                    pluralise(healing.materials, "material is", "materials are")
                );
            }
            changed = Instant::now();
        }
        total = total.max(healing.bytes_left);
        let done = 1.0 - healing.bytes_left as f64 / total.max(1) as f64;
        progress.set_fraction(done, &format_repair_progress(&healing));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Summarises what is left on a draining node.
pub(crate) fn format_drain_progress(drain: &Drain) -> String {
    if drain.is_done() {
        return "drained".to_owned();
    }
    let mut parts = Vec::new();
    if drain.copies > 0 {
        parts.push(format!("{}, {}", pluralise(drain.copies, "replica", "replicas"), size(drain.bytes_left)));
    }
    parts.extend((drain.uploads > 0).then(|| pluralise(drain.uploads, "upload", "uploads")));
    parts.extend((drain.runs > 0).then(|| pluralise(drain.runs, "run", "runs")));
    parts.extend(drain.seconds_left.map(time));
    format!("draining: {} left", parts.join(", "))
}

/// Formats the bytes left to repair, the rate and the ETA.
pub(crate) fn format_repair_progress(healing: &Healing) -> String {
    let time = healing.seconds_left.map(|seconds| format!(", {} left", time(seconds)));
    let (bytes, rate) = (size(healing.bytes_left), size(healing.bytes_per_s as u64));
    format!("{bytes} to copy at {rate}/s{}", time.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::{
        Timestamp,
        node::{Availability, Scheduling},
    };

    fn node(id: &str, name: &str, lifecycle: Lifecycle) -> Node {
        Node {
            id: id.parse().unwrap(),
            name: name.to_owned(),
            url: "http://127.0.0.1:7500".to_owned(),
            zone: None,
            labels: Default::default(),
            version: "0.1.0".to_owned(),
            availability: Availability::Up,
            scheduling: Scheduling::Active,
            lifecycle,
            registered_at: Timestamp::from_millis(0),
            seen_at: None,
            report: None,
            replicas: 0,
            drain: None,
            repair_starts_at: None,
            maintenance_until: None,
            clock_offset_ms: None,
            incoming: Vec::new(),
            lost_disks: Vec::new(),
        }
    }

    #[test]
    fn a_node_is_resolved_by_id_or_unique_name() {
        use Lifecycle::{Member, Removed};
        let nodes = [
            node("n-1", "cellar", Removed),
            node("n-2", "cellar", Member),
            node("n-3", "attic", Member),
            node("n-4", "attic", Member),
            node("n-5", "n-3", Member),
            node("n-6", "shed", Removed),
        ];
        let found = |text: &str| resolve_node(&nodes, text).map(|id| id.to_string()).map_err(|error| error.to_string());
        assert_eq!(found("n-1").unwrap(), "n-1");
        assert_eq!(found("cellar").unwrap(), "n-2", "not the one that was removed");
        assert_eq!(found("n-3").unwrap(), "n-3", "IDs take precedence over names");
        assert_eq!(found("shed").unwrap(), "n-6");
        assert!(found("attic").unwrap_err().ends_with("n-3 or n-4"));
        assert!(found("roof").unwrap_err().contains("no node 'roof'"));
    }

    #[test]
    fn drain_progress_is_summarised() {
        let drain = Drain { copies: 3, bytes_left: 2048, seconds_left: Some(60.0), ..Drain::default() };
        assert_eq!(format_drain_progress(&drain), "draining: 3 replicas, 2.0 KiB, 60 seconds left");
        assert_eq!(
            format_drain_progress(&Drain { uploads: 1, runs: 2, ..Drain::default() }),
            "draining: 1 upload, 2 runs left"
        );
        assert_eq!(format_drain_progress(&Drain::default()), "drained");
    }
}
