//! One attempt of a run, from its order to its report.

use super::{
    RunExecutor, RunJob,
    attempt_state::{AttemptHandle, COMPUTING_FRACTION},
    error::{AttemptError, is_transient},
    input::LocalInput,
    outputs::AttemptOutputs,
    program_kinds::RunProgram,
    publish,
};
use microtome_proto::{Code, NodeId, internal::RunReport, run::Output};
use std::{path::Path, time::Duration};

/// Delay between attempts to report, on top of the client's own retries.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// How long a stopping node tries to deliver the final report.
const FINAL_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Executes `job` and reports the result. Returns whether the coordinators know that the attempt has ended.
pub(super) async fn execute(runs: &RunExecutor, job: &RunJob, handle: &AttemptHandle) -> bool {
    let Some(node_id) = runs.store.id() else { return false };
    let folder = runs.folder_of(job);
    let failure = attempt(runs, &node_id, job, handle, &folder).await.err();
    let path = folder.clone();
    if let Err(error) = crate::spawn_helpers::blocking(move || microtome_pipeline::remove_tree(&path)).await {
        tracing::warn!(folder = %folder.display(), %error, "cannot remove the working folder of a run");
    }
    let attempt = job.attempt;
    let is_stale = matches!(failure, Some(AttemptError::Stale));
    let final_report = match failure {
        None => {
            tracing::info!("run completed");
            return true;
        }
        Some(AttemptError::Failed(reason, logs)) => Some(RunReport::Failed { attempt, reason, logs }),
        Some(AttemptError::Rejected(reason)) => Some(RunReport::Refused { attempt, reason, is_mended: false }),
        Some(AttemptError::Mended(reason)) => Some(RunReport::Refused { attempt, reason, is_mended: true }),
        Some(AttemptError::Stopped) if runs.store.stop.is_cancelled() => {
            Some(RunReport::Refused { attempt, reason: "the node is stopping".to_owned(), is_mended: false })
        }
        Some(AttemptError::Stopped | AttemptError::Stale | AttemptError::OutputDeleted) => None,
    };
    tracing::info!(report = ?final_report, "attempt ended");
    // Stopped and withdrawn attempts are not reported.
    let Some(final_report) = final_report else { return is_stale };
    // A stopping node tries only briefly. Its missing heartbeats have the same effect a little later.
    match tokio::time::timeout(FINAL_REPORT_TIMEOUT, report(runs, &node_id, job, &final_report)).await {
        Ok(reported) => reported.is_ok(),
        Err(_) => handle
            .unless_stopped(report(runs, &node_id, job, &final_report))
            .await
            .is_some_and(|reported| reported.is_ok()),
    }
}

async fn attempt(
    runs: &RunExecutor,
    node_id: &NodeId,
    job: &RunJob,
    handle: &AttemptHandle,
    folder: &Path,
) -> Result<(), AttemptError> {
    handle.take_slot().await.ok_or(AttemptError::Stopped)?;
    handle.set_label("starting");
    // Remove leftovers from a crash of the node.
    let path = folder.to_owned();
    let cleared = crate::spawn_helpers::blocking(move || microtome_pipeline::remove_tree(&path)).await;
    cleared.map_err(|error| AttemptError::Rejected(format!("cannot empty the working folder: {error}")))?;
    let program = RunProgram::resolve(runs, job, folder, handle).await?;
    let needs_paths = !matches!(program, RunProgram::Analysis(..));
    let inputs = LocalInput::all(&runs.store, job, needs_paths, folder, handle).await?;
    report_unless_stopped(runs, node_id, job, handle, &RunReport::Started { attempt: job.attempt }).await?;

    handle.set_label(program.label());
    let produced = Box::pin(program.execute(runs, job, inputs, folder, handle)).await?;

    handle.set_label("publishing");
    report_finalizing(runs, node_id, job, handle).await?;
    let outputs = handle
        .unless_stopped(Box::pin(publish_all(runs, job, &produced, handle)))
        .await
        .ok_or(AttemptError::Stopped)??;
    let AttemptOutputs { result, logs, .. } = produced;
    let done = RunReport::Done { attempt: job.attempt, outputs, result, bytes_moved: handle.bytes_moved(), logs };
    report_unless_stopped(runs, node_id, job, handle, &done).await
}

async fn publish_all(
    runs: &RunExecutor,
    job: &RunJob,
    produced: &AttemptOutputs,
    handle: &AttemptHandle,
) -> Result<Vec<Output>, AttemptError> {
    let mut outputs = Vec::new();
    for (index, file) in produced.files.iter().enumerate() {
        let material = publish::publish(runs, job, file, handle).await?;
        outputs.push(Output { name: file.output.clone(), material });
        handle.set_progress(
            COMPUTING_FRACTION + (1.0 - COMPUTING_FRACTION) * (index + 1) as f64 / produced.files.len() as f64,
        );
    }
    Ok(outputs)
}

async fn report_unless_stopped(
    runs: &RunExecutor,
    node_id: &NodeId,
    job: &RunJob,
    handle: &AttemptHandle,
    message: &RunReport,
) -> Result<(), AttemptError> {
    handle.unless_stopped(report(runs, node_id, job, message)).await.ok_or(AttemptError::Stopped)?
}

/// Reports that the attempt can no longer be paused. Best effort, because the outputs do not depend on it.
async fn report_finalizing(
    runs: &RunExecutor,
    node_id: &NodeId,
    job: &RunJob,
    handle: &AttemptHandle,
) -> Result<(), AttemptError> {
    let report = RunReport::Finalizing { attempt: job.attempt };
    let sent = handle
        .unless_stopped(runs.store.client.run_report(node_id, &job.run, &report))
        .await
        .ok_or(AttemptError::Stopped)?;
    match sent {
        Err(error) if error.code() == Some(Code::StaleGeneration) => Err(AttemptError::Stale),
        _ => Ok(()),
    }
}

/// Sends a report, retrying transient errors indefinitely.
async fn report(runs: &RunExecutor, node_id: &NodeId, job: &RunJob, report: &RunReport) -> Result<(), AttemptError> {
    loop {
        let error = match runs.store.client.run_report(node_id, &job.run, report).await {
            Ok(()) => return Ok(()),
            Err(error) => error,
        };
        if !is_transient(&error) {
            tracing::info!(%error, "run report was rejected");
            return Err(match error.code() {
                Some(Code::StaleGeneration | Code::NotFound | Code::Gone) => AttemptError::Stale,
                // The attempt is still current, but this report is invalid.
                _ => AttemptError::failed(format!("the coordinator rejected the run's results: {error}")),
            });
        }
        tracing::debug!(%error, "cannot deliver run report; will retry");
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
