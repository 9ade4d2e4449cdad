//! Judges each source, and says how many files depend on it alone.

use crate::{
    answers::alerts::check::Check,
    data::encoding::stored_records::StateError,
    storage::{cluster::lookup::awaits_review, nodes::snapshot::ClusterSnapshot},
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    source::{ScannedFiles, Source, SourceTotals},
};

const CHECK_THE_MOUNT: &str = "Check its mount or server, and [sources] on the nodes. Nothing is deleted meanwhile. If its files are really gone, run 'microtome spaces scan SPACE --accept-missing'.";
const ATTACH_AGAIN: &str =
    "Attach it again with 'microtome spaces attach'. Deleting their materials also deletes the work on them.";
const MAKE_COPIES: &str =
    "Back the source up, or give them replicas with 'microtome spaces attach SPACE --population 2'.";
/// Files that one line names.
const NAMED_MAX: usize = 3;

/// Such as `a.svs, b.svs, c.svs and 4 more`.
fn first_of(files: &ScannedFiles) -> String {
    let named = &files.examples[..files.examples.len().min(NAMED_MAX)];
    match files.count.saturating_sub(named.len() as u64) {
        0 => named.join("; "),
        more => format!("{} and {more} more", named.join("; ")),
    }
}

fn list_command(space: &str) -> String {
    if space.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter)) {
        format!("'microtome spaces findings {space}'")
    } else {
        "'microtome spaces findings'".to_owned()
    }
}

/// What waits for a person, or for a scanner.
fn of_findings(source: &Source, at: Timestamp) -> Vec<Evidence> {
    let space = &source.space;
    let list = list_command(space);
    let mut evidence = Vec::new();
    if !source.questions.is_empty() {
        let summary = format!("Files in '{space}' wait for an answer: {}. See {list}", first_of(&source.questions));
        evidence.push(Check::new("source_questions", space, at).awaited(summary));
    }
    let Some(scan) = &source.last_scan else { return evidence };
    if !scan.waiting.is_empty() {
        let summary = format!("Files in '{space}' are still arriving: {}", first_of(&scan.waiting));
        evidence
            .push(Check::new("source_arrivals", space, at).not_set_up(summary, "They are listed once they are whole."));
    }
    if !scan.overlooked.is_empty() {
        let summary = format!("Files in '{space}' are left out, but may be slides: {}", first_of(&scan.overlooked));
        evidence.push(Check::new("source_left_out", space, at).not_set_up(summary, &format!("See {list}.")));
    }
    evidence
}

pub(crate) fn evidence(snapshot: &ClusterSnapshot<'_>, at: Timestamp) -> Result<Vec<Evidence>, StateError> {
    let mut evidence = Vec::new();
    for source in snapshot.sources()? {
        let space = &source.space;
        let SourceTotals { only_in_source, offline, .. } = source.totals;
        if !source.is_detached {
            evidence.push(of_reach(snapshot, &source, Check::new("source", space, at))?);
            evidence.extend(of_findings(&source, at));
        }
        if only_in_source > 0 {
            let state = if source.is_detached { ", and are offline because it is detached" } else { "" };
            let remedy = if source.is_detached { ATTACH_AGAIN } else { MAKE_COPIES };
            evidence.push(Check::new("source_copies", space, at).not_set_up(
                format!("Files that depend on the source of '{space}' alone{state}: {only_in_source}"),
                remedy,
            ));
        }
        if offline > 0 {
            evidence.push(Check::new("source_files", space, at).not_set_up(
                format!("Files that are missing or have changed in the source of '{space}', and so offline: {offline}"),
                "Put them back, or delete their materials with the work on them. The filter 'file.offline is not empty' selects them.",
            ));
        }
    }
    Ok(evidence)
}

fn of_reach(snapshot: &ClusterSnapshot<'_>, source: &Source, check: Check<'_>) -> Result<Evidence, StateError> {
    let name = format!("The source of '{}'", source.space);
    let is_under_review = awaits_review(snapshot.view)?;
    if !is_under_review && let Some(problem) = &source.problem {
        return Ok(check.failed(format!("{name} fails: {problem}"), CHECK_THE_MOUNT));
    }
    if source.readers.is_empty() {
        return Ok(
            check.unknown(format!("{name} is reached by no node"), "Start a node that has its root under [sources].")
        );
    }
    if let Some(problem) = snapshot.complaint(&source.space, |reach| reach.problem.as_ref())? {
        return Ok(check.unknown(
            format!("{name} works, but {problem}"),
            "Check its mount there, or take it out of that node's [sources].",
        ));
    }
    if is_under_review {
        return Ok(check.awaited(format!("{name} is reached, but not scanned before the review ends")));
    }
    let SourceTotals { files, unverified, .. } = source.totals;
    let Some(scan) = &source.last_scan else {
        return Ok(check.awaited(format!("{name} is being listed. Files so far: {files}")));
    };
    if let Some(first) = source.failed_reads.examples.first().or(scan.unreadable.examples.first()) {
        let count = source.failed_reads.count + scan.unreadable.count;
        return Ok(check.unknown(
            format!("{name} has files or folders that cannot be read: {count}, such as {first}"),
            &format!("Correct the files or their permissions. {} names them all.", list_command(&source.space)),
        ));
    }
    if let Some(failure) = snapshot.complaint(&source.space, |reach| reach.check_failure.as_ref())? {
        return Ok(check.unknown(
            format!("{name} has files that cannot be verified: {failure}"),
            "Correct the files or their permissions.",
        ));
    }
    Ok(if unverified > 0 {
        check.awaited(format!("{name} is being hashed. Files not yet verified: {unverified} of {files}"))
    } else {
        check.good(format!("{name} is reached, and its files are verified: {files}"))
    })
}
