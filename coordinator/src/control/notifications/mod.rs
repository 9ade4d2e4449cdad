//! Delivers e-mail and webhook notifications, one per recipient.
//!
//! Notifications are queued in the cluster state. Delivery is at least once: one is sent twice if the leader fails
//! before recording it as sent.

mod account_mail;
mod email_templates;
mod recipient_validation;
mod smtp_client;
mod webhook_formats;
pub(crate) mod webhook_signatures;

pub(crate) use account_mail::AccountMailer;
pub(crate) use recipient_validation::check;

use super::Control;
use crate::{
    Config, WebhookFormat,
    config::NotificationSettings,
    control::notifications::webhook_signatures::WebhookKeys,
    core::{
        access::Subject,
        batches::records::Batches,
        command::Command,
        notifications::{NotificationRecord, NotificationSubject, Notifications},
        pipelines::commands::PipelineCommand,
        runs::records::Runs,
        state::reader::{StateError, TableReader as _},
        view_context::ClusterSnapshot,
    },
    raft::RaftGroup,
};
use email_templates::{Email, compose};
use microtome_proto::{
    Timestamp,
    event::Event,
    material::Owner,
    token::{Parent, Secret},
};
use smtp_client::{DeliveryError, SmtpClient};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    task::JoinSet,
    time::{MissedTickBehavior, interval, timeout},
};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum concurrent deliveries. E-mails and webhooks are counted separately, so a slow mail server does not delay
/// webhooks.
const CONCURRENCY: usize = 8;
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(20);
/// A mail server may take minutes for each reply, and ten minutes after the last byte (RFC 5321, 4.5.3.2).
const MAIL_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// Number of attempts before a notification is dropped.
const TRIES_MAX: u32 = 30;
/// Initial and maximum delay of the exponential backoff.
const BACKOFF_MS: (u64, u64) = (15_000, 3_600_000);

/// Sends due notifications whenever this coordinator is the leader.
pub(crate) async fn send(control: Arc<Control>, group: Arc<RaftGroup>, config: Config, stop: CancellationToken) {
    let sender = match NotificationSender::new(&config) {
        Ok(sender) => sender,
        Err(error) => return tracing::error!(error, "cannot send notifications"),
    };
    let mut tick = interval(POLL_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // Deliveries in progress. They are aborted when this function returns.
    let (mut sending, mut numbers) = (JoinSet::new(), BTreeSet::new());
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            Some(sent) = sending.join_next() => {
                match sent {
                    Ok(number) => drop(numbers.remove(&number)),
                    // A task panicked and its number is unknown, so reconsider all notifications.
                    Err(_) => numbers.clear(),
                }
                continue;
            }
            _ = tick.tick() => {}
        }
        // A leader that has lost its quorum could not record the delivery.
        if group.leads_in_term().is_none() || group.linearize().await.is_err() {
            continue;
        }
        match due(&group, &numbers) {
            Ok(due) => {
                for (number, message) in due {
                    let (sender, control, group) = (Arc::clone(&sender), Arc::clone(&control), Arc::clone(&group));
                    numbers.insert(number);
                    sending.spawn(async move {
                        sender.deliver(&control, &group, number, message).await;
                        number
                    });
                }
            }
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }
}

/// Returns the due notifications that fit within the concurrency limit.
fn due(group: &RaftGroup, sending: &BTreeSet<u64>) -> Result<Vec<(u64, NotificationRecord)>, StateError> {
    let now = Timestamp::now();
    group.read(|view| {
        let (mut slots, mut due) = ([CONCURRENCY; 2], Vec::new());
        for entry in view.scan_records::<Notifications>(&[], None) {
            let (number, message) = entry?;
            let slots = &mut slots[usize::from(is_mail(&message.to))];
            if sending.contains(&number) {
                *slots = slots.saturating_sub(1);
            } else if message.due_at <= now {
                due.push((number, message));
            }
        }
        // Fewest attempts first, so that failing recipients do not block others.
        due.sort_by_key(|(number, message)| (message.tries, *number));
        due.retain(|(_, message)| {
            let slots = &mut slots[usize::from(is_mail(&message.to))];
            let has_slot = *slots > 0;
            *slots = slots.saturating_sub(1);
            has_slot
        });
        Ok(due)
    })
}

fn is_mail(to: &str) -> bool {
    to.starts_with(recipient_validation::MAILTO)
}

fn timeout_for(to: &str) -> Duration {
    if is_mail(to) { MAIL_TIMEOUT } else { WEBHOOK_TIMEOUT }
}

fn backoff_ms(tries: u32) -> u64 {
    BACKOFF_MS.0.saturating_mul(1 << tries.min(20)).min(BACKOFF_MS.1)
}

/// The event that a notification reports.
#[derive(Debug)]
enum NotificationContent {
    /// A finished run or batch.
    Event(Event),
    /// A subject that needs no further lookup.
    Other(NotificationSubject),
}

impl NotificationContent {
    /// Describes a run or batch as its submitter may see it now.
    fn of(snapshot: &ClusterSnapshot<'_>, subject: &NotificationSubject) -> Result<Option<Self>, StateError> {
        let submitter = |owner: Option<Owner>, parent: &Parent| {
            let subject = Subject::of_grant(snapshot.view, owner.as_ref(), parent, Timestamp::now());
            subject.map(|subject| subject.unwrap_or(Subject::anonymous()))
        };
        let event = match subject {
            NotificationSubject::Run(id) => {
                let Some(run) = snapshot.view.get_record::<Runs>(id)? else { return Ok(None) };
                snapshot.run(&submitter(run.owner, &run.options.parent)?, id)?.map(|run| Event::Run(Box::new(run)))
            }
            NotificationSubject::Batch(id) => {
                let Some(batch) = snapshot.view.get_record::<Batches>(id)? else { return Ok(None) };
                snapshot.batch(&submitter(batch.owner, &batch.parent)?, id)?.map(|batch| Event::Batch(Box::new(batch)))
            }
            other => return Ok(Some(Self::Other(other.clone()))),
        };
        Ok(event.map(Self::Event))
    }
}

/// The e-mail and webhook clients.
pub(super) struct NotificationSender {
    settings: NotificationSettings,
    alert_webhooks: BTreeMap<WebhookFormat, Secret>,
    mail: Option<SmtpClient>,
    http: reqwest::Client,
    webhook_keys: WebhookKeys,
}

impl NotificationSender {
    pub(super) fn new(config: &Config) -> Result<Arc<Self>, String> {
        let (settings, alert_webhooks) = (config.messages.clone(), config.alerts.webhooks.clone());
        let mail = SmtpClient::new(&settings)?;
        let http = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build();
        Ok(Arc::new(Self {
            settings,
            webhook_keys: WebhookKeys::new(&config.auth),
            alert_webhooks,
            mail,
            http: http.map_err(|error| error.to_string())?,
        }))
    }

    /// Sends in the background, without the queue in the cluster state. Retries end when the process does.
    pub(super) fn send_unqueued(self: &Arc<Self>, to: String, subject: NotificationSubject) {
        let (sender, id) = (Arc::clone(self), format!("{:032x}", rand::random::<u128>()));
        tokio::spawn(async move {
            let content = NotificationContent::Other(subject);
            for tries in 0..TRIES_MAX {
                match sender.send_content(&id, &to, &content).await {
                    Ok(()) => return,
                    Err(DeliveryError::Permanent(error)) => {
                        return tracing::error!(error, to, "an e-mail was rejected");
                    }
                    Err(DeliveryError::Transient(error)) => tracing::warn!(error, to, "cannot send a notification"),
                }
                tokio::time::sleep(Duration::from_millis(backoff_ms(tries))).await;
            }
        });
    }

    async fn deliver(&self, control: &Control, group: &RaftGroup, number: u64, message: NotificationRecord) {
        let cluster = group.peers().cluster().map(|cluster| cluster.to_string()).unwrap_or_default();
        let id = format!("{cluster}.{number}");
        let sent = self.send(control, &id, &message).await;
        let to = recipient_validation::redact(&message.to);
        let command = match sent {
            Ok(()) => PipelineCommand::NotificationSent { message: number },
            Err(DeliveryError::Permanent(error)) => {
                tracing::error!(
                    error,
                    to,
                    "the mail server rejected an e-mail permanently: check the address and 'smtp_from'"
                );
                PipelineCommand::NotificationSent { message: number }
            }
            Err(DeliveryError::Transient(error)) if message.tries + 1 >= TRIES_MAX => {
                tracing::error!(error, to, "giving up on a notification");
                PipelineCommand::NotificationSent { message: number }
            }
            Err(DeliveryError::Transient(error)) => {
                tracing::warn!(error, to, "cannot send a notification; will retry");
                let pause_ms = backoff_ms(message.tries);
                PipelineCommand::NotificationFailed { message: number, due_at: Timestamp::now().plus_millis(pause_ms) }
            }
        };
        if let Err(error) = group.propose(Command::Pipeline(command)).await {
            tracing::debug!(%error, "cannot record the delivery of a notification");
        }
    }

    async fn send(&self, control: &Control, id: &str, message: &NotificationRecord) -> Result<(), DeliveryError> {
        // The assignee has a notice in the page too.
        if self.mail.is_none()
            && is_mail(&message.to)
            && matches!(message.subject, NotificationSubject::CaseComplete { .. })
        {
            return Ok(());
        }
        let content = control.with_snapshot(|snapshot| NotificationContent::of(&snapshot, &message.subject));
        // Skip the notification if its subject has been deleted.
        let Some(content) = content.map_err(|error| DeliveryError::Transient(error.to_string()))? else {
            return Ok(());
        };
        self.send_content(id, &message.to, &content).await
    }

    async fn send_content(&self, id: &str, to: &str, content: &NotificationContent) -> Result<(), DeliveryError> {
        let transient = DeliveryError::Transient;
        let rendered = compose(content, &self.settings);
        let send = async {
            let Some(to) = to.strip_prefix(recipient_validation::MAILTO) else {
                return self.webhook(id, to, content, &rendered).await.map_err(transient);
            };
            let mail = self.mail.as_ref().ok_or_else(|| transient("no mail server is configured".to_owned()))?;
            mail.send(id, to, &rendered).await
        };
        let limit = timeout_for(to);
        timeout(limit, send).await.map_err(|_| transient(format!("no response within {} s", limit.as_secs())))?
    }

    async fn webhook(&self, id: &str, to: &str, content: &NotificationContent, rendered: &Email) -> Result<(), String> {
        let (format, url) = match self.alert_webhooks.iter().find(|(format, _)| format.recipient() == to) {
            Some((format, url)) => (*format, reqwest::Url::parse(url.as_str()).map_err(|error| error.to_string())?),
            None => (WebhookFormat::Json, recipient_validation::webhook(to, &self.settings)?),
        };
        let body = webhook_formats::body(format, content, rendered);
        // The URL may contain a secret.
        let sent = self
            .webhook_keys
            .signed_post(&self.http, url, id, body.to_string())
            .send()
            .await
            .map_err(|error| error.without_url().to_string())?;
        if sent.status().is_success() { Ok(()) } else { Err(format!("the webhook returned {}", sent.status())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 5321, 4.5.3.2: up to 5 min for a reply, and 10 after the last byte.
    #[test]
    fn e_mails_have_a_longer_timeout_than_webhooks() {
        assert!(timeout_for("mailto:ada@lab.example") >= Duration::from_secs(600));
        assert!(timeout_for("https://hooks.lab.example/x") <= Duration::from_secs(30));
    }
}
