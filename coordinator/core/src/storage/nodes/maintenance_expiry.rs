//! Ends node maintenance when it expires.

use super::plan_context::PlanContext;
use crate::data::commands::command::Command;

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Vec<Command> {
    let is_over = |until| until <= ctx.at;
    let over = ctx
        .statuses
        .iter()
        .filter(|(_, status)| status.is_member() && status.record.maintenance_until.is_some_and(is_over));
    over.map(|(node, _)| Command::EndMaintenance { node: node.clone() }).collect()
}
