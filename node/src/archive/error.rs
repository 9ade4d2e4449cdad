//! Why an archive cannot be used.

use microtome_proto::{Code, Problem};
use std::io;

/// Maximum length of an error message, which may quote the server's response.
const ERROR_LEN_MAX: usize = 600;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error("{0} is missing in the archive")]
    Missing(String),
    #[error("{0}")]
    Damaged(String),
    #[error("{0}")]
    Failed(String),
}

impl ArchiveError {
    /// Whether the archive works, but lacks the right object.
    pub(super) fn is_damage(&self) -> bool {
        !matches!(self, Self::Failed(_))
    }

    /// Whether an S3 server has asked for fewer requests. The library has the status only in its message.
    pub(super) fn is_throttling(&self) -> bool {
        matches!(self, Self::Failed(text) if text.contains("503 Service Unavailable") || text.contains("429 Too Many"))
    }
}

/// Turns a missing or damaged object into `None`.
pub(super) fn if_intact<T>(result: Result<T, ArchiveError>) -> Result<Option<T>, ArchiveError> {
    match result {
        Err(error) if error.is_damage() => Ok(None),
        result => result.map(Some),
    }
}

impl From<object_store::Error> for ArchiveError {
    fn from(error: object_store::Error) -> Self {
        match error {
            object_store::Error::NotFound { path, .. } => Self::Missing(path),
            error => Self::Failed(explain(&error)),
        }
    }
}

/// The library has the server's answer only in its message, and the cause of a failed connection only in its sources.
fn explain(error: &object_store::Error) -> String {
    let mut causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    if causes.any(|cause| cause.to_string().contains("certificate")) {
        return "the S3 server's certificate is not trusted: name the file with its authority in the node's SSL_CERT_FILE"
            .to_owned();
    }
    let text = error.to_string();
    if text.contains("InvalidObjectState") {
        return "an object is in an archival storage class, such as Glacier: restore it, and end the lifecycle rule"
            .to_owned();
    }
    if text.contains("redirect without LOCATION") {
        return "the bucket is in another region: set 'region'".to_owned();
    }
    text.replace(char::is_control, " ").chars().take(ERROR_LEN_MAX).collect()
}

impl From<io::Error> for ArchiveError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<ArchiveError> for Problem {
    fn from(error: ArchiveError) -> Self {
        let code = if error.is_damage() { Code::NotFound } else { Code::ArchiveUnavailable };
        Self::new(code, error.to_string())
    }
}
