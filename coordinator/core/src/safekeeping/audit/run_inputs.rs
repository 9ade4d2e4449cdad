//! Adds what runs do to the histories of their inputs. Batches, schedules and TES tasks all read through runs.

use super::{events::AuditEvent, log::append};
use crate::{
    data::{
        commands::outcome::Outcome,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            actor::Actor,
            audit::{FolderEntries, Submitters, UnfinishedFolders},
            batches::Batches,
            materials::Materials,
            runs::{RunRecord, Runs},
            schedules::Schedules,
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    people::owners::user_of,
};
use microtome_proto::{MaterialId, RunId, Timestamp, pipeline::INSTALL, run::RunState};
use std::collections::BTreeSet;
use unicode_normalization::UnicodeNormalization as _;

/// Files of an input folder per command. All coordinators must use the same number.
pub(crate) const FOLDER_FILES_PER_COMMAND: usize = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunStep {
    Assigned,
    Split,
    Started,
    /// An attempt has ended, and perhaps the run.
    Ended,
}

/// Keeps who has created a run, batch or schedule without an owner, as administrators do.
pub(super) fn remember_submitter(
    txn: &mut StateTransaction<'_>,
    outcome: &Outcome,
    by: &Actor,
) -> Result<(), StateError> {
    let (id, owner) = match outcome {
        Outcome::Run { run } => (run.to_string(), txn.get_record::<Runs>(run)?.and_then(|run| run.owner)),
        Outcome::Batch { batch } => {
            (batch.to_string(), txn.get_record::<Batches>(batch)?.and_then(|batch| batch.owner))
        }
        Outcome::Schedule { schedule } => {
            (schedule.to_string(), txn.get_record::<Schedules>(schedule)?.and_then(|schedule| schedule.owner))
        }
        _ => return Ok(()),
    };
    if owner.is_none() && txn.get_record::<Submitters>(&id)?.is_none() {
        txn.put::<Submitters>(&id, by)?;
    }
    Ok(())
}

pub(super) fn record(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &RunId,
    step: RunStep,
) -> Result<(), StateError> {
    // A split run stands for its shards, and an installation has its own entry.
    let is_listed = |run: &RunRecord| run.shard_of().is_none() && run.pipeline != INSTALL;
    let Some(run) = txn.get_record::<Runs>(id)?.filter(is_listed) else { return Ok(()) };
    let (by, mut detail) = describe(txn, id, &run)?;
    let (action, created_after) = if run.ended_at.is_some() {
        let is_done = run.state == RunState::Done;
        append(
            txn,
            at,
            by.clone(),
            AuditEvent::new(if is_done { "finish_run" } else { "fail_run" }, id).with(&detail),
        )?;
        let spaces = run.options.destination_spaces();
        if !is_done || spaces.is_empty() {
            return Ok(());
        }
        detail += &format!(", to space {}", Vec::from_iter(spaces).join(", "));
        ("publish_result", None)
    } else {
        match step {
            RunStep::Assigned if run.shards().is_empty() => ("analyse_material", None),
            RunStep::Split => ("analyse_material", None),
            // The node has listed the folder since the assignment, and may have found more files.
            RunStep::Started if run.options.input_folder.is_some() => ("analyse_material", run.started_at),
            RunStep::Assigned | RunStep::Started | RunStep::Ended => return Ok(()),
        }
    };
    if let Some(folder) = run.options.input_folder {
        let (key, prefix) = (format!("{at} {id} {step:?}"), folder.prefix.nfc().collect());
        let (action, space) = (action.to_owned(), folder.space);
        return record_folder(
            txn,
            &key,
            FolderEntries { at, by, action, detail, space, prefix, after: None, created_after },
        );
    }
    let task_files = run.options.task.iter().flat_map(|task| &task.files).map(|(_, material)| material);
    let inputs: BTreeSet<_> = run.inputs.iter().chain(task_files).collect();
    inputs.into_iter().try_for_each(|input| append(txn, at, by.clone(), AuditEvent::new(action, input).with(&detail)))
}

/// Records that a result was published by moving it.
pub(super) fn record_moved_result(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &Actor,
    id: &MaterialId,
) -> Result<(), StateError> {
    let (before, after) = (txn.base().get_record::<Materials>(id)?, txn.get_record::<Materials>(id)?);
    let Some((before, after)) = before.zip(after).filter(|(before, after)| after.detached && !before.is_published())
    else {
        return Ok(());
    };
    let run = before.origin.map_or(Ok(None), |origin| txn.get_record::<Runs>(&origin.run))?;
    let detail = format!("{id}, to {}", after.spec.terms.case.as_ref().map_or("no case", |case| case.as_str()));
    let mut inputs = run.into_iter().flat_map(|run| run.inputs);
    inputs.try_for_each(|input| append(txn, at, by.clone(), AuditEvent::new("publish_result", &input).with(&detail)))
}

/// Returns for whom a run acts, and its pipeline with the ids of the run, its batch and its schedule.
fn describe(txn: &StateTransaction<'_>, id: &RunId, run: &RunRecord) -> Result<(Actor, String), StateError> {
    let mut origins = vec![(if run.options.task.is_some() { "TES task" } else { "run" }, id.to_string())];
    if let Some(batch) = &run.options.batch {
        origins.push(("batch", batch.to_string()));
        let schedule = txn.get_record::<Batches>(batch)?.and_then(|batch| batch.schedule);
        origins.extend(schedule.map(|schedule| ("schedule", schedule.to_string())));
    }
    let name = match &run.owner {
        Some(owner) => user_of(txn, owner)?.map_or_else(|| owner.name.clone(), |user| user.to_string()),
        None => "(administrator)".to_owned(),
    };
    let mut by = Actor { name, user: None, address: String::new() };
    let mut detail = run.pipeline.clone();
    for (kind, id) in origins {
        by = txn.get_record::<Submitters>(&id)?.filter(|_| run.owner.is_none()).unwrap_or(by);
        detail += &format!(", {kind} {id}");
    }
    Ok((by, detail))
}

pub(crate) fn continue_folder(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let Some((key, folder)) = txn.scan_records::<UnfinishedFolders>(&[], None).next().transpose()? else {
        return Ok(());
    };
    txn.remove::<UnfinishedFolders>(&key);
    record_folder(txn, &key, folder)
}

fn record_folder(txn: &mut StateTransaction<'_>, key: &str, mut folder: FolderEntries) -> Result<(), StateError> {
    let prefix = [key_encoding::text(&folder.space), folder.prefix.clone().into_bytes()].concat();
    let after = folder.after.take().map(|key| (folder.space.clone(), key));
    let files = txn.scan_records::<FilesByKey>(&prefix, after.as_ref()).take(FOLDER_FILES_PER_COMMAND);
    let files: Vec<_> = files.collect::<Result<_, _>>()?;
    for (_, id) in &files {
        let created_at = txn.get_record::<Materials>(id)?.map(|material| material.created_at);
        if folder.created_after < created_at {
            append(txn, folder.at, folder.by.clone(), AuditEvent::new(folder.action.clone(), id).with(&folder.detail))?;
        }
    }
    let Some(((_, last), _)) = files.get(FOLDER_FILES_PER_COMMAND - 1) else { return Ok(()) };
    txn.put::<UnfinishedFolders>(&key.to_owned(), &FolderEntries { after: Some(last.clone()), ..folder })
}
