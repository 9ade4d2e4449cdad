//! The leader's records of background jobs. They reach the cluster state with the next check for alerts.

use crate::{
    core::data::{
        commands::alerts::AlertCommand,
        records::background::{Failure, Job, JobRecord, JobRecords, Severity},
        state::reader::TableReader as _,
    },
    raft::RaftGroup,
};
use microtome_proto::Timestamp;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use std::{collections::BTreeMap, sync::Arc};

/// A record whose verdict stays the same is written this rarely.
const SAVE_INTERVAL_MS: u64 = 3_600_000;

/// By key. `None` hides a stored record.
type Changes = BTreeMap<String, Option<JobRecord>>;

pub(crate) struct JobLog {
    group: Arc<RaftGroup>,
    /// With the term in which they were made.
    changes: Mutex<(u64, Changes)>,
}

impl JobLog {
    pub(super) fn new(group: Arc<RaftGroup>) -> Arc<Self> {
        Arc::new(Self { group, changes: Mutex::default() })
    }

    pub(crate) fn note(&self, job: &Job, outcome: Result<(), Failure>) -> JobRecord {
        self.change(job, |record| {
            match &outcome {
                Err(failure) if record.failure() == Some(failure) => {}
                Err(failure) if failure.severity == Severity::Hint => tracing::info!("{}", failure.reason),
                Err(failure) => tracing::warn!("{} fails: {}", job.title, failure.reason),
                Ok(()) => {}
            }
            record.note(Timestamp::now(), outcome);
        })
    }

    pub(crate) fn change(&self, job: &Job, change: impl FnOnce(&mut JobRecord)) -> JobRecord {
        let stored = self.stored(job);
        let mut changes = self.changes();
        let record = changes.entry(job.key()).or_insert(stored).get_or_insert_with(|| JobRecord::new(job.clone()));
        change(record);
        record.clone()
    }

    pub(crate) fn failure(&self, job: &Job) -> Option<Failure> {
        let changed = self.changes().get(&job.key()).cloned();
        changed.unwrap_or_else(|| self.stored(job))?.failure().cloned()
    }

    pub(crate) fn forget(&self, job: &Job) {
        self.changes().insert(job.key(), None);
    }

    pub(crate) fn all(&self) -> Vec<JobRecord> {
        let mut all = self.all_stored();
        all.extend(self.changes().clone());
        all.into_values().flatten().collect()
    }

    pub(crate) fn unsaved(&self) -> Vec<AlertCommand> {
        let stored = self.all_stored();
        let mut changes = self.changes();
        changes.retain(|key, record| record.is_some() || stored.contains_key(key));
        let due = changes.iter().filter(|(key, record)| match (record, stored.get(*key)) {
            (Some(record), Some(Some(stored))) => differs(record, stored),
            (Some(record), _) => record.job.kind.is_stored() && record.tried_at().is_some(),
            (None, _) => true,
        });
        due.map(|(key, record)| AlertCommand::RecordJob { key: key.clone(), record: record.clone().map(Box::new) })
            .collect()
    }

    /// Another leader may have stored newer records since the last term.
    fn changes(&self) -> MappedMutexGuard<'_, Changes> {
        let now = self.group.leads_in_term();
        MutexGuard::map(self.changes.lock(), |(term, changes)| {
            if let Some(now) = now
                && std::mem::replace(term, now) != now
            {
                changes.retain(|_, record| record.as_ref().is_some_and(|record| !record.job.kind.is_stored()));
            }
            changes
        })
    }

    fn stored(&self, job: &Job) -> Option<JobRecord> {
        self.group.read(|view| view.get_record::<JobRecords>(&job.key())).ok()?
    }

    fn all_stored(&self) -> Changes {
        self.group.read(|view| {
            view.scan_records::<JobRecords>(&[], None).flatten().map(|(key, record)| (key, Some(record))).collect()
        })
    }
}

fn differs(record: &JobRecord, stored: &JobRecord) -> bool {
    let age_ms =
        record.tried_at().unwrap_or_default().offset_from(stored.tried_at().unwrap_or_default()).unsigned_abs();
    record.failure() != stored.failure() || record.given_up != stored.given_up || age_ms >= SAVE_INTERVAL_MS
}
