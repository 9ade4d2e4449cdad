//! Splits a run across the nodes that hold its slide. Each shard is a separate run, and the parent merges their
//! outputs. Shard outputs are intermediate and are deleted when the parent ends.

use crate::{
    changes::writing::run::{store_run, submit},
    compute::runs::lookup::require_run,
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
        },
        records::runs::{RunOptions, RunRecord, RunSplit},
        state::transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, RunId, Timestamp,
    limits::{NAME_LEN_MAX, RUN_PARTS_MAX},
    run::{RunState, Shard},
};

pub(crate) fn split(txn: &mut StateTransaction<'_>, at: Timestamp, run: &RunId, count: u32) -> ApplyResult {
    let before = require_run(txn, run)?;
    if before.state != RunState::Waiting || before.split.is_some() {
        return reject(Code::Conflict, format!("run {run} is {:?} or already split", before.state));
    }
    if !(2..=before.options.shards_max.min(RUN_PARTS_MAX)).contains(&count) {
        return reject(Code::BadRequest, format!("run {run} cannot be split into {count} shards"));
    }
    let mut shards = Vec::new();
    for index in 0..count {
        let mut name = format!("{}, part {} of {count}", before.name, index + 1);
        while name.len() > NAME_LEN_MAX {
            name.remove(0);
        }
        let RunOptions { priority, package, databases, large_databases, memory_mb, parent, .. } =
            before.options.clone();
        let record = RunRecord {
            owner: before.owner.clone(),
            options: RunOptions {
                priority,
                package,
                databases,
                large_databases,
                memory_mb,
                parent,
                ..RunOptions::default()
            },
            split: Some(RunSplit::Shard { parent: run.clone(), shard: Shard { index, count } }),
            ..RunRecord::new(&before.pipeline, &name, &before.inputs, &before.parameters, at)
        };
        shards.push(submit(txn, &record)?);
    }
    let role = Some(RunSplit::Parent { shards });
    let after = RunRecord { state: RunState::Running, split: role, started_at: Some(at), ..before.clone() };
    store_run(txn, run, Some(&before), &after)?;
    Ok(Outcome::Done)
}
