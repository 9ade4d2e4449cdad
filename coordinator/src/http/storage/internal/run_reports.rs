//! Validates what a node reports about a run, and turns it into a command.

use super::truncate_reason;
use crate::{
    core::{
        compute::{pipelines::parameter_schema, runs::lost_rights::stop_reason},
        data::{
            commands::{command::Command, pipelines::PipelineCommand},
            records::runs::Runs,
            state::reader::TableReader as _,
        },
        people::access::Subject,
    },
    http::{App, Shared, compute::runs::handlers::check_sized, validate},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::extract::{Json, Path};
use microtome_proto::{
    NodeId, Problem, RunId, Timestamp,
    internal::RunReport,
    limits::{LOG_TAIL_LEN_MAX, RUN_OUTPUTS_MAX, RUN_PARAMETERS_LEN_MAX},
    pipeline::{INSTALL, PIPELINE_TEXT_LEN_MAX},
    run::{Output, Tails},
};

/// `POST /internal/v1/nodes/{id}/runs/{run}`.
pub(in crate::http) async fn run(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path((node, run)): Path<(NodeId, RunId)>,
    Json(report): Json<RunReport>,
) -> Result<StatusCode, Problem> {
    app.require_own_run(&subject, &run)?;
    let has_ended = !matches!(report, RunReport::Started { .. } | RunReport::Finalizing { .. });
    let command = match report {
        RunReport::Started { attempt } => Command::RunStarted { run, attempt },
        RunReport::Finalizing { attempt } => Command::Pipeline(PipelineCommand::Finalizing { run, attempt }),
        RunReport::Done { attempt, outputs, result, bytes_moved, logs } => {
            let logs = truncate_logs(logs);
            match app.validate_run_result(&run, &outputs, &result)? {
                // A retry on another node would fail the same way.
                Some(reason) => Command::RunFailed { run, attempt, reason: truncate_reason(reason), logs },
                None => Command::RunDone { run, attempt, outputs, result, bytes_moved, logs },
            }
        }
        RunReport::Failed { attempt, reason, logs } => {
            Command::RunFailed { run, attempt, reason: truncate_reason(reason), logs: truncate_logs(logs) }
        }
        RunReport::Refused { attempt, reason, is_mended } => {
            let reason = truncate_reason(reason);
            tracing::warn!(%run, %node, reason, "a node cannot execute a run");
            if !is_mended {
                let now_ms = app.control.now_ms();
                app.control.observe(|observed| observed.run_rejected(&run, &node, now_ms));
            }
            Command::RequeueRun { run, attempt, reason }
        }
    };
    app.group.propose(command).await?.into_result()?;
    if has_ended {
        // A slot has become free, and shards may be ready to merge.
        app.control.wake();
    }
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    /// Validates the outputs and result of an attempt. Returns the reason if they must not be stored.
    fn validate_run_result(
        &self,
        run: &RunId,
        outputs: &[Output],
        result: &serde_json::Value,
    ) -> Result<Option<String>, Problem> {
        let record = self.read_state(|view| view.get_record::<Runs>(run))?;
        if let Some(record) = &record
            && let Some(reason) = self.read_state(|view| stop_reason(view, record, Timestamp::now()))?
            && !record.state.is_final()
        {
            return Ok(Some(reason));
        }
        let installs = record.is_some_and(|record| record.pipeline == INSTALL);
        // The result of an installation holds the package's manifest and parameter schema.
        let len_max = if installs { 2 * PIPELINE_TEXT_LEN_MAX + 1_000 } else { RUN_PARAMETERS_LEN_MAX };
        if let Err(problem) = check_sized("result", result, len_max) {
            return Ok(Some(problem.detail));
        }
        if outputs.len() > RUN_OUTPUTS_MAX {
            return Ok(Some(format!("it made {} outputs: at most {RUN_OUTPUTS_MAX} are allowed", outputs.len())));
        }
        let misnamed = outputs.iter().find_map(|output| validate::name("an output's name", &output.name).err());
        Ok(misnamed
            .map(|problem| problem.detail)
            .or_else(|| if installs { parameter_schema::schema_error(&result["form"]) } else { None }))
    }
}

/// Truncates the log tails to the length stored in the cluster state.
fn truncate_logs(logs: Tails) -> Tails {
    let last = |text: String| text[text.ceil_char_boundary(text.len().saturating_sub(LOG_TAIL_LEN_MAX))..].to_owned();
    Tails { stdout: last(logs.stdout), stderr: last(logs.stderr) }
}
