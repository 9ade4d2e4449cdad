//! Sends a test message to each recipient of alerts, and tries each identity provider.

use super::AlertMonitor;
use crate::{
    control::{
        notifications::{job_of, mail_server_job},
        provider_checks, unreadable,
    },
    core::data::{
        commands::{
            command::Command,
            spaces::{SpaceCommand, WebhookStep},
        },
        records::{
            background::{Failure, Job, JobKind, JobRecord},
            webhooks::WebhookQueues,
        },
        state::reader::TableReader as _,
    },
};
use futures_util::{FutureExt as _, future::join_all};
use microtome_proto::{Problem, Timestamp, evidence::Evidence};
use std::time::Duration;

/// Shorter than a client waits, which would repeat the test.
const TIMEOUT: Duration = Duration::from_secs(8);

impl AlertMonitor {
    /// With `forgets`, earlier failures of recipients and logins no longer count.
    pub(crate) async fn self_test(&self, forgets: bool) -> Result<Vec<Evidence>, Problem> {
        let recipients = self.recipients().map_err(|error| unreadable(&error))?;
        for JobRecord { job, .. } in self.control.jobs.all() {
            if forgets && matches!(job.kind, JobKind::Recipient | JobKind::IdentityProvider) {
                self.control.jobs.forget(&job);
            }
        }
        if forgets {
            self.forget_lost_messages().await?;
        }
        let mut tests: Vec<_> = recipients
            .iter()
            .map(|to| (job_of(to), self.sender.send_test(to, &self.config.cluster_name).boxed()))
            .collect();
        if self.config.messages.smtp.is_some() {
            tests.push((mail_server_job(), self.sender.try_mail_server().boxed()));
        }
        if let Some(login) = &self.config.accounts.login {
            tests.push((provider_checks::provider_job(login), provider_checks::check(login, true).boxed()));
        }
        let tests = join_all(tests.into_iter().map(|(job, test)| self.run_test(job, test)).collect::<Vec<_>>());
        let (mut records, ()) = tokio::join!(tests, self.auth.fetch_keys_of_providers());
        records.extend(self.note_keys_of_providers());
        // Only a person's login shows that these work again.
        let logins = [false, true].map(provider_checks::logins_job);
        records.extend(
            self.control
                .jobs
                .all()
                .into_iter()
                .filter(|record| logins.contains(&record.job) && record.failure().is_some()),
        );
        Ok(records.iter().map(|record| record.evidence(Timestamp::now())).collect())
    }

    async fn forget_lost_messages(&self) -> Result<(), Problem> {
        let group = &self.control.group;
        let spaces = group.read(|view| view.scan_keys::<WebhookQueues>(&[], None).collect::<Result<Vec<_>, _>>());
        for space in spaces.map_err(|error| unreadable(&error))? {
            group.propose(Command::Space(SpaceCommand::Webhook { space, step: WebhookStep::ForgetLosses })).await?;
        }
        Ok(())
    }

    async fn run_test(&self, job: Job, test: impl Future<Output = Result<(), Failure>>) -> JobRecord {
        let late = |_| Err(Failure::fault(format!("no answer within {} s", TIMEOUT.as_secs())));
        self.control.jobs.note(&job, tokio::time::timeout(TIMEOUT, test).await.unwrap_or_else(late))
    }
}
