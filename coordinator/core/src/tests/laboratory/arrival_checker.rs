//! What must hold after any history of senders, rules, people, schedules and lost nodes. It reads only the materials and
//! runs, and knows nothing of how arrivals are remembered.

use crate::{
    data::{
        records::{materials::Materials, runs::Runs},
        state::reader::TableReader as _,
    },
    tests::test_cluster::TestCluster,
};
use microtome_proto::{CaseId, LastingId};

/// What the people of a history know about one slide.
#[derive(Debug, Default)]
pub(super) struct SlideTruth {
    /// Those of all its forms, the most complete last.
    pub(super) hashes: Vec<String>,
    pub(super) identity: Option<LastingId>,
    pub(super) put_by_person: Option<Option<CaseId>>,
    /// Whether its sender has heard of success since a node was last lost.
    pub(super) was_called_present: bool,
}

pub(super) fn check(world: &TestCluster, slide: &SlideTruth, pipelines: &[&str]) {
    let all = world.view.scan_records::<Materials>(&[], None).map(Result::unwrap);
    let listed = all.filter(|(_, record)| record.is_complete_upload() && !record.is_trashed());
    let found: Vec<_> = listed.filter(|(_, record)| slide.hashes.contains(record.blake3.as_ref().unwrap())).collect();
    let [(id, record)] = &found[..] else { panic!("{slide:?} exists {} times", found.len()) };
    assert_eq!(record.blake3.as_ref(), slide.hashes.last());
    assert_eq!(Some(record.identity(id)), slide.identity);
    if let Some(case) = &slide.put_by_person {
        assert_eq!(record.spec.terms.case, *case, "{id} is not where a person has put it");
    }
    for pipeline in pipelines {
        let runs = world.view.scan_records::<Runs>(&[], None).map(Result::unwrap);
        let count = runs.filter(|(_, run)| run.pipeline.starts_with(pipeline) && run.inputs.contains(id)).count();
        assert_eq!(count, 1, "runs of {pipeline} on {id}");
    }
    let holders = world.snapshot().locate(id).unwrap().unwrap().holders;
    assert!(!slide.was_called_present || !holders.is_empty(), "{id} was called present, and cannot be read");
}
