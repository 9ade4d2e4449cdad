//! Judges each source, and says how many files depend on it alone.

use crate::{
    alerts::check::Check, cluster::records::awaits_review, state::reader::StateError, view_context::ClusterSnapshot,
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    source::{Source, SourceTotals},
};

const CHECK_THE_MOUNT: &str = "Check its mount or server, and [sources] on the nodes. Nothing is deleted meanwhile. If its files are really gone, run 'microtome spaces scan SPACE --accept-missing'.";
const ATTACH_AGAIN: &str = "Attach it again with 'microtome spaces attach', or delete their materials.";
const MAKE_COPIES: &str = "Back the source up, or give them replicas with 'microtome materials population'.";
const SEE_THE_SCAN: &str = "Correct the files or their permissions. 'microtome spaces scan SPACE' names them.";

pub(crate) fn evidence(snapshot: &ClusterSnapshot<'_>, at: Timestamp) -> Result<Vec<Evidence>, StateError> {
    let mut evidence = Vec::new();
    for source in snapshot.sources()? {
        let space = &source.space;
        let SourceTotals { only_in_source, offline, .. } = source.totals;
        if !source.is_detached {
            evidence.push(of_reach(snapshot, &source, Check::new("source", space, at))?);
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
                "Put them back, or delete their materials.",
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
    if let Some(first) = scan.unreadable.examples.first() {
        return Ok(check.unknown(
            format!("{name} has files or folders that cannot be read: {}, such as {first}", scan.unreadable.count),
            SEE_THE_SCAN,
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
