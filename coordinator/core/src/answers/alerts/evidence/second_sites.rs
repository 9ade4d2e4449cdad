//! Says for each replication whether the second site is up to date.

use super::conflicts;
use crate::{
    answers::alerts::check::Check,
    data::{encoding::stored_records::StateError, records::standby::Stage, state::reader::StateReader},
    safekeeping::second_sites::lookup::all_sites,
    storage::cluster::role,
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    site::{RoundResult, Site},
    standby::OwnContents,
};

const TOPIC: &str = "second_site";

pub(crate) fn evidence(view: &dyn StateReader, at: Timestamp) -> Result<Vec<Evidence>, StateError> {
    let sites = all_sites(view)?;
    let mut evidence = Vec::from_iter(conflicts::evidence(view, at));
    match role::role(view)? {
        Some(role) if matches!(role.stage, Stage::SteppedDown(OwnContents::HandedOver)) => {
            evidence.push(Check::new(TOPIC, "standby", at).failed(
                format!("The hand-over to {} has not ended, and this cluster refuses changes", role.peer),
                "Repeat 'microtome cluster replicate --all --hand-over', with this cluster as the source.",
            ));
        }
        Some(role) if role.is_standby() => {
            let summary = format!("This cluster is a standby of {}, and refuses changes", role.peer);
            let check = Check::new(TOPIC, "standby", at);
            evidence.push(if sites.is_empty() {
                check.failed(
                    summary,
                    "Run 'microtome cluster replicate --all' to fill it, or 'microtome cluster take-over' here.",
                )
            } else {
                check.not_set_up(summary, "If the first site is lost, run 'microtome cluster take-over' here.")
            });
        }
        Some(role) => {
            let hint = format!(
                "When it returns, 'microtome cluster replicate --all --to URL' merges its last changes. If it never will, run 'microtome cluster sites --forget {}'.",
                role.peer
            );
            evidence.push(
                Check::new(TOPIC, "standby", at)
                    .not_set_up(format!("This cluster has taken over from {}", role.peer), &hint),
            );
        }
        None if sites.is_empty() => {
            let hint = "To keep a copy in another building, run 'microtome cluster replicate'.";
            evidence.push(Check::new(TOPIC, "", None).not_set_up("Nothing is replicated to a second site", hint));
        }
        None => {}
    }
    evidence.extend(sites.into_iter().map(|site| of_site(site, at)));
    Ok(evidence)
}

fn of_site(site: Site, at: Timestamp) -> Evidence {
    let Site { id, settings, result, complete_at, .. } = site;
    let is_recent = complete_at.is_some_and(|then| at.millis_since(then) <= settings.max_delay_s * 1_000);
    let remedy = format!(
        "Check that 'microtome cluster replicate' runs, and read its output. If the other site was given up, run 'microtome \
         cluster sites --forget {id}'."
    );
    let check = Check::new(TOPIC, &id, complete_at);
    let summary = |finding| format!("The second site {finding} ({})", settings.link);
    if let Some(finding) = site.finding {
        if result == Some(RoundResult::Complete) && is_recent {
            return check.good(format!("{}: {finding}", summary("lacked nothing, but has later changes of its own")));
        }
        return check.failed(format!("{}: {finding}", summary("needs attention")), &remedy);
    }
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
