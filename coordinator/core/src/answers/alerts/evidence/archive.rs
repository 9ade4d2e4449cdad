//! Judges whether each archive is the right one, takes writes, has room and has its verified copies.

use crate::{
    answers::alerts::settings::AlertSettings,
    data::{
        encoding::stored_records::StateError,
        records::{
            archives::{ArchiveHealthRecord, DamagedCopies},
            cluster::Meta,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::nodes::{observations::archive_transfers::LatestProbe, snapshot::ClusterSnapshot},
};
use microtome_proto::{
    Timestamp,
    evidence::{
        Evidence,
        EvidenceState::{self, Failed, Good, NotSetUp, Unknown},
    },
    internal::{ArchiveLayout, ArchiveProbe},
};
use std::time::Duration;

const PROBE_AGE_MAX_MS: u64 = 300_000;
/// A scrub is overdue after this many of its intervals, and a day.
const INTERVALS_MAX: u32 = 4;
const DAY: Duration = Duration::from_secs(86_400);
/// Damaged copies that are counted, and that are named.
const COUNTED_MAX: usize = 10_000;
const NAMED_MAX: usize = 10;

/// The state, the rest of a sentence that begins with the archive, and the remedy.
type Finding = (EvidenceState, String, &'static str);

pub(crate) fn evidence(
    snapshot: &ClusterSnapshot<'_>,
    settings: &AlertSettings,
    at: Timestamp,
) -> Result<Vec<Evidence>, StateError> {
    let (view, probes) = (snapshot.view, &snapshot.observations.archive_transfers.probes);
    let restored_at = view.get_record::<Meta>(&())?.and_then(|meta| meta.restored_at);
    let mut evidence = Vec::new();
    for (name, health) in snapshot.archives_in_use()? {
        let latest = probes.get(&name).and_then(Option::as_ref);
        let (state, summary, remedy) = match latest.filter(|latest| at.millis_since(latest.at) < PROBE_AGE_MAX_MS) {
            None => (Unknown, "has not been checked recently".to_owned(), "Start a node. Only nodes reach archives."),
            Some(LatestProbe { result: Err(cause), .. }) => failing(cause),
            Some(LatestProbe { result: Ok(probe), layout, .. }) => damage(view, &name)?
                .or_else(|| probe.write_error.as_deref().map(failing))
                .or_else(|| after_restore(&health, restored_at))
                .or_else(|| lack_of_room(probe, settings))
                .unwrap_or_else(|| of_scrub(&health, probe, *layout, at)),
        };
        evidence.push(Evidence {
            topic: "archive".to_owned(),
            state,
            seen_at: latest.map(|latest| latest.at),
            summary: format!("The archive '{name}' {summary}"),
            remedy: remedy.replace("NAME", &name),
            subject: name,
        });
    }
    Ok(evidence)
}

fn failing(cause: &str) -> Finding {
    (Failed, format!("fails: {cause}"), "Check its server or mount, its free space, its keys and [archives.NAME].")
}

fn damage(view: &dyn StateReader, name: &str) -> Result<Option<Finding>, StateError> {
    let all = view.scan_records::<DamagedCopies>(&[], None);
    let own = all.filter(|entry| !entry.as_ref().is_ok_and(|(_, copy)| copy.archive != name));
    let damaged: Vec<_> = own.take(COUNTED_MAX).collect::<Result<_, _>>()?;
    let Some((_, first)) = damaged.first() else { return Ok(None) };
    let ids: Vec<_> = damaged.iter().take(NAMED_MAX).map(|(id, _)| id.as_str()).collect();
    let more = if damaged.len() == COUNTED_MAX { " or more" } else { "" };
    let summary =
        format!("has copies that cannot be repaired: {}{more} ({}). {}", damaged.len(), ids.join(", "), first.cause);
    let remedy = "Put the files back into the archive, or upload them again and delete these materials. The leader's \
                  log names all of them.";
    Ok(Some((Failed, summary, remedy)))
}

fn after_restore(health: &ArchiveHealthRecord, restored_at: Option<Timestamp>) -> Option<Finding> {
    if restored_at.is_some() && restored_at != health.compared_after {
        return Some((
            Unknown,
            "is being compared with the restored state".to_owned(),
            "Wait before you end the review.",
        ));
    }
    let summary = format!("has files that the cluster does not know, such as {}", health.unknown.as_ref()?);
    Some((Failed, summary, "Run 'microtome cluster recover --archive NAME'."))
}

fn lack_of_room(probe: &ArchiveProbe, settings: &AlertSettings) -> Option<Finding> {
    let percent = probe.used_percent.filter(|percent| *percent >= settings.disk_percent)?;
    Some((Failed, format!("is {percent} % full"), "Enlarge its disk, or delete materials."))
}

fn of_scrub(health: &ArchiveHealthRecord, probe: &ArchiveProbe, layout: ArchiveLayout, at: Timestamp) -> Finding {
    let (scrub, hurry) = (&health.scrub, "Wait for the scrub, or raise 'scrub_rate' or the archive's 'scrub_every'.");
    let age_max = probe.scrub_every.saturating_mul(INTERVALS_MAX).saturating_add(DAY);
    let room =
        probe.used_percent.map_or("does not report its free space".to_owned(), |used| format!("is {used} % full"));
    let seen = format!("is the right one, took a write and {room}");
    match scrub.ended_at {
        _ if probe.scrub_bytes_per_s == 0 => (NotSetUp, "is not scrubbed".to_owned(), "Set 'scrub_rate' under [node]."),
        _ if health.used_locations > 0 && (scrub.layout, scrub.identified_at_s) != (layout, probe.identified_at_s) => {
            (Unknown, "has not been scrubbed since its locations or keys were set".to_owned(), "")
        }
        None if scrub.cursor.is_some() => (Unknown, "has not been scrubbed to its end yet".to_owned(), ""),
        None => (Good, seen, ""),
        Some(ended_at) if Duration::from_millis(at.millis_since(ended_at)) > age_max => {
            (Unknown, format!("was last scrubbed at {ended_at}"), hurry)
        }
        Some(ended_at) => (Good, format!("{seen}; its last scrub ended at {ended_at}"), ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_archive_fails_and_an_overdue_or_outdated_scrub_is_no_evidence() {
        let probe = |used| ArchiveProbe {
            used_percent: Some(used),
            scrub_every: DAY,
            scrub_bytes_per_s: 1,
            ..Default::default()
        };
        assert_eq!([84, 85].map(|used| lack_of_room(&probe(used), &AlertSettings::default()).is_some()), [false, true]);
        let at = Timestamp::default();
        let mut health = ArchiveHealthRecord { used_locations: 1, ..Default::default() };
        (health.scrub.started_at, health.scrub.ended_at) = (Some(at), Some(at));
        for (days, has_second_copy, state) in [(5, false, Good), (6, false, Unknown), (0, true, Unknown)] {
            let layout = ArchiveLayout { has_second_copy, is_encrypted: false };
            assert_eq!(of_scrub(&health, &probe(0), layout, at.plus_millis(days * 86_400_000)).0, state);
        }
    }
}
