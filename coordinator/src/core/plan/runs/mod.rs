//! Assigns runs to nodes that hold their inputs, splits them where possible, and requeues runs from dead nodes.

mod slots;

use super::Scene;
use crate::core::{
    command::{Command, Work},
    keys,
    tables::{Materials, NO_ATTEMPT, RunRecord, Runs, RunsOnNode, WaitingRuns},
    view::{Typed, ViewError},
};
use microtome_proto::{MaterialId, NodeId, RunId, run::Tails};
use slots::Slots;
use std::{cmp::Reverse, collections::BTreeMap};

pub(super) fn plan(scene: &Scene<'_>) -> Result<Vec<Command>, ViewError> {
    let mut commands = requeue(scene)?;
    if scene.view.scan_keys::<WaitingRuns>(&[], None).next().is_none() {
        return Ok(commands);
    }
    let mut slots = Slots::count(scene)?;
    let waiting = if slots.are_gone() { Vec::new() } else { in_turn(scene)? };
    // Runs that must fetch their inputs get the slots left over by those that need not.
    let mut elsewhere = Vec::new();
    for run in waiting {
        if slots.are_gone() || commands.len() >= scene.knobs.commands_max {
            break;
        }
        let Some(record) = scene.view.get_record::<Runs>(&run)? else { continue };
        match inputs(scene, &record)? {
            Inputs::Gone(input) => commands.push(Command::RunFailed {
                run,
                attempt: NO_ATTEMPT,
                reason: format!("the required material {input} was deleted before the run could start"),
                logs: Tails::default(),
            }),
            Inputs::Held(_) if slots.is_at_limit(&record) => {}
            Inputs::Held(holders) => {
                let among = among(&record, &holders, &slots);
                if among.len() > 1 {
                    among.iter().for_each(|node| slots.take(node, &record));
                    let parts = u32::try_from(among.len()).unwrap_or(u32::MAX);
                    commands.push(Command::Work(Work::Part { run, parts }));
                } else if let Some(node) = here(scene, &run, &record, &holders, &slots) {
                    slots.take(&node, &record);
                    commands.push(Command::AssignRun { run, node });
                } else if record.inputs.is_empty()
                    || scene.at.millis_since(record.created_at) >= scene.knobs.copy_inputs_after_ms
                {
                    elsewhere.push((run, record));
                }
            }
            Inputs::Missing => {}
        }
    }
    for (run, record) in elsewhere {
        if slots.is_at_limit(&record) {
            continue;
        }
        let able = slots.able().filter(|node| slots.takes(node, &record) && !scene.observed.refused_lately(&run, node));
        let node = able.min_by_key(|node| (Reverse(slots.free(node)), load(scene, node))).cloned();
        if let Some(node) = node {
            slots.take(&node, &record);
            commands.push(Command::AssignRun { run, node });
        }
    }
    Ok(commands)
}

/// Returns the waiting runs for this round. If there are too many, takes the first ones and a rotating share of the
/// rest, so that blocked runs cannot starve others.
fn in_turn(scene: &Scene<'_>) -> Result<Vec<RunId>, ViewError> {
    let waiting = scene.view.scan_keys::<WaitingRuns>(&[], None);
    let mut waiting = waiting.map(|key| key.map(|(_, run)| run)).collect::<Result<Vec<_>, _>>()?;
    let most = scene.knobs.waiting_runs_max;
    if waiting.len() > most {
        let others = waiting.split_off(most / 2);
        let (count, at_once) = (others.len() as u64, most - waiting.len());
        let first = scene.observed.rounds() % count * at_once as u64 % count;
        waiting.extend(others.into_iter().cycle().skip(first as usize).take(at_once));
    }
    Ok(waiting)
}

/// Ends attempts on nodes that are down or removed.
fn requeue(scene: &Scene<'_>) -> Result<Vec<Command>, ViewError> {
    let mut commands = Vec::new();
    for (node, peer) in scene.roster.iter().filter(|(_, peer)| !peer.counts()) {
        let why = if peer.is_member() { "is not responding" } else { "was removed" };
        for entry in scene.view.scan_records::<RunsOnNode>(&keys::node(node), None) {
            let ((_, run), attempt) = entry?;
            commands.push(Command::RequeueRun { run, attempt, reason: format!("node {node} {why}") });
        }
    }
    commands.truncate(scene.knobs.commands_max);
    Ok(commands)
}

/// The inputs of a run that one node holds.
#[derive(Default)]
struct Holding {
    inputs: usize,
    bytes: u64,
}

enum Inputs {
    /// An input was deleted, so the run can never start.
    Gone(MaterialId),
    /// An input is incomplete or has no reachable replica.
    Missing,
    /// All inputs are readable, on these nodes.
    Held(BTreeMap<NodeId, Holding>),
}

fn inputs(scene: &Scene<'_>, run: &RunRecord) -> Result<Inputs, ViewError> {
    let mut holders = BTreeMap::<NodeId, Holding>::new();
    for input in &run.inputs {
        let held = match holders_of(scene, input)? {
            Ok(held) => held,
            Err(inputs) => return Ok(inputs),
        };
        for (node, size) in held {
            let holding = holders.entry(node).or_default();
            holding.inputs += 1;
            holding.bytes += size;
        }
    }
    // Databases and shard outputs are small or fetched, so they only need to be readable somewhere.
    let mut others: Vec<_> = run.manner.databases.iter().map(|file| file.material.clone()).collect();
    for part in run.parts() {
        let part = scene.view.get_record::<Runs>(part)?;
        others.extend(part.into_iter().flat_map(|part| part.outputs).map(|output| output.material));
    }
    for other in &others {
        if let Err(inputs) = holders_of(scene, other)? {
            return Ok(inputs);
        }
    }
    Ok(Inputs::Held(holders))
}

/// Returns the reachable nodes that hold a material, with its size, or why it is unreadable.
fn holders_of(scene: &Scene<'_>, material: &MaterialId) -> Result<Result<Vec<(NodeId, u64)>, Inputs>, ViewError> {
    let record = scene.view.get_record::<Materials>(material)?;
    let Some(record) = record.filter(|record| !record.is_deleted()) else {
        return Ok(Err(Inputs::Gone(material.clone())));
    };
    let up = record.verified().filter(|replica| scene.roster.is(&replica.node, |peer| peer.is_up()));
    let held: Vec<_> = up.map(|replica| (replica.node.clone(), record.size)).collect();
    Ok(if held.is_empty() { Err(Inputs::Missing) } else { Ok(held) })
}

/// Returns the nodes to split a run across: those that hold its slide and have a free slot.
fn among(record: &RunRecord, holders: &BTreeMap<NodeId, Holding>, slots: &Slots) -> Vec<NodeId> {
    if record.parting.is_some() || record.manner.parts_max < 2 {
        return Vec::new();
    }
    let free = holders.keys().filter(|node| slots.takes(node, record) && slots.free(node) > 0);
    free.take(record.manner.parts_max as usize).cloned().collect()
}

/// Chooses the least busy node that holds all inputs, or else the one with the most input bytes. `None` if they have no
/// free slot.
fn here(
    scene: &Scene<'_>,
    run: &RunId,
    record: &RunRecord,
    holders: &BTreeMap<NodeId, Holding>,
    slots: &Slots,
) -> Option<NodeId> {
    let is_whole = |holding: &Holding| holding.inputs == record.inputs.len();
    let any_whole = holders.iter().any(|(node, holding)| is_whole(holding) && slots.takes(node, record));
    let may =
        |node: &NodeId| slots.takes(node, record) && slots.free(node) > 0 && !scene.observed.refused_lately(run, node);
    holders
        .iter()
        .filter(|(node, holding)| (is_whole(holding) || !any_whole) && may(node))
        .min_by_key(|(node, holding)| (Reverse(holding.bytes), Reverse(slots.free(node)), load(scene, node)))
        .map(|(node, _)| node.clone())
}

fn load(scene: &Scene<'_>, node: &NodeId) -> impl Ord + use<> {
    scene.roster.get(node).map(|peer| peer.load())
}
