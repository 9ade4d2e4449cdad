//! E-mails that contain a token: registration, invitation and password reset links.
//!
//! The coordinator that handles the request sends them, and they never enter the raft log. Failed deliveries are
//! retried for about 15 minutes to get past greylisting. After a restart, the user has to request a new link.

use super::{
    email_templates::Email,
    mail_server_job,
    sender::{DeliveryError, MAIL_TIMEOUT, random_id},
    smtp_client::SmtpClient,
};
use crate::{
    config::NotificationSettings,
    control::{Control, job_log::JobLog},
    core::data::records::background::Failure,
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

const RETRY_DELAYS_S: [u64; 4] = [5, 60, 300, 600];
/// Maximum number of pending e-mails.
const WAITING_MAX: usize = 1_000;

/// Sends e-mails without queueing them in the cluster state. Clones share their state.
#[derive(Clone)]
pub(crate) struct AccountMailer {
    settings: Arc<NotificationSettings>,
    mail: Option<Arc<SmtpClient>>,
    permits: Arc<Semaphore>,
    jobs: Arc<JobLog>,
}

impl AccountMailer {
    pub(crate) fn new(settings: &NotificationSettings, control: &Control) -> Self {
        // The check for alerts reports a client that cannot be built.
        let mail = SmtpClient::new(settings).ok().flatten().map(Arc::new);
        Self {
            settings: Arc::new(settings.clone()),
            mail,
            jobs: Arc::clone(&control.jobs),
            permits: Arc::new(Semaphore::new(WAITING_MAX)),
        }
    }

    pub(crate) fn settings(&self) -> &NotificationSettings {
        &self.settings
    }

    /// Whether there is a mail server.
    pub(crate) const fn can_send(&self) -> bool {
        self.mail.is_some()
    }

    /// Sends an e-mail in the background, so that the response time does not reveal whether one was sent.
    pub(crate) fn send(&self, to: &str, subject: &str, text: String) {
        let Some(mail) = self.mail.clone() else { return };
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else {
            self.jobs.note(
                &mail_server_job(),
                Err(Failure::fault(format!("{WAITING_MAX} e-mails wait, so further ones are dropped"))),
            );
            return;
        };
        let to = to.to_owned();
        let email = Email { link: None, subject: subject.to_owned(), text };
        let jobs = Arc::clone(&self.jobs);
        tokio::spawn(async move {
            let id = random_id();
            for pause_s in RETRY_DELAYS_S.into_iter().map(Some).chain([None]) {
                let sent = timeout(MAIL_TIMEOUT, mail.send(&id, &to, &email)).await;
                let sent = sent.unwrap_or_else(|_| Err(DeliveryError::transient("it does not answer")));
                // Anybody can ask for a link to a mailbox that does not exist (RFC 3463, 3.2).
                if !sent.as_ref().is_err_and(|error| error.is_permanent && error.failure.reason.contains("5.1.1")) {
                    jobs.note(&mail_server_job(), sent.clone().map_err(|error| error.failure));
                }
                let Err(error) = sent else { break };
                match pause_s {
                    Some(pause_s) if !error.is_permanent => sleep(Duration::from_secs(pause_s)).await,
                    _ => {
                        tracing::error!(error = error.failure.reason, to, "giving up on an e-mail");
                        break;
                    }
                }
            }
            drop(permit);
        });
    }
}
