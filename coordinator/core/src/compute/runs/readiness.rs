//! Decides which nodes may take a waiting run, or why none does. The planner acts on this, and the API shows it.

use super::needs::{RunNeeds, capacity_of, takes_runs};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials, replicas::ReplicaRecord},
            runs::{RunRecord, Runs, STOPPED},
        },
        state::reader::TableReader as _,
    },
    storage::{
        nodes::plan_context::PlanContext,
        placement::room::{NodeRoom, Room},
    },
};
use microtome_proto::{MaterialId, NodeId, RunId, material::ReplicaState};

/// A nearly full disk with less room than this gets a run only if there is no other.
const WORKING_ROOM: u64 = 10 << 30;

/// Why no node takes a run, even if it is idle.
pub(crate) enum NotReady {
    /// The reason why it fails.
    Never(String),
    /// The thing that it waits for.
    WaitsFor(String),
}

/// A node that may take a run once it has a free slot.
#[derive(Clone, Copy)]
pub(crate) struct RunNode<'a> {
    pub(crate) id: &'a NodeId,
    /// Number of inputs that it lacks.
    pub(crate) inputs_missing: usize,
    /// Their size.
    pub(super) bytes_missing: u64,
    /// Whether the run waits for this node before it takes one with fewer of its inputs.
    pub(super) is_preferred: bool,
}

/// Returns a non-empty list.
pub(crate) fn eligible_nodes<'a>(
    ctx: &PlanContext<'_>,
    room: &Room<'a>,
    id: &RunId,
    run: &RunRecord,
    needs: &RunNeeds,
) -> Result<Result<Vec<RunNode<'a>>, NotReady>, StateError> {
    Ok(read_inputs(ctx, run, needs)?.and_then(|inputs| choose(ctx, room, id, needs, &inputs)))
}

fn read_inputs(
    ctx: &PlanContext<'_>,
    run: &RunRecord,
    needs: &RunNeeds,
) -> Result<Result<Vec<MaterialRecord>, NotReady>, StateError> {
    // Databases, layers and shard outputs are cached or small, so they only need to be readable somewhere.
    let mut others: Vec<_> = run.options.databases.iter().map(|file| file.material.clone()).collect();
    others.extend(needs.layer.clone());
    for shard in run.shards() {
        let shard = ctx.view.get_record::<Runs>(shard)?;
        others.extend(shard.into_iter().flat_map(|shard| shard.outputs).map(|output| output.material));
    }
    let mut records = Vec::new();
    for id in run.inputs.iter().chain(&others) {
        match require_readable(ctx, id, ctx.view.get_record::<Materials>(id)?) {
            Ok(record) => records.push(record),
            Err(reason) => return Ok(Err(reason)),
        }
    }
    records.truncate(run.inputs.len());
    Ok(Ok(records))
}

fn require_readable(
    ctx: &PlanContext<'_>,
    id: &MaterialId,
    record: Option<MaterialRecord>,
) -> Result<MaterialRecord, NotReady> {
    let statuses = ctx.statuses;
    let Some(record) = record.filter(|record| !record.is_deleted()) else {
        return Err(NotReady::Never(format!(
            "{STOPPED}the required material {id} was deleted before the run could start"
        )));
    };
    if record.verified().any(|replica| statuses.is(&replica.node, |status| status.is_up())) {
        return Ok(record);
    }
    if !ctx.observations.source_readers(&record, statuses).is_empty() {
        return match record.blake3 {
            Some(_) => Ok(record),
            None => Err(NotReady::WaitsFor(format!("input {id}, which is being hashed in its source"))),
        };
    }
    if let Some(file) = &record.source
        && record.is_only_in_source()
    {
        let reason = file.state.why_offline();
        return Err(match record.present_source() {
            Some(_) => NotReady::WaitsFor(format!("input {id}, which is offline: {reason}")),
            None => NotReady::Never(format!("the required material {id} is offline: {reason}")),
        });
    }
    let mut replicas = record.readable().chain(&record.replicas);
    let cause = match replicas.find(|replica| statuses.is(&replica.node, |status| status.is_member())) {
        _ if record.blake3.is_none() => "which is still being uploaded".to_owned(),
        _ if record.verified_archive().is_some() => "which has to be restored from its archive".to_owned(),
        Some(ReplicaRecord { node, state: ReplicaState::Verified, .. }) => {
            format!("whose replica is on {node}, which does not respond: an administrator has to start that node")
        }
        Some(_) => "which has no intact replica: 'microtome status' tells an administrator what to do".to_owned(),
        None => {
            return Err(NotReady::Never(format!(
                "the required material {id} has lost its last replica: upload it again"
            )));
        }
    };
    Err(NotReady::WaitsFor(format!("input {id}, {cause}")))
}

fn choose<'a>(
    ctx: &PlanContext<'_>,
    room: &Room<'a>,
    run: &RunId,
    needs: &RunNeeds,
    inputs: &[MaterialRecord],
) -> Result<Vec<RunNode<'a>>, NotReady> {
    let readers: Vec<_> = inputs.iter().map(|input| ctx.observations.source_readers(input, ctx.statuses)).collect();
    let with_inputs = |node: &NodeRoom<'a>| {
        let missing = inputs.iter().zip(&readers).filter(|(input, readers)| {
            !readers.contains(&node.id) && !input.verified().any(|replica| replica.node == *node.id)
        });
        let (inputs_missing, bytes_missing) =
            missing.fold((0, 0), |(count, bytes), (input, _)| (count + 1, bytes + input.size));
        RunNode { id: node.id, inputs_missing, bytes_missing, is_preferred: false }
    };
    let mut nodes: Vec<_> =
        room.nodes().iter().filter(|node| takes_runs(node.status)).map(|node| (node, with_inputs(node))).collect();
    let is_too_small =
        |(node, local): &(&NodeRoom<'_>, RunNode<'_>)| (1..local.bytes_missing).contains(&room.disk(node).total);
    if !nodes.is_empty() && nodes.iter().all(is_too_small) {
        return Err(NotReady::Never("its inputs are larger than the disk of every node that takes runs".to_owned()));
    }
    // A node that is back in a moment is worth the same wait as a busy one.
    nodes.retain(|(node, _)| {
        (node.status.accepts_work() || node.status.is_expected()) && needs.suit(capacity_of(node.status))
    });
    let is_none_working = |nodes: &[(&NodeRoom<'_>, _)]| !nodes.iter().any(|(node, _)| node.status.accepts_work());
    if is_none_working(&nodes) {
        return Err(needs
            .too_large_for(ctx.statuses)
            .map_or_else(|| NotReady::WaitsFor(needs.missing_node(ctx.statuses)), NotReady::Never));
    }
    nodes.retain(|(node, local)| {
        node.report().is_none_or(|report| !report.disk_full) && room.on(node) >= local.bytes_missing
    });
    if is_none_working(&nodes) {
        return Err(NotReady::WaitsFor(
            "a node with room on its disk: an administrator has to free space or add a node".to_owned(),
        ));
    }
    let rejected_at_ms = |node: &NodeRoom<'_>| ctx.observations.rejected_at_ms(run, node.id);
    nodes
        .retain(|(node, _)| rejected_at_ms(node).is_none_or(|at_ms| at_ms + ctx.limits.failure_pause_ms <= ctx.now_ms));
    if is_none_working(&nodes) {
        return Err(NotReady::WaitsFor("another attempt, because every suitable node has just failed".to_owned()));
    }
    let doubts = |(node, local): &(&NodeRoom<'_>, RunNode<'_>)| {
        (
            rejected_at_ms(node).is_some(),
            room.is_nearly_full(node) && room.on(node) - local.bytes_missing < WORKING_ROOM,
        )
    };
    let least_doubts = nodes.iter().filter(|(node, _)| node.status.accepts_work()).map(doubts).min();
    nodes.retain(|node| Some(doubts(node)) <= least_doubts);
    // All inputs are better than some, and some are better than none.
    let distance = |node: &RunNode<'_>| (node.inputs_missing > 0, node.inputs_missing == inputs.len());
    let nearest = nodes.iter().map(|(_, node)| distance(node)).min();
    Ok(nodes.into_iter().map(|(_, node)| RunNode { is_preferred: Some(distance(&node)) == nearest, ..node }).collect())
}
