//! One attempt of a run, from its order to its report.

use super::{Job, input::Input, made::Made, program::Program, progress::Handle, publish};
use crate::{Node, reports::is_final};
use microtome_client::ClientError;
use microtome_proto::{
    Code, NodeId,
    internal::RunReport,
    protocol::PIPELINES,
    run::{Output, Tails},
};
use std::{path::Path, sync::atomic::Ordering, time::Duration};

/// Delay between attempts to report, on top of the client's own retries.
const PAUSE: Duration = Duration::from_secs(2);
/// How long a stopping node tries to deliver the final report.
const FAREWELL_WITHIN: Duration = Duration::from_secs(2);
/// Fraction of the progress that covers computing. The rest covers publishing.
pub(super) const COMPUTING_SHARE: f64 = 0.9;

/// The reason why an attempt did not succeed.
pub(super) enum Broken {
    /// The attempt was ordered to stop, or the node is stopping.
    Stopped,
    /// A newer attempt exists, so this one is not reported.
    Stale,
    /// An output material was deleted, which normally means that the attempt was withdrawn. If the order is repeated,
    /// the attempt runs again.
    Gone,
    /// The run would fail on any node. Contains the reason for the user and the end of the program's logs.
    Failed(String, Tails),
    /// This node cannot execute the run. Contains the reason for the operator.
    Refused(String),
}

impl Broken {
    /// A permanent failure without logs.
    pub(super) fn failed(reason: impl Into<String>) -> Self {
        Self::Failed(reason.into(), Tails::default())
    }
}

/// Executes `job` and reports the result. Returns whether the coordinators know that the attempt has ended.
pub(super) async fn carry_out(node: &Node, job: &Job, handle: &Handle) -> bool {
    let Some(me) = node.id() else { return false };
    let folder = node.runs.folder_of(job);
    let broken = attempt(node, &me, job, handle, &folder).await.err();
    let left = folder.clone();
    if let Err(error) = crate::tasks::blocking(move || microtome_pipeline::clear(&left)).await {
        tracing::warn!(folder = %folder.display(), %error, "cannot remove the working folder of a run");
    }
    let attempt = job.attempt;
    let is_stale = matches!(broken, Some(Broken::Stale));
    let last = match broken {
        None => {
            tracing::info!(run = %job.run, %attempt, "run completed");
            return true;
        }
        Some(Broken::Failed(reason, logs)) => Some(RunReport::Failed { attempt, reason, logs }),
        Some(Broken::Refused(reason)) => Some(RunReport::Refused { attempt, reason }),
        Some(Broken::Stopped) if node.stop.is_cancelled() => {
            Some(RunReport::Refused { attempt, reason: "the node is stopping".to_owned() })
        }
        Some(Broken::Stopped | Broken::Stale | Broken::Gone) => None,
    };
    tracing::info!(run = %job.run, %attempt, report = ?last, "attempt ended");
    // Stopped and withdrawn attempts are not reported.
    let Some(last) = last else { return is_stale };
    // A stopping node tries only briefly. Its missing heartbeats have the same effect a little later.
    match tokio::time::timeout(FAREWELL_WITHIN, report(node, &me, job, &last)).await {
        Ok(reported) => reported.is_ok(),
        Err(_) => handle.unless_stopped(report(node, &me, job, &last)).await.is_some_and(|reported| reported.is_ok()),
    }
}

async fn attempt(node: &Node, me: &NodeId, job: &Job, handle: &Handle, folder: &Path) -> Result<(), Broken> {
    handle.take_slot().await.ok_or(Broken::Stopped)?;
    handle.begin("starting");
    // Remove leftovers from a crash of the node.
    let left = folder.to_owned();
    let cleared = crate::tasks::blocking(move || microtome_pipeline::clear(&left)).await;
    cleared.map_err(|error| Broken::Refused(format!("cannot empty the working folder: {error}")))?;
    let program = Program::of(node, job, folder, handle).await?;
    let inputs = Input::all(node, job, folder, handle).await?;
    tell(node, me, job, handle, &RunReport::Started { attempt: job.attempt }).await?;

    handle.begin(program.label());
    let made = Box::pin(program.carry_out(node, job, inputs, folder, handle)).await?;

    handle.begin("publishing");
    if node.spoken.load(Ordering::Relaxed) >= PIPELINES {
        finalizing(node, me, job, handle).await?;
    }
    let outputs =
        handle.unless_stopped(Box::pin(publish_all(node, job, &made, handle))).await.ok_or(Broken::Stopped)??;
    let Made { result, logs, .. } = made;
    let done = RunReport::Done { attempt: job.attempt, outputs, result, bytes_moved: handle.bytes_moved(), logs };
    tell(node, me, job, handle, &done).await
}

async fn publish_all(node: &Node, job: &Job, made: &Made, handle: &Handle) -> Result<Vec<Output>, Broken> {
    let mut outputs = Vec::new();
    for (index, file) in made.files.iter().enumerate() {
        let material = publish::publish(node, job, file, handle).await?;
        outputs.push(Output { name: file.output.clone(), material });
        handle.is_at(COMPUTING_SHARE + (1.0 - COMPUTING_SHARE) * (index + 1) as f64 / made.files.len() as f64);
    }
    Ok(outputs)
}

async fn tell(node: &Node, me: &NodeId, job: &Job, handle: &Handle, told: &RunReport) -> Result<(), Broken> {
    handle.unless_stopped(report(node, me, job, told)).await.ok_or(Broken::Stopped)?
}

/// Reports that the attempt can no longer be paused. Best effort, because the outputs do not depend on it.
async fn finalizing(node: &Node, me: &NodeId, job: &Job, handle: &Handle) -> Result<(), Broken> {
    let report = RunReport::Finalizing { attempt: job.attempt };
    let told = handle.unless_stopped(node.cluster.run_report(me, &job.run, &report)).await.ok_or(Broken::Stopped)?;
    match told {
        Err(error) if error.code() == Some(Code::StaleGeneration) => Err(Broken::Stale),
        _ => Ok(()),
    }
}

/// Sends a report, retrying transient errors indefinitely.
async fn report(node: &Node, me: &NodeId, job: &Job, report: &RunReport) -> Result<(), Broken> {
    loop {
        let error = match node.cluster.run_report(me, &job.run, report).await {
            Ok(()) => return Ok(()),
            Err(error) => error,
        };
        if !is_transient(&error) {
            tracing::info!(run = %job.run, attempt = %job.attempt, %error, "run report was rejected");
            return Err(match error.code() {
                Some(Code::StaleGeneration | Code::NotFound | Code::Gone) => Broken::Stale,
                // The attempt is still current, but this report is invalid.
                _ => Broken::failed(format!("the coordinator rejected the run's results: {error}")),
            });
        }
        tracing::debug!(run = %job.run, %error, "cannot deliver run report; will retry");
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether a retry may succeed.
pub(super) fn is_transient(error: &ClientError) -> bool {
    match error {
        ClientError::Problem(problem) => !is_final(problem.code),
        ClientError::Unreachable { .. } | ClientError::UploadStopped { .. } => true,
        _ => false,
    }
}
