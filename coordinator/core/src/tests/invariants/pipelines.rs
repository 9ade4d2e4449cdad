//! Invariants of split runs, pipelines, batches and schedules.

use super::Expected;
use crate::data::{
    encoding::key_encoding,
    records::{
        batches::{Batches, BatchesWithBacklog, RunsByBatch},
        materials::Materials,
        pipelines::Pipelines,
        requests::{RequestRecord, Requests},
        runs::{RunRecord, RunSplit, Runs},
        schedules::{DueSchedules, Schedules, TriggeredSchedules},
    },
    state::reader::{MemoryState, TableReader},
};
use microtome_proto::{
    RunId,
    batch::{BatchState, Tally},
    run::RunState,
};

fn run(view: &MemoryState, id: &RunId) -> RunRecord {
    view.get_record::<Runs>(id).unwrap().unwrap_or_else(|| panic!("there is no {id}"))
}

/// A split run is either waiting for its shards or merging. Once it has ended, so have they, and their outputs are
/// deleted.
pub(super) fn check_shards(view: &MemoryState, id: &RunId, record: &RunRecord) {
    match &record.split {
        None => assert!(record.node.is_some() || record.state != RunState::Running, "{id} runs nowhere: {record:?}"),
        Some(RunSplit::Shard { parent: of, shard: share }) => {
            let parent_run = run(view, of);
            assert_eq!(parent_run.shards().get(share.index as usize), Some(id), "{of}: {parent_run:?}");
            assert_eq!(parent_run.shards().len(), share.count as usize);
        }
        Some(RunSplit::Parent { shards: parts }) => {
            let parts: Vec<_> = parts.iter().map(|part| run(view, part)).collect();
            let all_done = parts.iter().all(|part| part.state == RunState::Done);
            if record.state.is_final() {
                assert!(parts.iter().all(|part| part.state.is_final()), "{id} has ended before its parts: {parts:?}");
                for output in parts.iter().flat_map(|part| &part.outputs) {
                    let created = view.get_record::<Materials>(&output.material).unwrap();
                    assert!(
                        created.is_none_or(|created| created.is_deleted()),
                        "{} of a part of {id} is left",
                        output.material
                    );
                }
            } else if record.node.is_none() && record.state == RunState::Running {
                assert!(!all_done, "{id} waits for nothing: {record:?}");
            } else if record.state != RunState::Paused {
                assert!(all_done, "{id} merges too early: {parts:?}");
            }
        }
    }
}

pub(super) fn check(view: &MemoryState, expected: &mut Expected) {
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry.unwrap();
        let package = view.get_record::<Materials>(&record.package).unwrap();
        assert!(package.is_none_or(|package| package.package_of.as_ref() == Some(&id)), "{id}: {record:?}");
        if let Some(request) = &record.request {
            expected.add::<Requests>(request, &RequestRecord::Pipeline(id));
        }
    }
    for entry in view.scan_records::<Batches>(&[], None) {
        let (id, batch) = entry.unwrap();
        let mut tally = Tally { earlier: batch.runs.earlier, ..Tally::default() };
        for key in view.scan_keys::<RunsByBatch>(&key_encoding::numbered(id.as_str()), None) {
            tally.total += 1;
            match run(view, &key.unwrap().1).state {
                RunState::Done => tally.done += 1,
                RunState::Error => tally.failed += 1,
                RunState::Canceled => tally.canceled += 1,
                _ => {}
            }
        }
        if let Some(backlog) = &batch.backlog {
            tally.total += backlog.items_left() + backlog.abandoned;
            *if backlog.stopped.is_some() { &mut tally.failed } else { &mut tally.canceled } += backlog.abandoned;
        }
        assert_eq!(view.get_record::<BatchesWithBacklog>(&id).unwrap().is_some(), batch.items_left() > 0, "{id}");
        assert_eq!(batch.runs, tally, "{id}");
        assert_eq!(batch.ended_at.is_some(), tally.open() == 0, "{id}: {batch:?}");
        assert!(batch.state != BatchState::Running || tally.open() > 0, "{id}: {batch:?}");
        if let Some(request) = &batch.request {
            expected.add::<Requests>(request, &RequestRecord::Batch(id));
        }
    }
    for entry in view.scan_records::<Schedules>(&[], None) {
        let (id, schedule) = entry.unwrap();
        if let Some(at) = schedule.next_at.filter(|_| !schedule.disabled) {
            expected.add::<DueSchedules>(&(at, id.clone()), &());
        }
        if let Some(trigger) = schedule.trigger() {
            expected.add::<TriggeredSchedules>(&(trigger.text(), id.clone()), &());
        }
        if let Some(request) = &schedule.request {
            expected.add::<Requests>(request, &RequestRecord::Schedule(id));
        }
    }
}
