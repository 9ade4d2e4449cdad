//! Operator-defined upload checks: a program, a service or both. They run after all data is durable and before the
//! upload becomes a replica.
//!
//! This module enforces the concurrency limit and the timeout, and remembers recent rejections. A check accepts the
//! file, rejects it, or is unavailable, which counts as neither. A check must never modify the file.

mod program;
mod refused;
mod service;

pub(crate) use refused::{Refused, problem};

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
    /// Exit statuses that reject the file. 0 accepts it, and any other status is inconclusive. Defaults to 1 for
    /// `clamdscan` and `clamscan`, and to 1 to 125 for other programs.
    pub refuse_on: Vec<u8>,
    /// Text in the program's output that means it skipped the file. The file is then accepted and marked as not
    /// scanned. If the exit status rejects the file, every line must contain the text.
    pub not_scanned: Option<String>,
    /// URL of a check service, which receives a POST request.
    pub url: Option<String>,
    /// Timeout, applied separately to the program and the service.
    pub within: Duration,
    /// Maximum number of concurrent checks.
    pub at_once: usize,
}

impl CheckConfig {
    /// Validates the URL of a check service.
    ///
    /// # Errors
    /// Returns a message if the URL is unusable.
    pub fn check_url(url: &str) -> Result<(), String> {
        microtome_server::outside::address(url).map(drop)
    }
}

/// The upload to check.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Subject {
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
pub(crate) enum Verdict {
    /// The file may be published.
    Accepted,
    /// The file may be published, but the program skipped it for the given reason.
    NotScanned(String),
    /// The file is rejected for the given reason.
    Refused(String),
}

/// The check reached no verdict, for the given reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Untold(pub(crate) String);

/// Runs the configured checks.
pub(crate) struct Checks {
    config: CheckConfig,
    turns: Semaphore,
    refused: Refused,
}

impl Checks {
    pub(crate) fn new(config: CheckConfig) -> Self {
        let turns = Semaphore::new(config.at_once.max(1));
        Self { config, turns, refused: Refused::default() }
    }

    /// Maximum duration of a check, excluding time in the queue.
    pub(crate) fn within(&self) -> Duration {
        self.config.within * 2
    }

    pub(crate) fn refused(&self) -> &Refused {
        &self.refused
    }

    /// Waits for a permit and checks the file. Dropping the future cancels the check.
    pub(crate) async fn judge(&self, subject: &Subject) -> Result<Verdict, Untold> {
        let _turn = self.turns.acquire().await.map_err(|error| Untold(error.to_string()))?;
        let by_program = match self.config.program.is_empty() {
            true => Verdict::Accepted,
            false => program::run(&self.config, subject).await?,
        };
        match &self.config.url {
            Some(url) if !matches!(by_program, Verdict::Refused(_)) => {
                let by_service = service::ask(url, subject, self.config.within).await?;
                Ok(if by_service == Verdict::Accepted { by_program } else { by_service })
            }
            _ => Ok(by_program),
        }
    }

    /// Returns the check result that the API shows for an accepted file.
    pub(crate) fn result(&self, verdict: &Verdict) -> CheckResult {
        let program = self.config.program.first().and_then(|program| Path::new(program).file_name());
        let program = program.map(|name| name.to_string_lossy().into_owned());
        let service = self.config.url.as_ref().and_then(|url| url.parse::<Uri>().ok()?.host().map(str::to_owned));
        let not_scanned = match verdict {
            Verdict::NotScanned(reason) => Some(reason.clone()),
            Verdict::Accepted | Verdict::Refused(_) => None,
        };
        CheckResult { by: program.into_iter().chain(service).collect(), not_scanned }
    }
}

/// Returns the end of a check's output as one line of limited length without control characters.
fn reason(said: &str) -> String {
    let plain = said.chars().map(|c| if c.is_control() { ' ' } else { c });
    let words = plain.collect::<String>().split_whitespace().collect::<Vec<_>>().join(" ");
    let begin = words.len().saturating_sub(CHECK_REASON_LEN_MAX);
    let begin = (begin..=words.len()).find(|at| words.is_char_boundary(*at)).unwrap_or(words.len());
    words.get(begin..).unwrap_or_default().to_owned()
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
