//! Assigns runs to nodes that hold their inputs, splits them where possible, and requeues runs from dead nodes.
//!
//! [`FairQueue`] decides the order, and [`eligible_nodes`] the nodes. A run whose preferred nodes are busy goes to another one
//! after a wait, or before a less important run would.

use super::{
    fair_queue::{FairQueue, QueuedRun},
    lost_rights,
    needs::{NeedsCache, RunNeeds},
    readiness::{NotReady, RunNode, eligible_nodes},
    slots::RunSlots,
};
use crate::{
    data::{
        commands::{command::Command, pipelines::PipelineCommand},
        encoding::{key_encoding, stored_records::StateError},
        records::runs::{NO_ATTEMPT, RunRecord, Runs, RunsOnNode, WaitingRuns},
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{plan_context::PlanContext, status::NodeStatus},
        placement::room::Room,
    },
};
use microtome_proto::{
    MaterialId, RunId,
    run::{RunState, Tails},
};
use std::cmp::Reverse;

/// While no slot is free, only one round in this many looks for runs that can never start.
const ROUNDS_PER_CHECK: u64 = 16;
/// So many of the newest runs are offered the quick lanes in every round. Older ones get them when their turn comes.
const NEWEST_RUNS: usize = 16;

pub(crate) fn plan<'a>(ctx: &PlanContext<'a>, room: &mut Room<'a>) -> Result<Vec<Command>, StateError> {
    let mut commands = requeue(ctx)?;
    commands.extend(lost_rights::plan(ctx)?);
    if ctx.view.scan_keys::<WaitingRuns>(&[], None).next().is_none() {
        return Ok(commands);
    }
    let mut needs_cache = NeedsCache::default();
    let slots = RunSlots::count(ctx, &mut needs_cache)?;
    let only_checks = slots.are_exhausted();
    let mut round = RunRound { ctx, room, slots, commands, passed_over: Vec::new() };
    let started = if only_checks { round.start_newest_quick_runs(&mut needs_cache)? } else { Vec::new() };
    if only_checks && !ctx.observations.rounds().is_multiple_of(ROUNDS_PER_CHECK) {
        return Ok(round.commands);
    }
    let mut waiting = waiting_this_round(ctx)?;
    waiting.retain(|run| !started.contains(run));
    let mut queue = FairQueue::new(ctx.view, waiting)?;
    while let Some(run) = queue.next(&round.slots) {
        if (round.slots.are_exhausted() && !only_checks) || round.commands.len() >= ctx.limits.commands_max {
            break;
        }
        if let Some(stop) = lost_rights::stop(ctx, &run.id, &run.record)? {
            round.commands.push(stop);
            continue;
        }
        let needs = needs_cache.get(ctx.view, &run.record.options)?;
        match eligible_nodes(ctx, round.room, &run.id, &run.record, &needs)? {
            Ok(nodes) => round.take_turn(ReadyRun { run, needs, nodes }),
            Err(NotReady::Never(reason)) => {
                round.commands.push(Command::RunFailed {
                    run: run.id,
                    attempt: NO_ATTEMPT,
                    reason,
                    logs: Tails::default(),
                });
            }
            Err(NotReady::WaitsFor(_)) => {}
        }
    }
    round.start_elsewhere(|run, _| ctx.at.millis_since(run.record.created_at) >= ctx.limits.copy_inputs_after_ms);
    Ok(round.commands)
}

struct ReadyRun<'a> {
    run: QueuedRun,
    needs: RunNeeds,
    nodes: Vec<RunNode<'a>>,
}

struct RunRound<'r, 'a> {
    ctx: &'r PlanContext<'a>,
    room: &'r mut Room<'a>,
    slots: RunSlots<'a>,
    commands: Vec<Command>,
    /// The runs whose preferred nodes are busy, in the order of the queue.
    passed_over: Vec<ReadyRun<'a>>,
}

impl<'a> RunRound<'_, 'a> {
    /// Returns the runs that it has started.
    fn start_newest_quick_runs(&mut self, needs_cache: &mut NeedsCache) -> Result<Vec<RunId>, StateError> {
        let ctx = self.ctx;
        let mut started = Vec::new();
        let newest = ctx.view.scan_records::<Runs>(&[], None).take(NEWEST_RUNS).collect::<Result<Vec<_>, _>>()?;
        for (id, record) in newest.into_iter().rev() {
            if record.state != RunState::Waiting
                || record.quick_lane().is_none()
                || lost_rights::stop(ctx, &id, &record)?.is_some()
            {
                continue;
            }
            let needs = needs_cache.get(ctx.view, &record.options)?;
            if let Ok(nodes) = eligible_nodes(ctx, self.room, &id, &record, &needs)?
                && self.start_in_lane(&id, &record, &nodes)
            {
                started.push(id);
            }
        }
        Ok(started)
    }

    /// Returns whether a node that holds the run's inputs has its lane free.
    fn start_in_lane(&mut self, id: &RunId, record: &RunRecord, nodes: &[RunNode<'a>]) -> bool {
        let Some(lane) = record.quick_lane() else { return false };
        for node in nodes.iter().filter(|node| node.is_preferred) {
            let has_room = self.room.node(node.id).is_some_and(|it| self.room.on(it) >= node.bytes_missing);
            if has_room && self.slots.take_lane(node.id, lane) {
                self.room.take(node.id, node.bytes_missing);
                self.commands.push(Command::AssignRun { run: id.clone(), node: node.id.clone() });
                return true;
            }
        }
        false
    }

    fn take_turn(&mut self, ready: ReadyRun<'a>) {
        let has_slot = self.free_nodes(&ready).any(|node| node.is_preferred);
        if !has_slot && self.start_in_lane(&ready.run.id, &ready.run.record, &ready.nodes) {
            return;
        }
        let (at, patience_ms) = (self.ctx.at, self.ctx.limits.copy_inputs_after_ms);
        if has_slot {
            self.start_elsewhere(|earlier, slots| earlier.goes_before(&ready.run, slots, at, patience_ms));
        }
        if !self.split(&ready) && !self.start_or_reserve(&ready, |node| node.is_preferred) {
            self.passed_over.push(ready);
        }
    }

    /// Offers the other nodes to those of the passed over runs that are due.
    fn start_elsewhere(&mut self, is_due: impl Fn(&QueuedRun, &RunSlots<'_>) -> bool) {
        let mut passed_over = std::mem::take(&mut self.passed_over);
        passed_over.retain(|ready| {
            let is_due = is_due(&ready.run, &self.slots);
            if is_due {
                self.start_or_reserve(ready, |node| !node.is_preferred);
            }
            !is_due
        });
        self.passed_over = passed_over;
    }

    fn free_nodes(&self, ready: &ReadyRun<'a>) -> impl Iterator<Item = RunNode<'a>> {
        let may_start = !self.slots.is_at_limit(&ready.run.record);
        ready.nodes.iter().copied().filter(move |node| {
            may_start
                && self.slots.can_start(node.id, &ready.needs)
                && self.room.node(node.id).is_some_and(|it| self.room.on(it) >= node.bytes_missing)
        })
    }

    /// Splits a run if several nodes hold its slide and are free. Returns whether it did.
    fn split(&mut self, ready: &ReadyRun<'a>) -> bool {
        let record = &ready.run.record;
        let holders = self.free_nodes(ready).filter(|node| node.inputs_missing < record.inputs.len());
        let nodes: Vec<_> = holders.take(record.options.shards_max as usize).collect();
        if record.split.is_some() || nodes.len() < 2 {
            return false;
        }
        nodes.iter().for_each(|node| self.slots.take(node.id, record, &ready.needs));
        let shards = u32::try_from(nodes.len()).unwrap_or(u32::MAX);
        self.commands.push(Command::Pipeline(PipelineCommand::Split { run: ready.run.id.clone(), shards }));
        true
    }

    /// Chooses a free node: by input bytes, then by cached databases and layers, then the least busy. Returns whether
    /// there is one.
    fn start_or_reserve(&mut self, ready: &ReadyRun<'a>, filter: fn(&RunNode<'_>) -> bool) -> bool {
        let ReadyRun { run: QueuedRun { id, record, .. }, needs, nodes } = ready;
        let listed = record.options.databases.iter().filter_map(|file| file.key.split('/').next());
        let large = record.options.large_databases.iter().map(|database| database.name.as_str());
        let cacheable: Vec<_> = listed.chain(large).chain(needs.layer.as_ref().map(MaterialId::as_str)).collect();
        let best = self.free_nodes(ready).filter(filter).min_by_key(|node| {
            let load = self.ctx.statuses.get(node.id).map(NodeStatus::load);
            (node.bytes_missing, Reverse((self.slots.cached(node.id, &cacheable), self.slots.free(node.id))), load)
        });
        if let Some(node) = best {
            self.slots.take(node.id, record, needs);
            self.room.take(node.id, node.bytes_missing);
            self.commands.push(Command::AssignRun { run: id.clone(), node: node.id.clone() });
        } else if !self.slots.is_at_limit(record) {
            self.slots.reserve(nodes.iter().copied().filter(filter).map(|node| node.id), needs);
        }
        best.is_some()
    }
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
