//! Cordon, uncordon, drain and remove: the command for each, its preview, and reasons to reject it.

use super::{
    command::Command,
    departure::{Way, departure},
    present::Scene,
    tables::Nodes,
    view::{Typed, ViewError},
};
use microtome_proto::{
    Code, NodeId, Problem,
    node::{Lifecycle, Scheduling},
    operation::{Departure, How, Operated, Operation},
};

/// Returns the command for an operation.
pub fn command(node: &NodeId, operation: Operation, how: How) -> Command {
    let schedule = |scheduling| Command::ScheduleNode { node: node.clone(), scheduling };
    match operation {
        Operation::Cordon => schedule(Scheduling::Cordoned),
        Operation::Uncordon => schedule(Scheduling::Active),
        Operation::Drain => schedule(Scheduling::Draining),
        Operation::Remove => Command::RemoveNode { node: node.clone(), force: how.force },
    }
}

/// Returns what an operation would do now and, if it would be rejected, why. `None` if the node does not exist.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn foresee(
    scene: &Scene<'_>,
    node: &NodeId,
    operation: Operation,
    how: How,
) -> Result<Option<(Operated, Option<Problem>)>, ViewError> {
    let Some(record) = scene.view.get_record::<Nodes>(node)? else { return Ok(None) };
    let is_member = record.lifecycle == Lifecycle::Member;
    let (scheduling, lifecycle) = match command(node, operation, how) {
        Command::ScheduleNode { scheduling, .. } if is_member => (scheduling, record.lifecycle),
        Command::RemoveNode { .. } => (record.scheduling, Lifecycle::Removed),
        _ => (record.scheduling, record.lifecycle),
    };
    let way = match operation {
        Operation::Drain => Some(Way::Drained),
        Operation::Remove => Some(Way::Removed),
        Operation::Cordon | Operation::Uncordon => None,
    };
    let departure = way.filter(|_| is_member).map(|way| departure(scene, node, way)).transpose()?;
    let refusal = match &departure {
        _ if !is_member && operation != Operation::Remove => Some(gone(node)),
        Some(departure) if operation == Operation::Remove && departure.loses() && !how.force => {
            Some(loses(node, &record.name, departure))
        }
        _ => None,
    };
    let operated = Operated {
        node: node.clone(),
        operation,
        dry_run: how.dry_run,
        changes: (scheduling, lifecycle) != (record.scheduling, record.lifecycle),
        name: record.name,
        scheduling,
        lifecycle,
        departure,
        refusal: refusal.as_ref().map(|refusal| refusal.detail.clone()),
    };
    Ok(Some((operated, refusal)))
}

fn gone(node: &NodeId) -> Problem {
    let way_out = "Start it once with 'microtome node --new-identity': it keeps its files and joins as a new node.";
    let problem = Problem::new(Code::Gone, format!("node {node} was permanently removed from the cluster"));
    Problem { way_out: way_out.to_owned(), ..problem }
}

fn loses(node: &NodeId, name: &str, departure: &Departure) -> Problem {
    let (copies, bytes) = (departure.only_here.copies, departure.only_here.bytes);
    let mut lost = Vec::new();
    if copies > 0 {
        lost.push(format!("replicas that exist on no other node ({copies}, {bytes} bytes in total)"));
    }
    if departure.uploads > 0 {
        lost.push(format!("uploads in progress ({})", departure.uploads));
    }
    let detail = format!("removing node {node} ({name}) would lose {}", lost.join(", and "));
    let way_out = format!(
        "Drain it first ('microtome drain {node} --wait'). To remove it now and lose this data, add --force \
         (?force=true)."
    );
    Problem { way_out, ..Problem::new(Code::Conflict, detail) }
}
