//! Plans rebalancing: moves replicas from the fullest nodes to the emptiest until nothing is left to move.

use super::{
    Balance, ReplicaMove,
    moves::{MoveLimits, MoveSearch},
};
use crate::{
    data::{commands::command::Command, encoding::stored_records::StateError},
    storage::{nodes::plan_context::PlanContext, placement::room::Room},
};

/// Returns the moves to start, or the command that ends rebalancing. Fill levels are not final while a node is expected
/// back or a clone is in progress.
pub(crate) fn plan(ctx: &PlanContext<'_>, room: &mut Room<'_>) -> Result<Vec<Command>, StateError> {
    let mut balance = Balance::load(ctx.view, room)?;
    let budget = ctx.limits.copies_max.saturating_sub(balance.copying).min(ctx.limits.commands_max);
    if !balance.waits_for.is_empty() || budget == 0 {
        return Ok(Vec::new());
    }
    let limits = MoveLimits::new(budget, ctx.limits.moves_per_node_max, !balance.moving.is_empty());
    let moves = balance.moves(&MoveSearch { view: ctx.view, observations: ctx.observations, limits }, room)?;
    if moves.is_empty() && balance.moving.is_empty() && balance.copying == 0 {
        return Ok(vec![Command::Rebalance { wanted: false }]);
    }
    let start = |it: ReplicaMove| Command::MoveReplica { material: it.material, from: it.from, node: it.to };
    Ok(moves.into_iter().map(start).collect())
}
