//! Orders the waiting runs of a planning round, so that users and batches share the slots.

use super::slots::RunSlots;
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::runs::{RunRecord, Runs},
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{RunId, Timestamp};
use std::{
    cmp::{Ordering, Reverse},
    collections::{BTreeMap, VecDeque},
};

pub(super) struct FairQueue(Vec<OwnerQueue>);

struct OwnerQueue {
    /// The highest priority that counts against other users. Above it, a priority only orders the owner's runs.
    priority_max: i8,
    groups: Vec<RunGroup>,
}

/// Runs with the same priority, owner and batch.
struct RunGroup {
    /// Each has its position in the round.
    runs: VecDeque<(usize, RunId, RunRecord)>,
    /// When a run of the batch last ended.
    served_at: Option<Timestamp>,
}

impl RunGroup {
    /// Orders groups with equal shares by how long they have waited. With only one slot, a new run thus goes before a long
    /// batch, and a stream of new runs does not stop the batch.
    fn waiting_since(&self, next: &RunRecord) -> (Option<Timestamp>, bool) {
        (self.served_at.max(Some(next.created_at)), self.served_at.is_some())
    }
}

/// A waiting run whose turn it is.
pub(super) struct QueuedRun {
    pub(super) id: RunId,
    pub(super) record: RunRecord,
    /// The priority that counts against other users.
    priority: i8,
}

impl QueuedRun {
    /// Whether this run, whose nodes are busy, takes another node's slot from a run that is behind it in the queue. Until it
    /// has waited for `patience_ms`, only its priority counts. It always leaves the slot to an equal run that came within
    /// that time, so that a batch stays where its inputs are.
    pub(super) fn goes_before(&self, later: &Self, slots: &RunSlots<'_>, at: Timestamp, patience_ms: u64) -> bool {
        let is_same_owner = self.record.owner == later.record.owner;
        let priority = |run: &Self| {
            if is_same_owner { run.record.options.priority } else { run.priority.min(run.record.options.priority) }
        };
        let rank =
            |run: &Self, since| (slots.occupied_by_owner(&run.record), slots.occupied_by_batch(&run.record), since);
        let due_at = self.record.created_at.plus_millis(patience_ms);
        match priority(self).cmp(&priority(later)) {
            Ordering::Equal => due_at <= at && rank(self, due_at) < rank(later, later.record.created_at),
            order => order.is_gt(),
        }
    }
}

impl FairQueue {
    pub(super) fn new(view: &dyn StateReader, waiting: Vec<RunId>) -> Result<Self, StateError> {
        let mut by_owner = BTreeMap::<_, BTreeMap<_, VecDeque<_>>>::new();
        for (position, id) in waiting.into_iter().enumerate() {
            let Some(run) = view.get_record::<Runs>(&id)? else { continue };
            let key = (run.queue_priority(), run.options.batch.clone());
            by_owner.entry(run.owner.clone()).or_default().entry(key).or_default().push_back((position, id, run));
        }
        let mut owners = Vec::new();
        for (owner, by_batch) in by_owner {
            let mut groups = Vec::new();
            for ((_, batch), runs) in by_batch {
                let served_at = if batch.is_some() { last_end(view, &runs)? } else { None };
                groups.push(RunGroup { runs, served_at });
            }
            let is_administrator =
                Subject::of_owner(view, owner.as_ref())?.may(view, Action::Administer, Resource::Cluster)?;
            owners.push(OwnerQueue { priority_max: if is_administrator { i8::MAX } else { 0 }, groups });
        }
        Ok(Self(owners))
    }

    /// Removes the next run: by priority, then of the user and the batch that occupy the fewest slots, then the oldest.
    pub(super) fn next(&mut self, slots: &RunSlots<'_>) -> Option<QueuedRun> {
        let ranked = self.0.iter_mut().filter_map(|owner| {
            let priority_max = owner.priority_max;
            let group = owner.next_group(slots)?;
            let (_, id, run) = group.runs.front()?;
            let priority =
                if run.split.is_some() { run.queue_priority() } else { run.queue_priority().min(priority_max) };
            Some((
                (Reverse(priority), slots.occupied_by_owner(run), group.waiting_since(run), key_encoding::run(id)),
                group,
            ))
        });
        let ((Reverse(priority), ..), group) = ranked.min_by(|(one, _), (other, _)| one.cmp(other))?;
        group.runs.pop_front().map(|(_, id, record)| QueuedRun { id, record, priority })
    }
}

impl OwnerQueue {
    fn next_group(&mut self, slots: &RunSlots<'_>) -> Option<&mut RunGroup> {
        let ranked = self.groups.iter_mut().filter_map(|group| {
            let (position, _, run) = group.runs.front()?;
            Some((
                (Reverse(run.queue_priority()), slots.occupied_by_batch(run), group.waiting_since(run), *position),
                group,
            ))
        });
        ranked.min_by_key(|(rank, _)| *rank).map(|(_, group)| group)
    }
}

/// Returns when a run of a batch last ended. Its runs are numbered and started in order, so the latest is next to a waiting one.
fn last_end(
    view: &dyn StateReader,
    waiting: &VecDeque<(usize, RunId, RunRecord)>,
) -> Result<Option<Timestamp>, StateError> {
    let (mut last, mut previous) = (None, None);
    for (_, id, run) in waiting {
        let number = id.as_str().strip_prefix("r-").and_then(|number| number.parse::<u64>().ok());
        if let Some(before) = number.and_then(|number| number.checked_sub(1))
            && previous != Some(before)
            && let Some(before) = view.get_record::<Runs>(&RunId::from_counter(before))?
            && before.options.batch == run.options.batch
        {
            last = last.max(before.ended_at);
        }
        previous = number;
    }
    Ok(last)
}
