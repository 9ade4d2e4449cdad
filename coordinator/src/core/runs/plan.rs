//! Assigns runs to nodes that hold their inputs, splits them where possible, and requeues runs from dead nodes.
//!
//! [`FairQueue`] decides the order. If no node has all inputs, the one with the most bytes is chosen. A run goes to a
//! node without its inputs only after a wait, and only to a slot that no run with local inputs needs. It does not wait
//! if no node with its inputs could ever execute it.

use super::{
    fair_queue::FairQueue,
    lost_rights,
    needs::{NeedsCache, RunNeeds},
    records::{NO_ATTEMPT, RunRecord, Runs, RunsOnNode, WaitingRuns},
    slots::RunSlots,
};
use crate::core::{
    command::Command,
    materials::records::Materials,
    pipelines::commands::PipelineCommand,
    plan_context::PlanContext,
    runs::records::STOPPED,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
};
use microtome_proto::{MaterialId, NodeId, RunId, run::Tails};
use std::{cmp::Reverse, collections::BTreeMap};

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = requeue(ctx)?;
    commands.extend(lost_rights::plan(ctx)?);
    if ctx.view.scan_keys::<WaitingRuns>(&[], None).next().is_none() {
        return Ok(commands);
    }
    let mut needs_cache = NeedsCache::default();
    let mut slots = RunSlots::count(ctx, &mut needs_cache)?;
    let waiting = if slots.are_exhausted() { Vec::new() } else { waiting_this_round(ctx)? };
    // Runs that must fetch their inputs get the slots left over by those that need not.
    let mut elsewhere = Vec::new();
    let mut queue = FairQueue::new(ctx.view, waiting)?;
    while let Some((run, record)) = queue.next(&slots) {
        if slots.are_exhausted() || commands.len() >= ctx.limits.commands_max {
            break;
        }
        if let Some(stop) = lost_rights::stop(ctx, &run, &record)? {
            commands.push(stop);
            continue;
        }
        let needs = needs_cache.get(ctx.view, &record.options)?;
        match inputs(ctx, &record, &needs)? {
            InputStatus::Deleted(input) => commands.push(Command::RunFailed {
                run,
                attempt: NO_ATTEMPT,
                reason: format!("{STOPPED}the required material {input} was deleted before the run could start"),
                logs: Tails::default(),
            }),
            InputStatus::Available(_) if slots.is_at_limit(&record) => {}
            InputStatus::Available(holders) => {
                let nodes = split_nodes(&record, &needs, &holders, &slots);
                if nodes.len() > 1 {
                    nodes.iter().for_each(|node| slots.take(node, &record, &needs));
                    let shards = u32::try_from(nodes.len()).unwrap_or(u32::MAX);
                    commands.push(Command::Pipeline(PipelineCommand::Split { run, shards }));
                    continue;
                }
                let preferred = preferred_nodes(&record, &needs, &holders, &slots);
                if let Some(node) = best_node(ctx, (&run, &record), &needs, &preferred, &slots) {
                    slots.take(&node, &record, &needs);
                    commands.push(Command::AssignRun { run, node });
                    continue;
                }
                slots.reserve(
                    |node| preferred.contains_key(node) && !ctx.observations.rejected_recently(&run, node),
                    &needs,
                );
                if ctx.at.millis_since(record.created_at) >= ctx.limits.copy_inputs_after_ms {
                    elsewhere.push((run, record, needs));
                }
            }
            InputStatus::Missing => {}
        }
    }
    let all_nodes = slots.nodes().map(|node| (node.clone(), 0)).collect();
    for (run, record, needs) in elsewhere {
        if !slots.is_at_limit(&record)
            && let Some(node) = best_node(ctx, (&run, &record), &needs, &all_nodes, &slots)
        {
            slots.take(&node, &record, &needs);
            commands.push(Command::AssignRun { run, node });
        }
    }
    Ok(commands)
}

/// Returns the waiting runs for this round. If there are too many, takes the first ones, a rotating share of the rest so
/// that blocked runs cannot starve others, and the last ones so that a new run need not wait for its share.
fn waiting_this_round(ctx: &PlanContext<'_>) -> Result<Vec<RunId>, StateError> {
    let waiting = ctx.view.scan_keys::<WaitingRuns>(&[], None);
    let mut waiting = waiting.map(|key| key.map(|(_, run)| run)).collect::<Result<Vec<_>, _>>()?;
    let limit = ctx.limits.waiting_runs_max;
    if waiting.len() > limit + limit / 8 {
        let last = waiting.split_off(waiting.len() - limit / 8);
        let others = waiting.split_off(limit / 2);
        let (count, at_once) = (others.len() as u64, limit - waiting.len());
        let first = ctx.observations.rounds() % count * at_once as u64 % count;
        waiting.extend(others.into_iter().cycle().skip(first as usize).take(at_once).chain(last));
    }
    Ok(waiting)
}

/// Ends attempts on nodes that are down or removed.
fn requeue(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for (node, status) in ctx.statuses.iter().filter(|(_, status)| !status.counts()) {
        let cause = if status.is_member() { "is not responding" } else { "was removed" };
        for entry in ctx.view.scan_records::<RunsOnNode>(&key_encoding::node(node), None) {
            let ((_, run), attempt) = entry?;
            commands.push(Command::RequeueRun { run, attempt, reason: format!("node {node} {cause}") });
        }
    }
    commands.truncate(ctx.limits.commands_max);
    Ok(commands)
}

/// The inputs of a run that one node holds.
#[derive(Default)]
struct LocalInputs {
    inputs: usize,
    bytes: u64,
}

enum InputStatus {
    /// An input was deleted, so the run can never start.
    Deleted(MaterialId),
    /// An input is incomplete or has no reachable replica.
    Missing,
    /// All inputs are readable, on these nodes.
    Available(BTreeMap<NodeId, LocalInputs>),
}

fn inputs(ctx: &PlanContext<'_>, run: &RunRecord, needs: &RunNeeds) -> Result<InputStatus, StateError> {
    let mut holders = BTreeMap::<NodeId, LocalInputs>::new();
    for input in &run.inputs {
        let held = match holders_of(ctx, input)? {
            Ok(held) => held,
            Err(inputs) => return Ok(inputs),
        };
        for (node, size) in held {
            let holding = holders.entry(node).or_default();
            holding.inputs += 1;
            holding.bytes += size;
        }
    }
    // Databases, layers and shard outputs are cached or small, so they only need to be readable somewhere.
    let mut others: Vec<_> = run.options.databases.iter().map(|file| file.material.clone()).collect();
    others.extend(needs.layer.clone());
    for shard in run.shards() {
        let shard = ctx.view.get_record::<Runs>(shard)?;
        others.extend(shard.into_iter().flat_map(|shard| shard.outputs).map(|output| output.material));
    }
    for other in &others {
        if let Err(inputs) = holders_of(ctx, other)? {
            return Ok(inputs);
        }
    }
    Ok(InputStatus::Available(holders))
}

/// Returns the reachable nodes that hold a material, with its size, or why it is unreadable.
fn holders_of(
    ctx: &PlanContext<'_>,
    material: &MaterialId,
) -> Result<Result<Vec<(NodeId, u64)>, InputStatus>, StateError> {
    let record = ctx.view.get_record::<Materials>(material)?;
    let Some(record) = record.filter(|record| !record.is_deleted()) else {
        return Ok(Err(InputStatus::Deleted(material.clone())));
    };
    let up = record.verified().filter(|replica| ctx.statuses.is(&replica.node, |status| status.is_up()));
    let held: Vec<_> = up.map(|replica| (replica.node.clone(), record.size)).collect();
    Ok(if held.is_empty() { Err(InputStatus::Missing) } else { Ok(held) })
}

/// Returns the nodes to split a run across: those that hold its slide and have room.
fn split_nodes(
    record: &RunRecord,
    needs: &RunNeeds,
    holders: &BTreeMap<NodeId, LocalInputs>,
    slots: &RunSlots<'_>,
) -> Vec<NodeId> {
    if record.split.is_some() || record.options.shards_max < 2 {
        return Vec::new();
    }
    let free = holders.keys().filter(|node| slots.has_room(node, needs));
    free.take(record.options.shards_max as usize).cloned().collect()
}

/// Returns the nodes that a run waits for, with the input bytes that they hold: the suitable nodes with all inputs, or else
/// those with some, or else all suitable ones.
fn preferred_nodes(
    record: &RunRecord,
    needs: &RunNeeds,
    holders: &BTreeMap<NodeId, LocalInputs>,
    slots: &RunSlots<'_>,
) -> BTreeMap<NodeId, u64> {
    let holding = |inputs_min: usize| -> BTreeMap<_, _> {
        let suitable = holders.iter().filter(|(node, held)| held.inputs >= inputs_min && slots.suits(node, needs));
        suitable.map(|(node, held)| (node.clone(), held.bytes)).collect()
    };
    if let Some(nodes) = [record.inputs.len(), 1].into_iter().map(holding).find(|nodes| !nodes.is_empty()) {
        return nodes;
    }
    // A holder that accepts no runs now may do so soon.
    if holders.keys().any(|node| !slots.accepts_runs(node)) {
        return BTreeMap::new();
    }
    slots.nodes().filter(|node| slots.suits(node, needs)).map(|node| (node.clone(), 0)).collect()
}

/// Chooses among the candidates with room: by input bytes, then by cached databases and layers, then the least busy.
fn best_node(
    ctx: &PlanContext<'_>,
    (run, record): (&RunId, &RunRecord),
    needs: &RunNeeds,
    candidates: &BTreeMap<NodeId, u64>,
    slots: &RunSlots<'_>,
) -> Option<NodeId> {
    let listed = record.options.databases.iter().filter_map(|file| file.key.split('/').next());
    let large = record.options.large_databases.iter().map(|database| database.name.as_str());
    let cacheable: Vec<_> = listed.chain(large).chain(needs.layer.as_ref().map(MaterialId::as_str)).collect();
    candidates
        .iter()
        .filter(|(node, _)| slots.has_room(node, needs) && !ctx.observations.rejected_recently(run, node))
        .min_by_key(|(node, bytes)| {
            (Reverse((**bytes, slots.cached(node, &cacheable), slots.free(node))), load(ctx, node))
        })
        .map(|(node, _)| node.clone())
}

fn load(ctx: &PlanContext<'_>, node: &NodeId) -> impl Ord + use<> {
    ctx.statuses.get(node).map(|status| status.load())
}
