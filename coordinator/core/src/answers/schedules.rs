//! API representation of schedules.

use crate::{
    compute::schedules::obstacles::RUNS_FAIL,
    data::{
        encoding::stored_records::StateError,
        records::{
            background::{Job, JobRecords, Severity},
            schedules::{ScheduleRecord, Schedules},
        },
        state::reader::TableReader as _,
    },
    people::access::{Action, Resource, Subject},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{ScheduleId, batch::Schedule};

impl ClusterSnapshot<'_> {
    /// Lists schedules, oldest first. Administrators see all, others their own.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn schedules(&self, caller: &Subject) -> Result<Vec<Schedule>, StateError> {
        let mut all = Vec::new();
        for entry in self.view.scan_records::<Schedules>(&[], None) {
            let (id, record) = entry?;
            if caller.may(self.view, Action::See, Resource::Schedule(&record))? {
                all.push(self.shown_schedule(id, record)?);
            }
        }
        Ok(all)
    }

    /// Returns a schedule.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn schedule(&self, id: &ScheduleId) -> Result<Option<Schedule>, StateError> {
        self.view.get_record::<Schedules>(id)?.map(|record| self.shown_schedule(id.clone(), record)).transpose()
    }

    fn shown_schedule(&self, id: ScheduleId, record: ScheduleRecord) -> Result<Schedule, StateError> {
        let job = self.view.get_record::<JobRecords>(&Job::schedule(&id, &record.definition.name).key())?;
        let mut stopped = None;
        if let Some(failure) = job.as_ref().and_then(|job| job.failure())
            && failure.severity != Severity::Hint
            && !failure.reason.starts_with(RUNS_FAIL)
        {
            stopped = Some(failure.reason.clone());
        }
        Ok(present_schedule(id, record, stopped))
    }
}

fn present_schedule(id: ScheduleId, record: ScheduleRecord, stopped: Option<String>) -> Schedule {
    let definition = record.definition;
    let mut reasons = Vec::from_iter(record.reason);
    if record.skipped > 0 {
        reasons.push(format!(
            "{} skipped so far, which had moved to where the schedule may not read them",
            record.skipped
        ));
    }
    Schedule {
        id,
        name: definition.name,
        cron: definition.cron,
        on_arrival: definition.on_arrival,
        after: definition.after,
        batch: definition.batch,
        overlap: definition.overlap,
        missed: definition.missed,
        enabled: !record.disabled,
        next_at: record.next_at.filter(|_| !record.disabled),
        last_batch: record.last_batch,
        reason: if reasons.is_empty() { None } else { Some(reasons.join("; ")) },
        created_at: record.created_at,
        stopped,
    }
}
