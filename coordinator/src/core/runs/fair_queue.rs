//! Orders the waiting runs of a planning round, so that users and batches share the slots.

use super::{
    records::{RunRecord, Runs},
    slots::RunSlots,
};
use crate::core::{
    batches::records::Batches,
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::RunId;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, VecDeque},
};

pub(super) struct FairQueue(Vec<RunGroup>);

/// Runs with the same priority, owner and batch.
struct RunGroup {
    /// Each has its position in the round.
    runs: VecDeque<(usize, RunId, RunRecord)>,
    /// Runs of the batch that have ended. With only one slot, this lets a new run go before a long batch.
    ended: u32,
}

impl FairQueue {
    pub(super) fn new(view: &dyn StateReader, waiting: Vec<RunId>) -> Result<Self, StateError> {
        let mut by_key = BTreeMap::<_, VecDeque<_>>::new();
        for (position, id) in waiting.into_iter().enumerate() {
            let Some(run) = view.get_record::<Runs>(&id)? else { continue };
            let key = (run.queue_priority(), run.owner.clone(), run.options.batch.clone());
            by_key.entry(key).or_default().push_back((position, id, run));
        }
        let mut groups = Vec::new();
        for ((_, _, batch), runs) in by_key {
            let batch = batch.map(|batch| view.get_record::<Batches>(&batch)).transpose()?.flatten();
            let ended = batch.map_or(0, |batch| batch.runs.total - batch.runs.open() - batch.runs.earlier);
            groups.push(RunGroup { runs, ended });
        }
        Ok(Self(groups))
    }

    /// Removes the next run: by priority, then of the user and the batch that occupy the fewest slots, then the oldest.
    pub(super) fn next(&mut self, slots: &RunSlots) -> Option<(RunId, RunRecord)> {
        let ranked = self.0.iter_mut().filter_map(|group| {
            let (position, _, run) = group.runs.front()?;
            let occupied = (slots.occupied_by_owner(run), slots.occupied_by_batch(run));
            Some(((Reverse(run.queue_priority()), occupied, group.ended, *position), group))
        });
        let (_, group) = ranked.min_by_key(|(rank, _)| *rank)?;
        group.runs.pop_front().map(|(_, id, run)| (id, run))
    }
}
