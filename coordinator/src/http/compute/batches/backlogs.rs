//! Proposes the steps in which batches get their runs.

use crate::{
    control::{leader_timer::LeaderTimer, upload_inspections::inspect_now},
    core::{
        compute::batches::steps::{self, NO_REGION, PlannedStep},
        data::{
            commands::{
                command::Command,
                pipelines::{Fate, PipelineCommand},
            },
            records::{background::Job, batches::BatchesWithBacklog},
            state::reader::TableReader as _,
        },
    },
    http::{App, laboratory::annotations::run_regions::ClassRegion},
};
use microtome_proto::{
    BatchId, Code, Problem, Timestamp,
    limits::{BATCH_INPUTS_MAX, BATCH_LEN_MAX},
};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a request waits for its batch's first runs.
const FIRST_STEP_WITHIN: Duration = Duration::from_secs(4);

impl App {
    pub(crate) async fn continue_batches(self: Arc<Self>, stop: CancellationToken) {
        let mut timer = LeaderTimer::every(POLL_INTERVAL, &self.control, Job::upkeep("Queuing the runs of batches"));
        while timer.tick_in_charge(&stop).await {
            let all =
                self.read_state(|view| view.scan_keys::<BatchesWithBacklog>(&[], None).collect::<Result<Vec<_>, _>>());
            for id in timer.check(all).unwrap_or_default() {
                timer.check(stop.run_until_cancelled(Box::pin(self.take_step(&id))).await.transpose());
            }
        }
    }

    pub(super) async fn take_first_step(&self, id: &BatchId) {
        // The loop repeats a step that is slow or fails, and reports it.
        drop(tokio::time::timeout(FIRST_STEP_WITHIN, Box::pin(self.take_step(id))).await);
        self.control.wake();
    }

    async fn take_step(&self, id: &BatchId) -> Result<(), Problem> {
        let plan = || self.read_state(|view| steps::plan(view, id, Timestamp::now()));
        let Some(mut planned) = plan()? else { return Ok(()) };
        if !planned.doubtful.is_empty() {
            inspect_now(&self.control, &planned.doubtful).await;
            let Some(informed) = plan()? else { return Ok(()) };
            planned = informed;
        }
        self.add_regions(&mut planned).await?;
        self.group.propose(Command::Pipeline(PipelineCommand::ContinueBatch(planned.step))).await?.into_result()?;
        self.control.wake();
        Ok(())
    }

    /// Leaves to the next step what would make this one too large.
    async fn add_regions(&self, PlannedStep { step, record, submitter, .. }: &mut PlannedStep) -> Result<(), Problem> {
        let Some(name) = record.backlog.as_ref().and_then(|backlog| backlog.class_parameter.as_ref()) else {
            return Ok(());
        };
        let Some(class) = ClassRegion::of(name, &record.parameters) else { return Ok(()) };
        let mut runs = 0;
        let mut len = 0;
        for (item, mut fate) in std::mem::take(&mut step.items) {
            if let Fate::Run { inputs, parameters } = &mut fate {
                match self.parameters_of_regions(submitter, &inputs[0], &class, &record.parameters).await {
                    Ok(all) if all.is_empty() => fate = Fate::Skip(NO_REGION.to_owned()),
                    Ok(all) => {
                        runs += all.len();
                        len += all.iter().map(|one| one.to_string().len()).sum::<usize>();
                        *parameters = all;
                    }
                    Err(problem) if problem.code == Code::Internal => return Err(problem),
                    Err(problem) => fate = Fate::Skip(format!("its regions cannot be used: {}", problem.detail)),
                }
            }
            step.items.push((item, fate));
            if runs >= BATCH_INPUTS_MAX || len >= BATCH_LEN_MAX / 2 {
                break;
            }
        }
        Ok(())
    }
}
