//! Finds the files whose expiry is not that of their case or space, and the commands that would give it to them.

use super::commands::RetentionCommand;
use crate::{
    access::{Action, Resource, Subject},
    accounts::records::Cases,
    command::Command,
    holds::places::files_in,
    materials::records::{MaterialRecord, Materials},
    spaces::records::{CaseOrSpace, space_or_default},
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{
    Timestamp,
    expiry::{ApplyExpiry, ExpiryChanges, FILES_PER_STEP},
};

/// A file that is older than its new period gets this long, or the period if that is shorter. Expiry skips the trash.
const RESPITE_MS: u64 = 7 * 86_400_000;
/// A file's date is set a moment before the time of its arrival.
const TOLERANCE_MS: u64 = 60_000;

struct Rule {
    period_ms: Option<u64>,
    idle_s: Option<u64>,
}

impl Rule {
    fn of(view: &dyn StateReader, place: &CaseOrSpace) -> Result<Self, StateError> {
        let (period_s, idle_s) = match place {
            CaseOrSpace::Case(id) => {
                view.get_record::<Cases>(id)?.map_or((None, None), |case| (case.expires_in_s, case.idle_expires_in_s))
            }
            CaseOrSpace::Space(name) => {
                let settings = space_or_default(view, name)?.settings;
                (settings.expires_in_s, settings.idle_expires_in_s)
            }
        };
        Ok(Self { period_ms: period_s.map(|seconds| seconds.saturating_mul(1_000)), idle_s })
    }

    /// Returns the file's date if that fits, so that applying a rule twice changes nothing.
    fn date_for(&self, file: &MaterialRecord, at: Timestamp) -> Option<Timestamp> {
        let period_ms = self.period_ms?;
        let regular = file.last_sent_at().plus_millis(period_ms);
        let wanted = regular.max(at.plus_millis(period_ms.min(RESPITE_MS)));
        let tolerance_ms = TOLERANCE_MS.min(period_ms / 10);
        match file.spec.terms.expires_at {
            Some(date) if regular <= date.plus_millis(tolerance_ms) && date <= wanted.plus_millis(tolerance_ms) => {
                Some(date)
            }
            _ => Some(wanted),
        }
    }
}

/// Results go with their inputs, and nothing of a source is deleted.
fn follows_rule(file: &MaterialRecord) -> bool {
    let is_dependent = file.origin.is_some() && !file.is_published();
    let is_leaving = file.is_deleted() || file.trashed_until.is_some() || file.is_overwritten();
    file.is_complete() && file.source.is_none() && !is_dependent && !is_leaving
}

pub fn next_step(
    view: &dyn StateReader,
    caller: &Subject,
    at: Timestamp,
    place: &CaseOrSpace,
    request: &ApplyExpiry,
) -> Result<(ExpiryChanges, Vec<Command>), StateError> {
    let rule = Rule::of(view, place)?;
    let mut changes = ExpiryChanges::default();
    let mut ids = request.materials.clone();
    if ids.is_empty() {
        let entries = files_in(view, place, request.cursor, FILES_PER_STEP)?;
        changes.next_cursor = entries.get(FILES_PER_STEP - 1).map(|(sequence, _)| *sequence);
        ids.extend(entries.into_iter().map(|(_, id)| id));
    }
    let mut commands = Vec::new();
    for id in ids {
        let Some(file) = view.get_record::<Materials>(&id)?.filter(follows_rule) else { continue };
        let terms = &file.spec.terms;
        let date = rule.date_for(&file, at);
        if CaseOrSpace::of(terms).as_ref() != Some(place) || (date, rule.idle_s) == (terms.expires_at, terms.idle_s) {
            continue;
        }
        if !caller.may(view, Action::Change, Resource::Material(&id, &file))? {
            changes.refused += 1;
            continue;
        }
        count(&mut changes, &file, date, rule.idle_s, at);
        commands.push(Command::Retention(RetentionCommand::Set {
            material: id,
            name: None,
            population: None,
            expires_at: Some(date),
            idle_s: Some(rule.idle_s),
        }));
    }
    Ok((changes, commands))
}

fn count(
    changes: &mut ExpiryChanges,
    file: &MaterialRecord,
    date: Option<Timestamp>,
    idle_s: Option<u64>,
    at: Timestamp,
) {
    let earliest = |one: Option<Timestamp>, other: Option<Timestamp>| one.into_iter().chain(other).min();
    let mut idle_end = file.idle_expiry();
    let old_end = earliest(file.spec.terms.expires_at, idle_end);
    if idle_s != file.spec.terms.idle_s {
        idle_end = idle_s.map(|seconds| at.plus_millis(seconds.saturating_mul(1_000)));
    }
    let new_end = earliest(date, idle_end);
    if new_end.is_some() && (old_end.is_none() || new_end < old_end) {
        changes.shortened += 1;
        changes.first_new_end = earliest(changes.first_new_end, new_end);
    } else {
        changes.extended += 1;
        changes.first_old_end = earliest(changes.first_old_end, old_end);
    }
}
