//! Exit statuses and error reporting, as text or, with `--json`, as JSON.

use crate::{config::ConfigError, terminal};
use microtome_client::ClientError;
use microtome_proto::{Code, Problem};
use serde::Serialize;
use std::process::ExitCode;

/// Footer of `microtome help`.
pub(crate) const HELP: &str = "Exit status: 0 success, 1 failure, 2 invalid usage or configuration, 3 not found, 4 rejected, 5 no server \
     reachable, 6 partial success.\nWith --json, the error is printed as JSON on the last line of standard error.\n\
     'microtome help' has examples. 'microtome completions SHELL' and 'microtome man FOLDER' write completions and man pages.";

/// Maximum number of names in a summary.
const NAMES_MAX: usize = 10;

/// Kinds of failure that scripts can distinguish. The numbers are stable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExitStatus {
    Failed = 1,
    WrongUsage = 2,
    NotFound = 3,
    Refused = 4,
    Unreachable = 5,
    PartlyDone = 6,
}

/// An invalid argument or combination of arguments.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct WrongUsage(pub(crate) String);

/// The resource that the user named does not exist.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct NotFound(pub(crate) String);

/// The command rejected a request that looks like a mistake.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Refused(pub(crate) String);

/// The user interrupted the command.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Interrupted(pub(crate) String);

/// Some or all items of a multi-item command failed.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub(crate) struct ItemsFailed {
    pub(crate) text: String,
    pub(crate) status: ExitStatus,
}

/// Counts the outcomes of a multi-item command. Failures are reported immediately and do not stop the command.
#[derive(Debug, Default)]
pub(crate) struct OutcomeCounter {
    done: usize,
    failed: Vec<String>,
    statuses: Vec<ExitStatus>,
}

impl OutcomeCounter {
    /// Records one outcome. Returns an error if the command was interrupted or its output was closed.
    pub(crate) fn count(&mut self, name: &str, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        match outcome {
            Ok(()) => self.done += 1,
            Err(error)
                if error.chain().any(|cause| cause.is::<Interrupted>() || cause.is::<terminal::OutputClosed>()) =>
            {
                return Err(error);
            }
            Err(error) => {
                self.statuses.push(report(&error));
                self.failed.push(name.to_owned());
            }
        }
        Ok(())
    }

    /// Number of recorded outcomes.
    pub(crate) fn counted(&self) -> usize {
        self.done + self.failed.len()
    }

    /// Whether the last failure was an unreachable cluster, in which case the next item would fail too.
    pub(crate) fn is_cluster_unreachable(&self) -> bool {
        self.statuses.last() == Some(&ExitStatus::Unreachable)
    }

    /// Returns a summary error if any item failed. `done` is the verb for the summary, such as "stored".
    pub(crate) fn finish(self, total: usize, done: &str) -> anyhow::Result<()> {
        let Some(first) = self.statuses.first().copied() else { return Ok(()) };
        let names = self.failed.iter().take(NAMES_MAX).cloned().collect::<Vec<_>>().join(", ");
        let more = self.failed.len().saturating_sub(NAMES_MAX);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        let untried = total - self.counted();
        let untried = if untried > 0 { format!("; {untried} not tried") } else { String::new() };
        let text = format!("{} of {total} {done}; failed: {names}{more}{untried}", self.done);
        let is_one_kind = self.statuses.iter().all(|status| *status == first);
        let status = match self.done {
            0 if is_one_kind => first,
            0 => ExitStatus::Failed,
            _ => ExitStatus::PartlyDone,
        };
        Err(ItemsFailed { text, status }.into())
    }
}

/// A JSON error: the fields of `application/problem+json` plus two more.
#[derive(Debug, Serialize)]
struct ErrorReport<'a> {
    #[serde(flatten)]
    problem: ProblemFields<'a>,
    /// The full human-readable error.
    message: &'a str,
    exit_status: u8,
}

#[derive(Debug, Serialize)]
struct ProblemFields<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    title: &'a str,
    status: u16,
    code: &'a str,
    detail: &'a str,
    way_out: &'a str,
}

impl ExitStatus {
    /// Classifies an error by the first cause in its chain that has a specific status.
    pub(crate) fn of(error: &anyhow::Error) -> Self {
        error.chain().find_map(Self::of_cause).unwrap_or(Self::Failed)
    }

    fn of_cause(cause: &(dyn std::error::Error + 'static)) -> Option<Self> {
        if let Some(several) = cause.downcast_ref::<ItemsFailed>() {
            return Some(several.status);
        }
        if cause.is::<NotFound>() {
            return Some(Self::NotFound);
        }
        if cause.is::<Refused>() {
            return Some(Self::Refused);
        }
        if cause.is::<ConfigError>() || cause.is::<WrongUsage>() {
            return Some(Self::WrongUsage);
        }
        match cause.downcast_ref::<ClientError>()? {
            ClientError::Problem(problem) => Some(Self::of_problem(problem)),
            ClientError::Address(_) => Some(Self::WrongUsage),
            ClientError::Unreachable { .. } | ClientError::Untrusted { .. } => Some(Self::Unreachable),
            // Includes stopped uploads, because other files may go to other nodes.
            _ => None,
        }
    }

    fn of_problem(problem: &Problem) -> Self {
        match (problem.code, problem.status) {
            (Code::Internal, _) => Self::Failed,
            (_, 404 | 410) => Self::NotFound,
            (_, 502..=504) => Self::Unreachable,
            _ => Self::Refused,
        }
    }

    /// Returns the closest HTTP status, a code, a title and a remedy for errors that did not come from a server.
    const fn problem_fields(self) -> (u16, &'static str, &'static str, &'static str) {
        match self {
            Self::Failed => {
                (500, "failed", "The command failed", "Fix the problem described in 'detail' and try again.")
            }
            Self::WrongUsage => {
                (400, "wrong_usage", "Invalid usage or configuration", "Run 'microtome help COMMAND' for usage.")
            }
            Self::NotFound => {
                (404, "not_found", "Not found", "Check the name. See 'detail' for how to list valid names.")
            }
            Self::Refused => (403, "refused", "The request was rejected", "See 'detail' for the reason."),
            Self::Unreachable => (
                503,
                "unreachable",
                "No server is reachable",
                "Start a server, or specify a running one with --server or MICROTOME_SERVER.",
            ),
            Self::PartlyDone => (
                207,
                "partly_done",
                "The command partly succeeded",
                "Repeat the command for the items named in the preceding errors.",
            ),
        }
    }
}

impl From<ExitStatus> for ExitCode {
    fn from(status: ExitStatus) -> Self {
        Self::from(status as u8)
    }
}

/// Formats an error and its causes on one line. Skips causes whose text an outer error already includes.
pub(crate) fn describe(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Prints the error and returns its exit status.
pub(crate) fn report(error: &anyhow::Error) -> ExitStatus {
    let (status, message) = (ExitStatus::of(error), describe(error));
    if !terminal::is_json() {
        terminal::note(&message);
        return status;
    }
    let problem = error.chain().find_map(|cause| match cause.downcast_ref::<ClientError>() {
        Some(ClientError::Problem(problem)) => Some(problem),
        _ => None,
    });
    print(status, &message, problem);
    status
}

/// Like [`report`], for command-line parsing errors.
pub(crate) fn report_usage(error: &clap::Error) -> ExitStatus {
    let text = error.render().to_string();
    let first = text.split("\n\n").next().unwrap_or_default();
    let words: Vec<_> = first.trim_start_matches("error: ").split_whitespace().collect();
    print(ExitStatus::WrongUsage, &words.join(" "), None);
    ExitStatus::WrongUsage
}

fn print(exit_status: ExitStatus, message: &str, problem: Option<&Problem>) {
    let (status, code, title, way_out) = exit_status.problem_fields();
    let fallback = ProblemFields { kind: "about:blank", title, status, code, detail: message, way_out };
    let problem = problem.map_or(fallback, |problem| ProblemFields {
        kind: &problem.kind,
        title: &problem.title,
        status: problem.status,
        code: problem.code.as_str(),
        detail: &problem.detail,
        way_out: &problem.way_out,
    });
    terminal::error_record(&ErrorReport { problem, message, exit_status: exit_status as u8 });
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::Context as _;
    use std::io;

    fn refused(code: Code) -> anyhow::Error {
        ClientError::Problem(Problem::new(code, "x")).into()
    }

    #[test]
    fn kinds_of_failure_have_their_own_exit_status() {
        let unreachable = ClientError::Unreachable { servers: "http://a:1".to_owned(), cause: "x".to_owned() };
        let stopped = ClientError::UploadStopped { url: "http://a:1".to_owned(), offset: 7, cause: "x".to_owned() };
        for (error, status) in [
            (anyhow::anyhow!("x"), ExitStatus::Failed),
            (stopped.into(), ExitStatus::Failed),
            (refused(Code::Internal), ExitStatus::Failed),
            (WrongUsage("x".to_owned()).into(), ExitStatus::WrongUsage),
            (ConfigError::at("a", "b").into(), ExitStatus::WrongUsage),
            (refused(Code::NotFound), ExitStatus::NotFound),
            (refused(Code::Gone), ExitStatus::NotFound),
            (refused(Code::Forbidden), ExitStatus::Refused),
            (refused(Code::NoSpace), ExitStatus::Refused),
            (refused(Code::NoLeader), ExitStatus::Unreachable),
            (unreachable.into(), ExitStatus::Unreachable),
            (ItemsFailed { text: "x".to_owned(), status: ExitStatus::PartlyDone }.into(), ExitStatus::PartlyDone),
        ] {
            assert_eq!(ExitStatus::of(&error.context("while doing something")), status);
        }
    }

    #[test]
    fn an_os_error_is_printed_once() {
        let missing = || io::Error::from_raw_os_error(2);
        let error = ClientError::Io { doing: "read a.svs".to_owned(), source: missing() };
        let text = describe(&anyhow::Error::new(error).context("a.svs"));
        assert_eq!(text, "a.svs: cannot read a.svs: No such file or directory (os error 2)");
        let error: anyhow::Result<()> = Err(missing()).context("cannot open b.svs");
        assert_eq!(describe(&error.unwrap_err()), "cannot open b.svs: No such file or directory (os error 2)");
    }

    #[test]
    fn outcomes_of_several_items_are_summarised() {
        let failure = || Err(refused(Code::NotFound));
        let sum = |outcomes: Vec<anyhow::Result<()>>| {
            let (mut tally, total) = (OutcomeCounter::default(), outcomes.len() + 1);
            for (i, outcome) in outcomes.into_iter().enumerate() {
                tally.count(&format!("m-{i}"), outcome).unwrap();
            }
            let error = tally.finish(total, "deleted").unwrap_err();
            (ExitStatus::of(&error), error.to_string())
        };
        let text = "1 of 4 deleted; failed: m-1, m-2; 1 not tried".to_owned();
        assert_eq!(sum(vec![Ok(()), failure(), failure()]), (ExitStatus::PartlyDone, text));
        assert_eq!(sum(vec![failure(), failure()]).0, ExitStatus::NotFound);
        assert_eq!(sum(vec![failure(), Err(anyhow::anyhow!("x"))]).0, ExitStatus::Failed);
        let closed = OutcomeCounter::default().count("x", Err(Interrupted("x".to_owned()).into()));
        assert!(closed.is_err());
    }
}
