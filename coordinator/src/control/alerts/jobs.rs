//! Keeps the list of background jobs in line with the settings and the cluster state, and says who hears of their failures.

use super::AlertMonitor;
use crate::{
    control::{
        notifications::{self, job_of, mail_server_job},
        provider_checks,
    },
    core::{
        compute::schedules::obstacles,
        data::{
            commands::alerts::AlertCommand,
            encoding::stored_records::StateError,
            records::{
                alerts::alert_key,
                background::{Failure, Job, JobKind, JobRecord, Severity},
                pipelines::Pipelines,
                runs::Runs,
                schedules::{ScheduleRecord, Schedules},
                webhooks::WebhookQueues,
            },
            state::reader::{StateReader, TableReader as _},
        },
        storage::cluster::role::is_standby,
    },
};
use microtome_proto::{Timestamp, run::RunState};
use std::cmp::Reverse;

/// How long a hint is shown, and a recipient that only a user has named.
const KEPT_MS: u64 = 86_400_000;
const USERS_RECIPIENTS_MAX: usize = 200;
/// An installation takes seconds, unless no node can make it.
const INSTALLATION_WAIT_MS: u64 = 30_000;

impl AlertMonitor {
    /// `to` has the recipients of alerts.
    pub(super) fn current_jobs(&self, to: &[String]) -> Result<Vec<JobRecord>, StateError> {
        let log = &self.control.jobs;
        self.note_keys_of_providers();
        let mut configured: Vec<_> = to.iter().map(|to| job_of(to)).collect();
        for job in &configured {
            log.change(job, |_| ());
        }
        configured.extend(self.config.messages.smtp.iter().map(|_| mail_server_job()));
        configured.extend(provider_checks::jobs(&self.config));
        configured.extend(provider_checks::note_missing_group(log, &self.config));
        if let Some(reason) = self.sender.defect() {
            log.note(&Job::upkeep("Preparing to send messages"), Err(Failure::fault(reason)));
        }
        let mut all = log.all();
        all.sort_by_key(|record| Reverse((record.failure().is_some(), record.tried_at())));
        let mut current = self.control.group.read(installations)?;
        current.extend(self.control.group.read(lost_messages)?);
        let mut users_recipients = 0;
        for record in all {
            let job = &record.job;
            let is_recent =
                record.tried_at().is_some_and(|at| Timestamp::now().offset_from(at).unsigned_abs() < KEPT_MS);
            let is_outdated_hint = |failure: &Failure| {
                let has_ended = failure.retry_at.is_some_and(|at| at <= Timestamp::now());
                failure.severity == Severity::Hint && (has_ended || !is_recent)
            };
            let stays = match job.kind {
                _ if record.failure().is_some_and(is_outdated_hint) => false,
                JobKind::Recipient if !configured.contains(job) => {
                    users_recipients += 1;
                    is_recent && !job.subject.ends_with("[alerts]") && users_recipients <= USERS_RECIPIENTS_MAX
                }
                JobKind::IdentityProvider => configured.contains(job),
                JobKind::Schedule => self
                    .control
                    .group
                    .read(|view| Ok::<_, StateError>(!is_standby(view)? && schedule_of(view, job)?.is_some()))?,
                _ => true,
            };
            if stays {
                current.push(record);
            } else {
                log.forget(job);
            }
        }
        current.sort_by_cached_key(|record| record.job.key());
        Ok(current)
    }

    /// Each server fetches them itself.
    pub(super) fn note_keys_of_providers(&self) -> Vec<JobRecord> {
        let note = |(issuer, own_error): (String, Option<String>)| {
            let state = self.state.lock();
            let failing = state.health.iter().filter(|(_, last)| {
                last.is_recent(Timestamp::now()) && last.report.dependencies.unreachable_providers.contains(&issuer)
            });
            let servers = failing.map(|(server, _)| server.as_str()).collect::<Vec<_>>().join(", ");
            drop(state);
            let outcome = match own_error {
                Some(error) => Err(Failure::fault(error)),
                None if servers.is_empty() => Ok(()),
                None => Err(Failure::fault(format!("the logs of {servers} say why"))),
            };
            self.control.jobs.note(&provider_checks::keys_job(&issuer), outcome)
        };
        self.auth.provider_errors().into_iter().map(note).collect()
    }

    /// A schedule's people hear of its alert too. A recipient is not told that it cannot be reached.
    pub(super) fn address(
        &self,
        view: &dyn StateReader,
        command: &mut AlertCommand,
        jobs: &[JobRecord],
    ) -> Result<(), StateError> {
        let (key, to) = match command {
            AlertCommand::Begin { alert, to } => (alert_key(alert), to),
            AlertCommand::End { key, to } => (key.clone(), to),
            _ => return Ok(()),
        };
        to.retain(|to| job_of(to).alert_key() != key);
        if let Some(record) =
            jobs.iter().find(|record| record.job.kind == JobKind::Schedule && record.job.alert_key() == key)
            && let Some(schedule) = schedule_of(view, &record.job)?
        {
            for recipient in obstacles::recipients(view, &schedule)? {
                if !to.contains(&recipient)
                    && notifications::check(std::slice::from_ref(&recipient), &self.config.messages).is_ok()
                {
                    to.push(recipient);
                }
            }
        }
        Ok(())
    }
}

fn schedule_of(view: &dyn StateReader, job: &Job) -> Result<Option<ScheduleRecord>, StateError> {
    job.subject.parse().map_or(Ok(None), |id| view.get_record::<Schedules>(&id))
}

/// A later success does not bring these messages back, so they have a record of their own.
fn lost_messages(view: &dyn StateReader) -> Result<Vec<JobRecord>, StateError> {
    let mut records = Vec::new();
    for entry in view.scan_records::<WebhookQueues>(&[], None) {
        let (space, queue) = entry?;
        let Some(losses) = queue.losses else { continue };
        let subject = format!("the messages of the space '{space}'");
        let title = format!("Delivering every message of the space '{space}'");
        let mut record = JobRecord::new(Job::new(JobKind::LostMessages, subject, title));
        let reason = "some were refused too often, found the queue full, or waited when the cluster became a standby";
        record.note(losses.last_at, Err(Failure::fault(reason)));
        record.given_up = losses.count;
        records.push(record);
    }
    Ok(records)
}

/// The run of an installation is its record.
fn installations(view: &dyn StateReader) -> Result<Vec<JobRecord>, StateError> {
    let mut records = Vec::new();
    let mut last_success = None;
    let now = Timestamp::now();
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let (id, pipeline) = entry?;
        if pipeline.installed.is_some() {
            last_success = Some(pipeline.created_at);
            continue;
        }
        let Some(run) = view.get_record::<Runs>(&pipeline.run)? else { continue };
        let failure = match run.state {
            RunState::Error => Failure::fault(run.reason.unwrap_or_default()),
            RunState::Waiting if now.millis_since(pipeline.created_at) > INSTALLATION_WAIT_MS => {
                Failure::new(Severity::Pause, "it waits for a node, and 'microtome pipelines ls' says why")
            }
            _ => continue,
        };
        let mut record =
            JobRecord::new(Job::new(JobKind::Installation, id.as_str(), format!("Installing the pipeline {id}")));
        record.note(pipeline.created_at, Err(failure));
        records.push(record);
    }
    if last_success.is_some() {
        records.push(JobRecord {
            succeeded_at: last_success,
            ..JobRecord::new(Job::new(JobKind::Installation, "", "Installing pipelines"))
        });
    }
    Ok(records)
}
