//! Words failed calls, with machine, port, direction and kind of failure.

use crate::storage::nodes::observations::call_verdicts::BrokenLink;
use microtome_proto::{CoordinatorId, NodeId, internal::calls::host_of};
use std::collections::BTreeMap;

/// The servers that one message names.
const NAMED_MAX: usize = 4;

/// Names a caller.
pub fn coordinator(id: CoordinatorId, url: &str) -> String {
    format!("coordinator {id} on {}", host_of(url))
}

pub(crate) fn node(id: &NodeId, url: &str) -> String {
    format!("node {id} on {}", host_of(url))
}

/// Returns such as `coordinator 1 on s1 and node n-3 on s3 cannot call s2:7500: no answer`.
pub fn describe(links: &[BrokenLink]) -> String {
    let mut by_failure: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for link in links {
        by_failure.entry((&link.address, &link.failure)).or_default().push(&link.caller);
    }
    let mut clauses = Vec::new();
    for ((address, failure), callers) in by_failure.into_iter().take(NAMED_MAX) {
        clauses.push(format!("{} cannot call {address}: {failure}", list(&callers)));
    }
    clauses.join("; ")
}

/// Returns the remedy for the first link.
pub fn remedy(links: &[BrokenLink]) -> String {
    links.first().map(|link| link.failure.remedy(&link.address)).unwrap_or_default()
}

pub(crate) fn list(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [most @ .., last] if names.len() <= NAMED_MAX => format!("{} and {last}", most.join(", ")),
        _ => format!("{} and {} more", names[..NAMED_MAX].join(", "), names.len() - NAMED_MAX),
    }
}
