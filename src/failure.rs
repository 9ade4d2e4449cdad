//! Exit statuses and error reporting, as text or, with `--json`, as JSON.

use crate::terminal;
use microtome_client::{
    ClientError,
    transfer::failure::{FailureKind, describe},
};
use microtome_proto::Problem;
use serde::Serialize;
use std::process::ExitCode;

/// Footer of `microtome help`.
pub(crate) const HELP: &str = "Exit status: 0 success, 1 failure, 2 invalid usage or configuration, 3 not found, 4 rejected, 5 no server \
     reachable, 6 partial success.\nWith --json, the error is printed as JSON on the last line of standard error.\n\
     'microtome help' has examples. 'microtome completions SHELL' and 'microtome man FOLDER' write completions and man pages.";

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

/// Prints the error and returns its exit status.
pub(crate) fn report(error: &anyhow::Error) -> ExitCode {
    let (status, message) = (FailureKind::of(error), describe(error));
    #[cfg(servers)]
    let status = if error.chain().any(|cause| cause.is::<crate::config::ConfigError>()) {
        FailureKind::WrongUsage
    } else {
        status
    };
    if !terminal::is_json() {
        terminal::note(&message);
        return ExitCode::from(status as u8);
    }
    let problem = error.chain().find_map(|cause| match cause.downcast_ref::<ClientError>() {
        Some(ClientError::Problem(problem)) => Some(problem),
        _ => None,
    });
    print(status, &message, problem);
    ExitCode::from(status as u8)
}

/// Like [`report`], for command-line parsing errors.
pub(crate) fn report_usage(error: &clap::Error) -> ExitCode {
    let text = error.render().to_string();
    let first = text.split("\n\n").next().unwrap_or_default();
    let mut message = first.trim_start_matches("error: ").to_owned();
    for tip in text.lines().filter_map(|line| line.strip_prefix("  tip: ")) {
        message = format!("{message}; {tip}");
    }
    let words: Vec<_> = message.split_whitespace().collect();
    print(FailureKind::WrongUsage, &words.join(" "), None);
    ExitCode::from(FailureKind::WrongUsage as u8)
}

fn print(exit_status: FailureKind, message: &str, problem: Option<&Problem>) {
    let (status, code, title, way_out) = problem_fields(exit_status);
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

/// Returns the closest HTTP status, a code, a title and a remedy for errors that did not come from a server.
const fn problem_fields(kind: FailureKind) -> (u16, &'static str, &'static str, &'static str) {
    match kind {
        FailureKind::Failed => {
            (500, "failed", "The command failed", "Fix the problem described in 'detail' and try again.")
        }
        FailureKind::WrongUsage => {
            (400, "wrong_usage", "Invalid usage or configuration", "Run 'microtome help COMMAND' for usage.")
        }
        FailureKind::NotFound => {
            (404, "not_found", "Not found", "Check the name. See 'detail' for how to list valid names.")
        }
        FailureKind::Refused => (403, "refused", "The request was rejected", "See 'detail' for the reason."),
        FailureKind::Unreachable => (
            503,
            "unreachable",
            "No server is reachable",
            "Start a server, or specify a running one with --server or MICROTOME_SERVER.",
        ),
        FailureKind::PartlyDone => (
            207,
            "partly_done",
            "The command partly succeeded",
            "Repeat the command for the items named in the preceding errors.",
        ),
    }
}
