//! Tells a schedule that has stopped from one that has nothing to do.

use super::due::next;
use crate::{
    compute::{
        batches::selection::{NO_MATERIALS, NOTHING_TO_DO},
        runs::needs::RunNeeds,
    },
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::Users,
            background::{Failure, Severity},
            batches::{Batches, RunsByBatch},
            runs::Runs,
            schedules::ScheduleRecord,
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::owners::user_of,
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{Timestamp, batch::BatchState};

pub(crate) const STILL_BUSY: &str = "the last batch had not ended";

pub const MISSED: &str = "no coordinator led at";

pub const CLOCK_CORRECTED: &str = "its time was computed again, because the clock had been ahead";

/// Begins the failure of a schedule that has not stopped.
pub(crate) const RUNS_FAIL: &str = "none of its latest runs has succeeded";

/// So many failed runs are a problem even for a schedule that has worked before.
const FAILURES_IN_A_ROW: u32 = 3;

/// There is no index of a schedule's batches.
const SEARCHED_BATCHES_MAX: usize = 1_000;

/// A clock that is set back by less must not repeat an occurrence.
const CLOCK_STEP_MAX_MS: u64 = 120_000;

/// Whether a reason for starting no batch needs somebody's attention.
pub fn is_obstacle(reason: &str) -> bool {
    ![NOTHING_TO_DO, NO_MATERIALS, STILL_BUSY, MISSED, CLOCK_CORRECTED]
        .iter()
        .any(|harmless| reason.starts_with(harmless))
}

impl ScheduleRecord {
    /// Returns what kept its last occurrence from working.
    pub fn obstacle(&self) -> Option<&str> {
        self.reason.as_deref().filter(|reason| is_obstacle(reason))
    }
}

/// Whether its due time stems from a clock that was ahead.
pub fn is_too_far_ahead(record: &ScheduleRecord, at: Timestamp) -> bool {
    let soon = at.plus_millis(CLOCK_STEP_MAX_MS);
    record.next_at > Some(next(record, soon).unwrap_or(soon))
}

pub fn has_lost_its_owner(view: &dyn StateReader, record: &ScheduleRecord) -> Result<bool, StateError> {
    let Some(owner) = &record.owner else { return Ok(false) };
    let Some(user) = user_of(view, owner)? else { return Ok(false) };
    Ok(view.get_record::<Users>(&user)?.is_none())
}

/// Returns who is told that a schedule has stopped: its owner, and its own recipients.
pub fn recipients(view: &dyn StateReader, record: &ScheduleRecord) -> Result<Vec<String>, StateError> {
    let mut to = record.definition.batch.notify.clone();
    if let Some(owner) = &record.owner
        && let Some(id) = user_of(view, owner)?
        && let Some(user) = view.get_record::<Users>(&id)?
        && !user.disabled
    {
        to.extend(user.email.map(|address| format!("mailto:{address}")));
    }
    Ok(to)
}

/// Says so if its last batch can never end, because no node can take its runs.
pub fn lacks_node(snapshot: &ClusterSnapshot<'_>, record: &ScheduleRecord) -> Result<Option<String>, StateError> {
    let view = snapshot.view;
    let Some(batch) = &record.last_batch else { return Ok(None) };
    if view.get_record::<Batches>(batch)?.is_none_or(|batch| batch.state != BatchState::Running) {
        return Ok(None);
    }
    let Some(first) = view.scan_keys::<RunsByBatch>(&key_encoding::numbered(batch.as_str()), None).next() else {
        return Ok(None);
    };
    let Some(run) = view.get_record::<Runs>(&first?.1)? else { return Ok(None) };
    Ok(RunNeeds::of(view, &run.options)?
        .lacking_node(&snapshot.statuses()?)
        .map(|node| format!("its batch {batch} waits for {node}")))
}

/// Says so if none of its latest runs has succeeded. One or two may be the fault of their files, if earlier ones have.
pub fn failing_runs(view: &dyn StateReader, record: &ScheduleRecord) -> Result<Option<Failure>, StateError> {
    let Some(last_id) = &record.last_batch else { return Ok(None) };
    let Some(last) = view.get_record::<Batches>(last_id)? else { return Ok(None) };
    let schedule = last.schedule.clone();
    let earlier = view.scan_records::<Batches>(&[], Some(last_id)).take(SEARCHED_BATCHES_MAX);
    let mut failed = 0;
    let mut newest_failed = None;
    let mut has_worked = false;
    for entry in std::iter::once(Ok((last_id.clone(), last))).chain(earlier) {
        let (id, batch) = entry?;
        if batch.created_at < record.created_at {
            break;
        }
        if batch.schedule != schedule {
            continue;
        }
        has_worked = batch.runs.done > 0;
        if batch.runs.failed > 0 && !has_worked && batch.runs.open() == 0 {
            failed += batch.runs.failed;
            newest_failed.get_or_insert(id);
        }
        if has_worked || failed >= FAILURES_IN_A_ROW {
            break;
        }
    }
    let Some(batch) = newest_failed else { return Ok(None) };
    if has_worked {
        let name = &record.definition.name;
        return Ok(Some(Failure::new(
            Severity::Hint,
            format!("No run in {batch} of the schedule '{name}' has succeeded"),
        )));
    }
    Ok(Some(Failure::fault(format!("{RUNS_FAIL}, and 'microtome batches show {batch}' says why"))))
}
