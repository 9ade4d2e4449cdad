//! Cordon, uncordon, drain and remove: the command for each, its preview, and reasons to reject it.

pub mod removal_preview;

use crate::{
    data::{
        commands::command::Command, encoding::stored_records::StateError, records::nodes::Nodes,
        state::reader::TableReader as _,
    },
    storage::{cluster::lookup::awaits_review, nodes::snapshot::ClusterSnapshot},
};
use microtome_proto::{
    Code, NodeId, Problem,
    node::{Lifecycle, Scheduling},
    node_operation::{NodeOperationResult, Operation, OperationOptions, RemovalImpact},
    wording,
};
use removal_preview::{RemovalMode, preview_removal};

/// Maximum number of materials that a refusal names. A dry run lists more.
const NAMED_MAX: usize = 10;

/// Returns the command for an operation.
pub fn command(node: &NodeId, operation: Operation, options: OperationOptions) -> Command {
    let schedule = |scheduling| Command::ScheduleNode { node: node.clone(), scheduling };
    match operation {
        Operation::Cordon => schedule(Scheduling::Cordoned),
        Operation::Uncordon => schedule(Scheduling::Active),
        Operation::Drain => schedule(Scheduling::Draining),
        Operation::Remove => Command::RemoveNode { node: node.clone(), force: options.force },
    }
}

/// Returns what an operation would do now and, if it would be rejected, why. `None` if the node does not exist.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn preview(
    snapshot: &ClusterSnapshot<'_>,
    node: &NodeId,
    operation: Operation,
    options: OperationOptions,
) -> Result<Option<(NodeOperationResult, Option<Problem>)>, StateError> {
    let Some(record) = snapshot.view.get_record::<Nodes>(node)? else { return Ok(None) };
    let is_member = record.lifecycle == Lifecycle::Member;
    let (scheduling, lifecycle) = match command(node, operation, options) {
        Command::ScheduleNode { scheduling, .. } if is_member => (scheduling, record.lifecycle),
        Command::RemoveNode { .. } => (record.scheduling, Lifecycle::Removed),
        _ => (record.scheduling, record.lifecycle),
    };
    let mode = match operation {
        Operation::Drain => Some(RemovalMode::Drained),
        Operation::Remove => Some(RemovalMode::Removed),
        Operation::Cordon | Operation::Uncordon => None,
    };
    let (departure, warnings) =
        mode.filter(|_| is_member).map(|mode| preview_removal(snapshot, node, mode)).transpose()?.unzip();
    let mut hidden_losses = Vec::new();
    if mode.is_some() && is_member {
        hidden_losses.extend(unaccounted_files(snapshot, node)?.map(unaccounted_problem));
    }
    if operation == Operation::Remove && is_member {
        hidden_losses.extend(waiting_series_problem(snapshot, node));
    }
    let rejection = match &departure {
        _ if !is_member && operation != Operation::Remove => Some(removed_problem(node)),
        Some(departure) if operation == Operation::Remove && departure.loses() && !options.force => {
            Some(data_loss_problem(node, &record.name, departure))
        }
        _ if operation == Operation::Remove && !options.force => hidden_losses.first().cloned(),
        _ => None,
    };
    let mut warnings = warnings.unwrap_or_default();
    warnings.extend(hidden_losses.into_iter().map(|loss| loss.detail));
    let result = NodeOperationResult {
        node: node.clone(),
        operation,
        dry_run: options.dry_run,
        changes: (scheduling, lifecycle) != (record.scheduling, record.lifecycle),
        name: record.name,
        scheduling,
        lifecycle,
        departure,
        refusal: rejection.as_ref().map(|rejection| rejection.detail.clone()),
        warnings,
    };
    Ok(Some((result, rejection)))
}

/// Says why a node may have last copies that its preview cannot show, if so.
fn unaccounted_files(snapshot: &ClusterSnapshot<'_>, node: &NodeId) -> Result<Option<String>, StateError> {
    let statuses = snapshot.statuses()?;
    let (name, unknown) =
        (statuses.name_and_id(node), statuses.get(node).map_or(0, |status| status.unknown_replicas()));
    if unknown > 0 {
        return Ok(Some(format!(
            "{name} has files that the cluster does not know, and may have their only copies: {unknown}"
        )));
    }
    let is_restored = awaits_review(snapshot.view)?;
    let silent = statuses.iter().find(|(_, status)| is_restored && status.is_member() && !status.has_told_all());
    Ok(silent.map(|(silent, _)| {
        format!(
            "the cluster was restored and {silent} has not reported since, so {name} may have the only copies of files"
        )
    }))
}

fn unaccounted_problem(detail: String) -> Problem {
    let way_out = "Run 'microtome cluster recover' while all nodes are up, then drain the node. To remove it now and \
                   lose such files, add --force (?force=true).";
    Problem { way_out: way_out.to_owned(), ..Problem::new(Code::Conflict, detail) }
}

fn waiting_series_problem(snapshot: &ClusterSnapshot<'_>, node: &NodeId) -> Option<Problem> {
    let detail = snapshot.observations.waiting_series_on(node)?;
    let way_out = "Point its senders at another node and wait: 'microtome status' names series that are stuck. To \
                   remove it now and lose them, add --force (?force=true).";
    Some(Problem { way_out: way_out.to_owned(), ..Problem::new(Code::Conflict, detail) })
}

fn removed_problem(node: &NodeId) -> Problem {
    let way_out =
        "Start it once with 'microtome nodes serve --new-identity': it keeps its files and joins as a new node.";
    let problem = Problem::new(Code::Gone, format!("node {node} was permanently removed from the cluster"));
    Problem { way_out: way_out.to_owned(), ..problem }
}

fn data_loss_problem(node: &NodeId, name: &str, departure: &RemovalImpact) -> Problem {
    let (copies, bytes) = (departure.only_here.copies, departure.only_here.bytes);
    let mut lost = Vec::new();
    if copies > 0 {
        let named: Vec<_> = departure.only_here_materials.iter().map(|id| id.as_str()).take(NAMED_MAX).collect();
        lost.push(format!(
            "replicas that exist on no other node ({copies}, {} in total), such as {}",
            wording::size(bytes),
            named.join(", ")
        ));
    }
    if departure.uploads > 0 {
        lost.push(format!("uploads in progress ({})", departure.uploads));
    }
    let detail = format!("removing node {node} ({name}) would lose {}", lost.join(", and "));
    let way_out = format!(
        "Drain it first ('microtome nodes drain {node} --wait'). To remove it now and lose this data, add --force \
         (?force=true)."
    );
    Problem { way_out, ..Problem::new(Code::Conflict, detail) }
}
