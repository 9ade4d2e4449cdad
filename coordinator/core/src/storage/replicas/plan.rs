//! Keeps each material at its population, on the best nodes.

use super::{
    clone_queue::{CloneGroup, Rank, Turn},
    plan_material::{MaterialActions, examine},
    planner_cache::{PlannerCache, RevisitReason},
    totals::Waits,
};
use crate::{
    data::{
        commands::command::Command, encoding::stored_records::StateError, records::materials::Materials,
        state::reader::TableReader as _,
    },
    storage::{
        nodes::plan_context::PlanContext,
        placement::{
            clone_target::{CloneConditions, Urgency},
            obstacle::{NodeObstacle, Obstacle},
            room::Room,
        },
        trash::{self, room::LackOfRoom},
    },
};
use microtome_proto::{MaterialId, placement::WaitEnd};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// After this many groups that have to wait, a round skips ahead, by a different amount each time, and tries as many again.
const WAITING_GROUPS_MAX: usize = 1_000;
/// Number of waiting clones for which a round asks the trash for room.
const LACKING_ROOM_MAX: usize = 32;

/// `lacking_room` has the second copies of uploads, for which the trash gives way first.
pub(crate) fn plan(
    ctx: &PlanContext<'_>,
    room: &mut Room<'_>,
    cache: &mut PlannerCache,
    mut lacking_room: Vec<LackOfRoom>,
) -> Result<Vec<Command>, StateError> {
    let copying = cache.refresh(ctx, room)?;
    let mut commands = gather(ctx, room, cache.due(RevisitReason::LostAssignments), |found| found.lost)?;
    let mut drops = gather(ctx, room, cache.due(RevisitReason::Drops), |found| found.drops)?;
    let CloneRound { commands: mut clones, waits, given_up, lacking_room: for_clones, .. } =
        start_clones(ctx, room, cache, copying);
    lacking_room.extend(for_clones);
    if cache.backlog.is_empty() {
        drops.extend(gather(ctx, room, given_up.into_iter(), |found| found.postponed_drops)?);
    } else {
        let mut outdated = BTreeSet::new();
        for material in clones.iter().filter_map(cloned_material) {
            if !cache.confirm_request(ctx, room, material)? {
                outdated.insert(material.clone());
            }
        }
        clones.retain(|clone| cloned_material(clone).is_some_and(|material| !outdated.contains(material)));
    }
    commands.extend(clones);
    commands.extend(drops);
    let planned = trash::room::plan(ctx, room, &lacking_room)?;
    commands.extend(planned.commands);
    cache.waiting_clones = if planned.serves_all { with_room_coming(&waits, &lacking_room) } else { waits };
    Ok(commands)
}

/// Nobody has to add room for these clones.
fn with_room_coming(waits: &Waits, served: &[LackOfRoom]) -> Waits {
    let mut changed = Waits::default();
    for ((work, obstacle), count) in waits.iter() {
        let obstacle = match obstacle {
            Obstacle::At(node, NodeObstacle::NoRoom) if served.iter().any(|clone| clone.nodes.contains(node)) => {
                Obstacle::At(node.clone(), NodeObstacle::Freeing)
            }
            other => other.clone(),
        };
        changed.add((work.clone(), obstacle), count);
    }
    changed
}

fn cloned_material(command: &Command) -> Option<&MaterialId> {
    match command {
        Command::AddReplica { material, .. } | Command::MoveReplica { material, .. } => Some(material),
        _ => None,
    }
}

/// Collects commands of one kind in material order, up to the limit per round.
fn gather<'m>(
    ctx: &PlanContext<'_>,
    room: &Room<'_>,
    materials: impl Iterator<Item = &'m MaterialId>,
    kind: impl Fn(MaterialActions) -> Vec<Command>,
) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for id in materials.take(ctx.limits.examined_max) {
        if commands.len() >= ctx.limits.commands_max {
            break;
        }
        if let Some(record) = ctx.view.get_record::<Materials>(id)? {
            commands.extend(kind(examine(ctx, room, id, &record)?));
        }
    }
    commands.truncate(ctx.limits.commands_max);
    Ok(commands)
}

#[derive(Default)]
struct CloneRound<'q> {
    commands: Vec<Command>,
    waits: Waits,
    /// Materials whose drain goes on although they will survive less.
    given_up: Vec<&'q MaterialId>,
    /// The next material of each group that has been reached.
    turns: BTreeMap<Rank<&'q MaterialId>, Turn<'q>>,
    waiting_groups: usize,
    /// The most urgent first.
    lacking_room: Vec<LackOfRoom>,
}

/// Starts clones within the limits, the most urgent first, and records why the others wait.
fn start_clones<'q>(
    ctx: &PlanContext<'_>,
    room: &mut Room<'_>,
    cache: &'q PlannerCache,
    copying: usize,
) -> CloneRound<'q> {
    let queue = &cache.clones;
    let (mut round, mut groups, mut has_skipped) = (CloneRound::default(), queue.groups(), false);
    while round.commands.len() < ctx.limits.commands_max && round.waiting_groups < 2 * WAITING_GROUPS_MAX {
        let mut skipped = 0;
        if round.waiting_groups == WAITING_GROUPS_MAX && !std::mem::replace(&mut has_skipped, true) {
            let parts = groups.len().div_ceil(WAITING_GROUPS_MAX).max(1);
            skipped = ctx.observations.rounds() as usize % parts * WAITING_GROUPS_MAX;
        }
        // Groups come in order, so one more for each turn is enough.
        round.line_up(groups.nth(skipped).and_then(|group| queue.first_of(group)));
        let Some(((urgency, ..), turn)) = round.turns.pop_first() else { break };
        // A material that is down to one replica may not have been found yet.
        let must_wait = urgency > Urgency::Short(1) && cache.backlog.may_hide_losses();
        if must_wait || copying + round.commands.len() >= urgency.share_of(ctx.limits.copies_max) {
            break;
        }
        round.take_turn(ctx, room, turn);
    }
    for (work, queued) in queue.lengths.iter() {
        let explained = round.waits.sum(|(other, _)| other == work);
        round.waits.add((work.clone(), Obstacle::Queue), queued.saturating_sub(explained));
    }
    round
}

impl<'q> CloneRound<'q> {
    fn line_up(&mut self, turn: Option<Turn<'q>>) {
        self.turns.extend(turn.map(|turn| (turn.rank(), turn)));
    }

    fn take_turn(&mut self, ctx: &PlanContext<'_>, room: &mut Room<'_>, turn: Turn<'q>) {
        let ((size, id), group) = (turn.material, &*turn.group);
        let failed_on = &ctx.observations.failed_on(id);
        let clones_per_node_max = group.request.urgency().share_of(ctx.limits.copies_per_node_max);
        let conditions = CloneConditions { size: *size, clones_per_node_max, failed_on };
        match room.choose(&group.request, conditions) {
            Ok(target) => {
                let (material, node, replaces) = (id.clone(), target.node.id.clone(), target.replaces.cloned());
                room.start_clone(&node, *size);
                let again = group.request.after(&node).map(|request| Arc::new(CloneGroup { request, ..group.clone() }));
                self.line_up(again.map(|group| Turn { group, material: turn.material, behind: Default::default() }));
                self.commands.push(match replaces {
                    Some(from) => Command::MoveReplica { material, from, node },
                    None => Command::AddReplica { material, node },
                });
            }
            Err(obstacle) if group.has_postponed_drops && obstacle.ends() == WaitEnd::ByAdministrator => {
                if self.given_up.len() >= ctx.limits.commands_max {
                    return;
                }
                self.given_up.push(id);
            }
            Err(obstacle) => {
                // A file in the trash has no work, and no other gives way to it.
                if !group.work.is_empty() && !matches!(obstacle, Obstacle::At(_, NodeObstacle::Busy)) {
                    self.ask_for_room(room, &turn, conditions);
                }
                // A failed clone says nothing about the other materials.
                let count = if failed_on.is_empty() { 1 + turn.behind.len() as u64 } else { 1 };
                group.work.iter().for_each(|work| self.waits.add((work.clone(), obstacle.clone()), count));
                if failed_on.is_empty() {
                    self.waiting_groups += 1;
                    return;
                }
            }
        }
        self.line_up(turn.next());
    }

    /// Asks for those behind it too, so that second copies keep up with the uploads.
    fn ask_for_room(&mut self, room: &Room<'_>, turn: &Turn<'q>, conditions: CloneConditions<'_>) {
        let count_max = LACKING_ROOM_MAX - self.lacking_room.len();
        if count_max == 0 {
            return;
        }
        let nodes = room.lacking_only_room(&turn.group.request, conditions);
        if !nodes.is_empty() {
            let waiting = [turn.material].into_iter().chain(turn.behind.clone()).take(count_max);
            self.lacking_room.extend(waiting.map(|(size, _)| LackOfRoom { size: *size, nodes: nodes.clone() }));
        }
    }
}
