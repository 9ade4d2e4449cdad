//! Stops runs that their submitters may no longer execute.

use crate::{
    data::{
        commands::command::Command,
        encoding::stored_records::StateError,
        records::runs::{RunRecord, Runs, RunsOnNode, STOPPED},
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Refusal, Resource, Subject, decide},
    storage::nodes::plan_context::PlanContext,
};
use microtome_proto::{RunId, Timestamp, run::Tails};

/// Says why a run must stop, if so.
pub fn stop_reason(view: &dyn StateReader, run: &RunRecord, at: Timestamp) -> Result<Option<String>, StateError> {
    let refusal = match Subject::of_grant(view, run.owner.as_ref(), &run.options.parent, at)? {
        Ok(submitter) => decide(view, &submitter, Action::Analyse, Resource::Work(&run.inputs, &run.options))?.err(),
        Err(refusal) => Some(refusal),
    };
    Ok(refusal.map(stopped))
}

pub fn stopped(refusal: Refusal) -> String {
    let Refusal { reason, .. } = refusal;
    format!("{STOPPED}the submitter may no longer do this ({reason})")
}

/// Returns the command that stops a waiting or assigned run, if it must stop.
pub(super) fn stop(ctx: &PlanContext<'_>, run: &RunId, record: &RunRecord) -> Result<Option<Command>, StateError> {
    let fail =
        |reason| Command::RunFailed { run: run.clone(), attempt: record.attempt, reason, logs: Tails::default() };
    Ok(stop_reason(ctx.view, record, ctx.at)?.map(fail))
}

/// Checks the runs on nodes. Waiting ones are checked when it is their turn.
pub(super) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for entry in ctx.view.scan_keys::<RunsOnNode>(&[], None) {
        let (node, run) = entry?;
        // The runs of other nodes are requeued in this round.
        if ctx.statuses.is(&node, |status| status.counts())
            && let Some(record) = ctx.view.get_record::<Runs>(&run)?
        {
            commands.extend(stop(ctx, &run, &record)?);
        }
    }
    Ok(commands)
}
