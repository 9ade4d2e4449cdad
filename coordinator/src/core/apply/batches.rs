//! Batches: one run per input, except for inputs with a previous result.

use super::{Applied, Stop, books::listing, earlier, key_reused, materials, messages, next, refuse, runs, schedules};
use crate::core::{
    batches::{deed, doer},
    command::{NewBatch, Outcome},
    draft::Draft,
    tables::{BatchRecord, Batches, Deeds, InBatch, Manner, RequestRecord, Requests, RunRecord, Runs, Subject},
    view::Typed as _,
};
use microtome_proto::{
    BatchId, Code, MaterialId, RunId, ScheduleId, Timestamp,
    batch::{BatchState, Tally},
    limits::BATCH_INPUTS_MAX,
    run::RunState,
};

pub(super) fn create(draft: &mut Draft<'_>, at: Timestamp, request: Option<&str>, new: &NewBatch) -> Applied {
    if let Some(earlier) = earlier(draft, request)? {
        let RequestRecord::Batch(batch) = earlier else { return key_reused() };
        let record = known(draft, &batch)?;
        let is_same = record.asked == new.asked && record.owner == new.owner;
        return if is_same { Ok(Outcome::Batch { batch }) } else { key_reused() };
    }
    let batch = begin(draft, at, request, new, None)?;
    Ok(Outcome::Batch { batch })
}

/// Creates the batch and its runs. Writes nothing if it is rejected.
pub(super) fn begin(
    draft: &mut Draft<'_>,
    at: Timestamp,
    request: Option<&str>,
    new: &NewBatch,
    schedule: Option<ScheduleId>,
) -> Result<BatchId, Stop> {
    let count = new.inputs.len();
    if (count == 0 && !new.together) || count > BATCH_INPUTS_MAX {
        return refuse(Code::BadRun, format!("{count} materials: a batch has 1 to {BATCH_INPUTS_MAX}"));
    }
    let mut names = Vec::new();
    for input in &new.inputs {
        names.push(materials::living(draft, input)?.name);
    }
    // The inputs and the name of each run.
    let runs: Vec<(&[MaterialId], String)> = match new.together && count != 1 {
        true => vec![(&new.inputs, new.name.clone())],
        false => new.inputs.chunks(1).zip(names).collect(),
    };
    let batch = BatchId::from_counter(next(draft, |meta| &mut meta.batch_last)?);
    let mut tally = Tally { total: u32::try_from(runs.len()).unwrap_or(u32::MAX), ..Tally::default() };
    for (inputs, name) in runs {
        let deed = deed(&new.pipeline, &new.parameters, &new.manner, inputs);
        // A run without inputs may give a different result each time.
        let is_repeated = new.force || inputs.is_empty();
        let before = if is_repeated { None } else { doer(draft, &deed)?.filter(|(_, state)| state.is_final()) };
        let run = match before {
            Some((run, state)) => {
                tally.earlier += 1;
                count_end(&mut tally, state);
                run
            }
            None => {
                let manner = Manner { batch: Some(batch.clone()), deed: Some(deed.clone()), ..new.manner.clone() };
                let record = RunRecord {
                    owner: new.owner.clone(),
                    manner,
                    ..RunRecord::new(&new.pipeline, &name, inputs, &new.parameters, at)
                };
                let run = runs::submit(draft, &record)?;
                draft.put::<Deeds>(&deed, &run)?;
                run
            }
        };
        draft.put::<InBatch>(&(batch.clone(), run), &())?;
    }
    let request = request.map(str::to_owned);
    if let Some(request) = &request {
        draft.put::<Requests>(request, &RequestRecord::Batch(batch.clone()))?;
    }
    let record = BatchRecord {
        name: new.name.clone(),
        pipeline: new.pipeline.clone(),
        parameters: new.parameters.clone(),
        owner: new.owner.clone(),
        state: BatchState::Running,
        runs: tally,
        notify: new.notify.clone(),
        notify_failures_only: new.notify_failures_only,
        schedule,
        asked: new.asked.clone(),
        request,
        created_at: at,
        ended_at: None,
    };
    listing::index_new_batch(draft, &batch, &record)?;
    store(draft, at, &batch, record)?;
    Ok(batch)
}

pub(super) fn cancel(draft: &mut Draft<'_>, at: Timestamp, batch: &BatchId) -> Applied {
    let record = known(draft, batch)?;
    match record.state {
        BatchState::Canceled => return Ok(Outcome::Done),
        BatchState::Done => return refuse(Code::Conflict, format!("batch {batch} has already finished")),
        BatchState::Running => {}
    }
    draft.put::<Batches>(batch, &BatchRecord { state: BatchState::Canceled, ..record })?;
    let prefix = crate::core::keys::numbered(batch.as_str());
    let own: Vec<_> = draft.scan_keys::<InBatch>(&prefix, None).collect::<Result<_, _>>()?;
    for (_, run) in own {
        let is_own = |run: &RunRecord| run.manner.batch.as_ref() == Some(batch) && !run.state.is_final();
        if draft.get_record::<Runs>(&run)?.as_ref().is_some_and(is_own) {
            runs::cancel(draft, at, &run)?;
        }
    }
    Ok(Outcome::Done)
}

/// Counts a finished run in its batch and records it as a previous result. If it was cancelled or ran out of attempts,
/// the next batch tries again.
pub(super) fn run_ended(draft: &mut Draft<'_>, at: Timestamp, run: &RunId, record: &RunRecord) -> Result<(), Stop> {
    let Some(batch) = &record.manner.batch else { return Ok(()) };
    if let Some(deed) = &record.manner.deed {
        let is_given_up = record.state == RunState::Error && record.attempts >= runs::ATTEMPTS_MAX;
        if record.state != RunState::Canceled && !is_given_up {
            draft.put::<Deeds>(deed, run)?;
        } else if draft.get_record::<Deeds>(deed)?.as_ref() == Some(run) {
            draft.remove::<Deeds>(deed);
        }
    }
    let mut of = known(draft, batch)?;
    count_end(&mut of.runs, record.state);
    store(draft, at, batch, of)
}

fn count_end(tally: &mut Tally, state: RunState) {
    match state {
        RunState::Done => tally.done += 1,
        RunState::Canceled => tally.canceled += 1,
        _ => tally.failed += 1,
    }
}

/// Writes a batch. After its last run, finishes it, queues notifications and lets its schedule continue.
fn store(draft: &mut Draft<'_>, at: Timestamp, batch: &BatchId, mut record: BatchRecord) -> Result<(), Stop> {
    let ends = record.runs.open() == 0 && record.ended_at.is_none();
    if ends {
        record.ended_at = Some(at);
        if record.state == BatchState::Running {
            record.state = BatchState::Done;
        }
    }
    draft.put::<Batches>(batch, &record)?;
    if ends {
        if record.runs.failed > 0 || !record.notify_failures_only {
            messages::post(draft, at, &record.notify, &Subject::Batch(batch.clone()))?;
        }
        if let Some(schedule) = &record.schedule {
            schedules::batch_ended(draft, at, schedule, record.runs.done > 0)?;
        }
    }
    Ok(())
}

fn known(draft: &Draft<'_>, batch: &BatchId) -> Result<BatchRecord, Stop> {
    match draft.get_record::<Batches>(batch)? {
        Some(record) => Ok(record),
        None => refuse(Code::NotFound, format!("there is no batch {batch}")),
    }
}
