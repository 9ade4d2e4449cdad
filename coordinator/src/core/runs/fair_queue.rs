//! Orders the waiting runs of a planning round, so that users and batches share the slots.

use super::{
    records::{RunRecord, Runs},
    slots::RunSlots,
};
use crate::core::{
    access::{Action, Resource, Subject},
    batches::records::Batches,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::RunId;
use std::{
    cmp::Reverse,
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
    /// Runs of the batch that have ended. With only one slot, this lets a new run go before a long batch.
    ended: u32,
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
                let batch = batch.map(|batch| view.get_record::<Batches>(&batch)).transpose()?.flatten();
                let ended = batch.map_or(0, |batch| batch.runs.total - batch.runs.open() - batch.runs.earlier);
                groups.push(RunGroup { runs, ended });
            }
            let is_administrator =
                Subject::of_owner(view, owner.as_ref())?.may(view, Action::Administer, Resource::Cluster)?;
            owners.push(OwnerQueue { priority_max: if is_administrator { i8::MAX } else { 0 }, groups });
        }
        Ok(Self(owners))
    }

    /// Removes the next run: by priority, then of the user and the batch that occupy the fewest slots, then the oldest.
    pub(super) fn next(&mut self, slots: &RunSlots<'_>) -> Option<(RunId, RunRecord)> {
        let ranked = self.0.iter_mut().filter_map(|owner| {
            let priority_max = owner.priority_max;
            let group = owner.next_group(slots)?;
            let (_, id, run) = group.runs.front()?;
            let priority =
                if run.split.is_some() { run.queue_priority() } else { run.queue_priority().min(priority_max) };
            Some(((Reverse(priority), slots.occupied_by_owner(run), group.ended, key_encoding::run(id)), group))
        });
        let (_, group) = ranked.min_by(|(one, _), (other, _)| one.cmp(other))?;
        group.runs.pop_front().map(|(_, id, run)| (id, run))
    }
}

impl OwnerQueue {
    fn next_group(&mut self, slots: &RunSlots<'_>) -> Option<&mut RunGroup> {
        let ranked = self.groups.iter_mut().filter_map(|group| {
            let (position, _, run) = group.runs.front()?;
            Some(((Reverse(run.queue_priority()), slots.occupied_by_batch(run), group.ended, *position), group))
        });
        ranked.min_by_key(|(rank, _)| *rank).map(|(_, group)| group)
    }
}
