//! Describes the result or the dry run of a node operation or a rebalance.

use crate::terminal::{pluralise, size};
use microtome_proto::node_operation::{Amount, NodeOperationResult, Operation, RebalanceResult, RemovalImpact};
use std::time::Duration;

/// Formats a replica count and its total size.
pub(crate) fn amount(amount: Amount) -> String {
    format!("{} ({})", pluralise(amount.copies, "replica", "replicas"), size(amount.bytes))
}

/// Formats a duration.
pub(crate) fn time(seconds: f64) -> String {
    let time = Duration::try_from_secs_f64(seconds).unwrap_or_default();
    indicatif::HumanDuration(time).to_string()
}

/// Describes the actual or expected effect of a node operation, and the next step.
pub(crate) fn operated(operated: &NodeOperationResult) -> String {
    let node = format!("{} ({})", operated.name, operated.node);
    let mut lines = vec![headline(operated, &node)];
    if let Some(impact) = &operated.departure {
        lines.extend(describe_impact(operated, impact));
    }
    if let Some(rejection) = &operated.refusal {
        lines.push(format!("the operation would be rejected: {rejection}"));
    }
    lines.extend(next_step(operated));
    lines.join("\n")
}

fn headline(operated: &NodeOperationResult, node: &str) -> String {
    let already = if operated.changes { "" } else { " already" };
    let prefix = if operated.dry_run { "dry run: " } else { "" };
    let is = match operated.operation {
        _ if operated.dry_run && operated.changes => "would be",
        Operation::Drain => "is being",
        _ => "is",
    };
    let (what, meaning) = match operated.operation {
        Operation::Cordon => ("cordoned", ": it receives no new data and keeps its existing data"),
        Operation::Uncordon => ("in service", ""),
        Operation::Drain => ("drained", ": it receives no new data, and its existing data is moved to other nodes"),
        Operation::Remove => ("removed from the cluster", " (this cannot be undone)"),
    };
    format!("{prefix}{node} {is} {what}{already}{meaning}")
}

fn describe_impact(operated: &NodeOperationResult, impact: &RemovalImpact) -> Vec<String> {
    let is_removed = operated.operation == Operation::Remove;
    let mut lines = vec![format!("it holds {}", amount(impact.held))];
    if impact.to_copy.copies > 0 {
        let seconds = impact.seconds.map(|seconds| format!(", about {} at the current rate", time(seconds)));
        let (copies, free_space) = (amount(impact.to_copy), size(impact.room));
        lines.push(format!("to clone to other nodes ({free_space} free): {copies}{}", seconds.unwrap_or_default()));
    }
    if impact.only_here.copies > 0 {
        let label = if is_removed { "lost, stored only on this node" } else { "stored only on this node so far" };
        lines.push(format!("{label}: {}", amount(impact.only_here)));
        if is_removed {
            lines.extend(impact.only_here_materials.iter().map(|material| format!("  {material}")));
        }
    }
    if impact.uploads > 0 {
        let label = if is_removed { "aborted" } else { "in progress, to be moved when complete" };
        lines.push(format!("{label}: {}", pluralise(impact.uploads, "upload", "uploads")));
    }
    if !impact.unplaced.is_empty() {
        let label = if is_removed { "cannot be replaced" } else { "cannot be moved yet" };
        lines.push(format!("{label}: {}", unplaced(impact)));
    }
    lines
}

/// Lists the replicas that cannot be placed, with the reasons.
fn unplaced(impact: &RemovalImpact) -> String {
    let reasons = impact.unplaced.iter().map(|one| format!("{}, because {}", amount(one.amount), one.why));
    reasons.collect::<Vec<_>>().join("; ")
}

/// Suggests the operator's next step.
fn next_step(operated: &NodeOperationResult) -> Option<String> {
    let node = &operated.node;
    match operated.operation {
        _ if operated.dry_run => None,
        Operation::Drain => {
            Some(format!("{}; when it is done, run 'microtome nodes rm {node}'", background_hint(operated)))
        }
        Operation::Remove => {
            Some("its process will exit; start it with --new-identity to join as a new node".to_owned())
        }
        Operation::Cordon | Operation::Uncordon => None,
    }
}

/// Explains how to monitor or cancel an operation that continues in the background.
pub(crate) fn background_hint(operated: &NodeOperationResult) -> String {
    match operated.operation {
        Operation::Remove => "'microtome cluster show' shows the repair progress".to_owned(),
        _ => format!(
            "'microtome nodes ls' shows the progress, 'microtome nodes uncordon {node}' cancels it",
            node = operated.node
        ),
    }
}

/// Describes what a rebalance moves or would move.
pub(crate) fn describe_rebalance(result: &RebalanceResult) -> String {
    let percent = |fraction: f64| format!("{:.1} %", fraction * 100.0);
    let mut lines = vec![if result.to_move.copies == 0 && result.evens_out {
        format!("all nodes are within {} of the mean disk usage: nothing to move", percent(result.tolerance))
    } else if result.to_move.copies == 0 {
        "nothing can be moved: the replicas on the fuller nodes are too large or have no eligible target".to_owned()
    } else {
        let seconds = result.seconds.map(|seconds| format!(", about {} at the current rate", time(seconds)));
        let verb = if result.dry_run { "would be" } else { "will be" };
        format!("{} {verb} moved{}", amount(result.to_move), seconds.unwrap_or_default())
    }];
    for node in &result.nodes {
        let (used, then) = (percent(node.used), percent(node.used_then));
        lines.push(format!("  {} ({}): {used} full, then {then}", node.name, node.node));
    }
    if result.to_move.copies > 0 && !result.evens_out {
        lines.push(
            "disk usage will stay uneven: the other replicas are too large or have no eligible target".to_owned(),
        );
    }
    if !result.waits_for.is_empty() {
        let nodes: Vec<_> = result.waits_for.iter().map(|node| node.as_str()).collect();
        lines.push(format!("nothing is moved until these nodes respond or are declared lost: {}", nodes.join(", ")));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::{
        node::{Lifecycle, Scheduling},
        node_operation::{Unplaced, UnplacedReason},
    };

    fn operation_result(operation: Operation, dry_run: bool) -> NodeOperationResult {
        NodeOperationResult {
            node: "n-2".parse().unwrap(),
            name: "cellar".to_owned(),
            operation,
            dry_run,
            changes: true,
            scheduling: Scheduling::Active,
            lifecycle: Lifecycle::Removed,
            departure: None,
            refusal: None,
            warnings: Vec::new(),
        }
    }

    #[test]
    fn a_summary_states_the_effect_and_the_next_step() {
        let text = operated(&operation_result(Operation::Cordon, false));
        assert_eq!(text, "cellar (n-2) is cordoned: it receives no new data and keeps its existing data");
        let again = operated(&NodeOperationResult { changes: false, ..operation_result(Operation::Uncordon, true) });
        assert_eq!(again, "dry run: cellar (n-2) is in service already");
        assert!(
            operated(&operation_result(Operation::Drain, false)).contains("'microtome nodes uncordon n-2' cancels it")
        );
    }

    #[test]
    fn a_removal_summary_lists_moved_and_lost_replicas() {
        let some = |copies| Amount { copies, bytes: copies * 1024 };
        let impact = RemovalImpact {
            held: some(5),
            to_copy: some(2),
            only_here: some(1),
            only_here_materials: vec!["m-1".parse().unwrap()],
            uploads: 1,
            upload_materials: Vec::new(),
            room: 1 << 30,
            unplaced: vec![Unplaced { why: UnplacedReason::NoRoom, amount: some(2) }],
            seconds: Some(120.0),
        };
        let drained = operated(&NodeOperationResult {
            departure: Some(impact.clone()),
            ..operation_result(Operation::Drain, true)
        });
        for part in [
            "would be drained",
            "it holds 5 replicas (5.0 KiB)",
            "to clone to other nodes (1.0 GiB free): 2 replicas (2.0 KiB), about 2 minutes at the current rate",
            "in progress, to be moved when complete: 1 upload",
            "cannot be moved yet: 2 replicas (2.0 KiB), because no other node has",
        ] {
            assert!(drained.contains(part), "{part}: {drained}");
        }
        let removed =
            operated(&NodeOperationResult { departure: Some(impact), ..operation_result(Operation::Remove, false) });
        assert!(removed.contains("lost, stored only on this node: 1 replica (1.0 KiB)\n  m-1"), "{removed}");
    }
}
