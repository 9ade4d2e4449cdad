//! Asks a cluster whether it still has a file, and can read it.

use crate::{Client, ClientError};
use anyhow::bail;
use microtome_proto::{
    Code,
    material::{Material, MaterialState},
};
use std::time::Duration;

/// Delay before asking for an archived file again, unless the source names one.
const RESTORE_RETRY_S: u32 = 5;
const RESTORE_RETRY_S_MAX: u32 = 300;

/// The source is restoring a file from its archive.
pub(super) struct PendingRestore {
    pub(super) retry_after: Duration,
    /// The source's response.
    pub(super) reason: String,
}

pub(super) fn is_live(file: &Material) -> bool {
    file.state != MaterialState::Deleting && file.trashed_until.is_none()
}

/// Turns "not found" into `None`.
pub(super) fn if_found<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => Ok(None),
        other => other.map(Some),
    }
}

/// Fails if the source cannot read a file. Has an archived one restored.
pub(super) async fn ask_for_bytes(source: &Client, file: &Material) -> anyhow::Result<Option<PendingRestore>> {
    match file.state {
        // An empty file is copied without reading it.
        _ if file.size == 0 => {}
        MaterialState::Unavailable if file.population == 0 => {
            bail!("it is offline: 'microtome materials show' says why")
        }
        MaterialState::Unavailable => bail!("no node of the source that holds it is reachable: start one"),
        MaterialState::Archived => match source.probe_file(&file.id).await {
            Err(ClientError::Problem(problem)) if problem.status == 503 => {
                let seconds = problem.retry_after_s.unwrap_or(RESTORE_RETRY_S).clamp(1, RESTORE_RETRY_S_MAX);
                let retry_after = Duration::from_secs(seconds.into());
                return Ok(Some(PendingRestore { retry_after, reason: problem.detail }));
            }
            other => other?,
        },
        _ => {}
    }
    Ok(None)
}
