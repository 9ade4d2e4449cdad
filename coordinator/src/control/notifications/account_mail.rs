//! E-mails that contain a token: registration, invitation and password reset links.
//!
//! The coordinator that handles the request sends them, and they never enter the raft log. Failed deliveries are
//! retried for about 15 minutes to get past greylisting. After a restart, the user has to request a new link.

use super::{
    MAIL_TIMEOUT,
    email_templates::Email,
    smtp_client::{DeliveryError, SmtpClient},
};
use crate::config::NotificationSettings;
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
}

impl AccountMailer {
    pub(crate) fn new(settings: &NotificationSettings) -> Self {
        // The notification sender already logs configuration errors.
        let mail = SmtpClient::new(settings).ok().flatten().map(Arc::new);
        Self { settings: Arc::new(settings.clone()), mail, permits: Arc::new(Semaphore::new(WAITING_MAX)) }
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
            return tracing::error!(to, "dropping an e-mail: {WAITING_MAX} are already pending");
        };
        let (to, email) = (to.to_owned(), Email { subject: subject.to_owned(), text });
        tokio::spawn(async move {
            let id = format!("{:032x}", rand::random::<u128>());
            for pause_s in RETRY_DELAYS_S.into_iter().map(Some).chain([None]) {
                let sent = timeout(MAIL_TIMEOUT, mail.send(&id, &to, &email)).await;
                let error = match sent.unwrap_or_else(|_| Err(DeliveryError::Transient("timed out".to_owned()))) {
                    Ok(()) => break,
                    Err(DeliveryError::Permanent(error)) => {
                        tracing::error!(error, to, "the mail server rejected an e-mail");
                        break;
                    }
                    Err(DeliveryError::Transient(error)) => error,
                };
                match pause_s {
                    Some(pause_s) => {
                        tracing::warn!(error, to, "cannot send an e-mail; will retry");
                        sleep(Duration::from_secs(pause_s)).await;
                    }
                    None => tracing::error!(error, to, "giving up on an e-mail"),
                }
            }
            drop(permit);
        });
    }
}
