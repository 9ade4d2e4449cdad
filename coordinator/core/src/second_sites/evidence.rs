//! Says for each replication whether the second site is up to date.

use super::records::all_sites;
use crate::{
    alerts::check::Check,
    state::reader::{StateError, StateReader},
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    site::{RoundResult, Site},
};

const TOPIC: &str = "second_site";

pub(crate) fn evidence(view: &dyn StateReader, at: Timestamp) -> Result<Vec<Evidence>, StateError> {
    let sites = all_sites(view)?;
    if sites.is_empty() {
        let hint = "To keep a copy in another building, run 'microtome cluster replicate'.";
        return Ok(vec![Check::new(TOPIC, "", None).not_set_up("Nothing is replicated to a second site", hint)]);
    }
    Ok(sites.into_iter().map(|site| of_site(site, at)).collect())
}

fn of_site(Site { id, settings, result, complete_at, .. }: Site, at: Timestamp) -> Evidence {
    let is_recent = complete_at.is_some_and(|then| at.millis_since(then) <= settings.max_delay_s * 1_000);
    let remedy = format!(
        "Check that 'microtome cluster replicate' runs, and read its output. If the other site was given up, run 'microtome \
         cluster sites --forget {id}'."
    );
    let check = Check::new(TOPIC, &id, complete_at);
    let summary = |finding| format!("The second site {finding} ({})", settings.link);
    match result {
        None => check.unknown(summary("has no complete copy yet"), &remedy),
        Some(RoundResult::Complete) if is_recent => check.good(summary("was up to date")),
        Some(RoundResult::Complete) => check.failed(summary("was not brought up to date in time"), &remedy),
        Some(RoundResult::Incomplete) => check.failed(summary("is behind after an incomplete round"), &remedy),
        Some(RoundResult::SourceRestored) => check.failed(
            summary("takes only additions, because the first was restored"),
            "End the review at the first site, then run 'microtome cluster replicate' and read its output.",
        ),
    }
}
