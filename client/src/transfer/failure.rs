//! The kinds of failure that callers can tell apart, and the summary of many items' outcomes.

use super::observer::Observer;
use crate::ClientError;
use microtome_proto::{Code, Problem};
use std::sync::Arc;

/// Maximum number of names in a summary.
const NAMES_MAX: usize = 10;

/// The numbers are the command line's exit statuses, and are stable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// Any other failure.
    Failed = 1,
    /// Invalid options.
    WrongUsage = 2,
    /// What was named does not exist.
    NotFound = 3,
    /// A server or a safeguard has rejected the request.
    Refused = 4,
    /// No server responds.
    Unreachable = 5,
    /// Some items succeeded, and others failed.
    PartlyDone = 6,
}

/// An invalid argument or combination of arguments.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct WrongUsage(pub String);

/// The resource that the user named does not exist.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NotFound(pub String);

/// The command rejected a request that looks like a mistake.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Refused(pub String);

/// The caller wants no further items to be tried.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Interrupted(pub String);

/// Some or all items of a multi-item command failed.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct ItemsFailed {
    /// The summary.
    pub text: String,
    /// What the failures amount to.
    pub kind: FailureKind,
}

/// Counts the outcomes of a multi-item command. Failures are reported immediately and do not stop the command.
pub struct OutcomeCounter {
    observer: Arc<dyn Observer>,
    done: usize,
    failed: Vec<String>,
    kinds: Vec<FailureKind>,
}

impl OutcomeCounter {
    pub(super) fn new(observer: Arc<dyn Observer>) -> Self {
        Self { observer, done: 0, failed: Vec::new(), kinds: Vec::new() }
    }

    /// Records one outcome. Returns its error if that is [`Interrupted`].
    pub fn count(&mut self, name: &str, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        match outcome {
            Ok(()) => self.done += 1,
            Err(error) if error.chain().any(|cause| cause.is::<Interrupted>()) => {
                return Err(error);
            }
            Err(error) => {
                self.observer.failure(&error);
                self.kinds.push(FailureKind::of(&error));
                self.failed.push(name.to_owned());
            }
        }
        Ok(())
    }

    /// Number of recorded outcomes.
    pub fn counted(&self) -> usize {
        self.done + self.failed.len()
    }

    /// Whether the last failure was an unreachable cluster, in which case the next item would fail too.
    pub fn is_cluster_unreachable(&self) -> bool {
        self.kinds.last() == Some(&FailureKind::Unreachable)
    }

    /// Returns a summary error if any item failed. `done` is the verb for the summary, such as "stored".
    pub fn finish(self, total: usize, done: &str) -> anyhow::Result<()> {
        let Some(first) = self.kinds.first().copied() else { return Ok(()) };
        let names = self.failed.iter().take(NAMES_MAX).cloned().collect::<Vec<_>>().join(", ");
        let more = self.failed.len().saturating_sub(NAMES_MAX);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        let untried = total - self.counted();
        let untried = if untried > 0 { format!("; {untried} not tried") } else { String::new() };
        let text = format!("{} of {total} {done}; failed: {names}{more}{untried}", self.done);
        let is_one_kind = self.kinds.iter().all(|kind| *kind == first);
        let kind = match self.done {
            0 if is_one_kind => first,
            0 => FailureKind::Failed,
            _ => FailureKind::PartlyDone,
        };
        Err(ItemsFailed { text, kind }.into())
    }
}

impl FailureKind {
    /// Classifies an error by the first cause in its chain that has a specific status.
    pub fn of(error: &anyhow::Error) -> Self {
        error.chain().find_map(Self::of_cause).unwrap_or(Self::Failed)
    }

    fn of_cause(cause: &(dyn std::error::Error + 'static)) -> Option<Self> {
        if let Some(several) = cause.downcast_ref::<ItemsFailed>() {
            return Some(several.kind);
        }
        if cause.is::<NotFound>() {
            return Some(Self::NotFound);
        }
        if cause.is::<Refused>() {
            return Some(Self::Refused);
        }
        if cause.is::<WrongUsage>() {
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
}

/// Formats an error and its causes on one line. Skips causes whose text an outer error already includes.
pub fn describe(error: &anyhow::Error) -> String {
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
            (anyhow::anyhow!("x"), FailureKind::Failed),
            (stopped.into(), FailureKind::Failed),
            (refused(Code::Internal), FailureKind::Failed),
            (WrongUsage("x".to_owned()).into(), FailureKind::WrongUsage),
            (refused(Code::NotFound), FailureKind::NotFound),
            (refused(Code::Gone), FailureKind::NotFound),
            (refused(Code::Forbidden), FailureKind::Refused),
            (refused(Code::NoSpace), FailureKind::Refused),
            (refused(Code::NoLeader), FailureKind::Unreachable),
            (unreachable.into(), FailureKind::Unreachable),
            (ItemsFailed { text: "x".to_owned(), kind: FailureKind::PartlyDone }.into(), FailureKind::PartlyDone),
        ] {
            assert_eq!(FailureKind::of(&error.context("while doing something")), status);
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
            let (mut tally, total) = (OutcomeCounter::new(Arc::new(())), outcomes.len() + 1);
            for (i, outcome) in outcomes.into_iter().enumerate() {
                tally.count(&format!("m-{i}"), outcome).unwrap();
            }
            let error = tally.finish(total, "deleted").unwrap_err();
            (FailureKind::of(&error), error.to_string())
        };
        let text = "1 of 4 deleted; failed: m-1, m-2; 1 not tried".to_owned();
        assert_eq!(sum(vec![Ok(()), failure(), failure()]), (FailureKind::PartlyDone, text));
        assert_eq!(sum(vec![failure(), failure()]).0, FailureKind::NotFound);
        assert_eq!(sum(vec![failure(), Err(anyhow::anyhow!("x"))]).0, FailureKind::Failed);
        let closed = OutcomeCounter::new(Arc::new(())).count("x", Err(Interrupted("x".to_owned()).into()));
        assert!(closed.is_err());
    }
}
