//! Operator-defined upload checks: a program, a service or both. They run after all data is durable and before the
//! upload becomes a replica.
//!
//! This module enforces the concurrency limit and the timeout, and remembers recent rejections. A check accepts the
//! file, rejects it, or is unavailable, which counts as neither. A check must never modify the file.

mod program;
mod rejections;
mod webhook;

pub(crate) use rejections::{RecentRejections, problem};

use http::Uri;
use microtome_proto::{MaterialId, limits::CHECK_REASON_LEN_MAX, material::CheckResult};
use serde::Serialize;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::sync::Semaphore;

/// Configuration of upload checks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckConfig {
    /// The program and its arguments, or empty for none. `{file}` expands to the file's path and `{id}` to the material
    /// id.
    pub program: Vec<String>,
    /// Exit statuses that reject the file. 0 accepts it, and any other status is inconclusive. Empty means 1.
    pub refuse_on: Vec<u8>,
    /// Text in the program's output that means it skipped the file. The file is then accepted and marked as not
    /// scanned. If the exit status rejects the file, every line must contain the text.
    pub not_scanned: Option<String>,
    /// URL of a check service, which receives a POST request.
    pub url: Option<String>,
    /// Timeout, applied separately to the program and the service.
    pub timeout: Duration,
    /// Maximum number of concurrent checks.
    pub concurrency: usize,
}

impl CheckConfig {
    /// Validates the URL of a check service.
    ///
    /// # Errors
    /// Returns a message if the URL is unusable.
    pub fn check_url(url: &str) -> Result<(), String> {
        microtome_incoming_http::external_requests::parse_url(url).map(drop)
    }
}

/// The upload to check.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct CheckSubject {
    pub(crate) id: MaterialId,
    pub(crate) name: String,
    pub(crate) size: u64,
    pub(crate) media_type: String,
    pub(crate) blake3: String,
    pub(crate) space: Option<String>,
    pub(crate) case: Option<String>,
    /// URL from which the service can download the file during the check.
    #[serde(rename = "file")]
    pub(crate) url: String,
    #[serde(skip)]
    pub(crate) path: PathBuf,
}

/// Result of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CheckVerdict {
    /// The file may be published.
    Accepted,
    /// The file may be published, but the program skipped it for the given reason.
    NotScanned(String),
    /// The file is rejected for the given reason.
    Rejected(String),
}

/// The check reached no verdict, for the given reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CheckUnavailable(pub(crate) String);

/// Runs the configured checks.
pub(crate) struct UploadChecker {
    config: CheckConfig,
    permits: Semaphore,
    rejections: RecentRejections,
}

impl UploadChecker {
    pub(crate) fn new(config: CheckConfig) -> Self {
        let permits = Semaphore::new(config.concurrency.max(1));
        Self { config, permits, rejections: RecentRejections::default() }
    }

    pub(crate) fn rejections(&self) -> &RecentRejections {
        &self.rejections
    }

    /// Whether the operator has asked for TLS with the service.
    pub(crate) fn has_encrypted_service(&self) -> bool {
        self.config.url.as_ref().is_some_and(|url| url.starts_with("https:"))
    }

    /// Waits for a permit and checks the file. Dropping the future cancels the check.
    pub(crate) async fn check(&self, subject: &CheckSubject) -> Result<CheckVerdict, CheckUnavailable> {
        let _permit = self.permits.acquire().await.map_err(|error| CheckUnavailable(error.to_string()))?;
        let by_program = if self.config.program.is_empty() {
            CheckVerdict::Accepted
        } else {
            program::run(&self.config, subject).await?
        };
        match &self.config.url {
            Some(url) if !matches!(by_program, CheckVerdict::Rejected(_)) => {
                let by_service = webhook::call(url, subject, self.config.timeout).await?;
                Ok(if by_service == CheckVerdict::Accepted { by_program } else { by_service })
            }
            _ => Ok(by_program),
        }
    }

    /// Returns the check result that the API shows for an accepted file.
    pub(crate) fn result(&self, verdict: &CheckVerdict) -> CheckResult {
        let program = self.config.program.first().and_then(|program| Path::new(program).file_name());
        let program = program.map(|name| name.to_string_lossy().into_owned());
        let service = self.config.url.as_ref().and_then(|url| url.parse::<Uri>().ok()?.host().map(str::to_owned));
        let not_scanned = match verdict {
            CheckVerdict::NotScanned(reason) => Some(reason.clone()),
            CheckVerdict::Accepted | CheckVerdict::Rejected(_) => None,
        };
        CheckResult { by: program.into_iter().chain(service).collect(), not_scanned }
    }
}

/// Returns the end of a check's output as one line of limited length without control characters.
fn reason(output: &str) -> String {
    let plain = output.chars().map(|c| if c.is_control() { ' ' } else { c });
    let words = plain.collect::<String>().split_whitespace().collect::<Vec<_>>().join(" ");
    let start = words.len().saturating_sub(CHECK_REASON_LEN_MAX);
    let start = (start..=words.len()).find(|at| words.is_char_boundary(*at)).unwrap_or(words.len());
    words.get(start..).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_output_is_truncated_and_sanitised() {
        assert_eq!(reason("a.svs:\u{1b}[31m Eicar\r\n\nFOUND\0"), "a.svs: [31m Eicar FOUND");
        let long = reason(&"é".repeat(CHECK_REASON_LEN_MAX));
        assert!(long.len() <= CHECK_REASON_LEN_MAX && long.starts_with('é'), "{}", long.len());
    }
}
