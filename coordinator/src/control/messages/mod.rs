//! Delivers e-mail and webhook notifications, one per recipient.
//!
//! Notifications are queued in the cluster state. Delivery is at least once: one is sent twice if the leader fails
//! before recording it as sent.

mod address;
mod compose;
mod letters;
mod mail;

pub(crate) use address::check;
pub(crate) use letters::Letters;

use super::Control;
use crate::{
    config::Messages as Settings,
    core::{
        command::{Command, Work},
        tables::{MessageRecord, Messages, Subject},
        view::{Typed as _, ViewError},
    },
    raft::Group,
};
use compose::{Letter, compose};
use mail::{Failure, Mail};
use microtome_proto::{Timestamp, event::Event};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{
    task::JoinSet,
    time::{MissedTickBehavior, interval, timeout},
};
use tokio_util::sync::CancellationToken;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Maximum concurrent deliveries. E-mails and webhooks are counted separately, so a slow mail server does not delay
/// webhooks.
const AT_ONCE: usize = 8;
const CALLED_WITHIN: Duration = Duration::from_secs(20);
/// A mail server may take minutes for each reply, and ten minutes after the last byte (RFC 5321, 4.5.3.2).
const MAILED_WITHIN: Duration = Duration::from_secs(15 * 60);
/// Number of attempts before a notification is dropped.
const TRIES_MAX: u32 = 30;
/// Initial and maximum delay of the exponential backoff.
const PAUSE_MS: (u64, u64) = (15_000, 3_600_000);

/// Sends due notifications whenever this coordinator is the leader.
pub(crate) async fn send(control: Arc<Control>, group: Arc<Group>, settings: Settings, stop: CancellationToken) {
    let post = match Post::new(settings) {
        Ok(post) => Arc::new(post),
        Err(error) => return tracing::error!(error, "cannot send notifications"),
    };
    let mut tick = interval(LOOK_EVERY);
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
                    let (post, control, group) = (Arc::clone(&post), Arc::clone(&control), Arc::clone(&group));
                    numbers.insert(number);
                    sending.spawn(async move {
                        post.deliver(&control, &group, number, message).await;
                        number
                    });
                }
            }
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }
}

/// Returns the due notifications that fit within the concurrency limit.
fn due(group: &Group, sending: &BTreeSet<u64>) -> Result<Vec<(u64, MessageRecord)>, ViewError> {
    let now = Timestamp::now();
    group.read(|view| {
        let (mut places, mut due) = ([AT_ONCE; 2], Vec::new());
        for entry in view.scan_records::<Messages>(&[], None) {
            let (number, message) = entry?;
            let places = &mut places[usize::from(is_mail(&message))];
            match sending.contains(&number) {
                true => *places = places.saturating_sub(1),
                false if message.due_at <= now => due.push((number, message)),
                false => {}
            }
        }
        // Fewest attempts first, so that failing recipients do not block others.
        due.sort_by_key(|(number, message)| (message.tries, *number));
        due.retain(|(_, message)| {
            let places = &mut places[usize::from(is_mail(message))];
            let has_place = *places > 0;
            *places = places.saturating_sub(1);
            has_place
        });
        Ok(due)
    })
}

fn is_mail(message: &MessageRecord) -> bool {
    message.to.starts_with(address::MAILTO)
}

fn time_for(message: &MessageRecord) -> Duration {
    if is_mail(message) { MAILED_WITHIN } else { CALLED_WITHIN }
}

/// The event that a notification reports.
#[derive(Debug)]
enum News {
    /// A finished run or batch.
    Event(Event),
    /// A subject that needs no further lookup.
    Other(Subject),
}

/// The e-mail and webhook clients.
struct Post {
    settings: Settings,
    mail: Option<Mail>,
    http: reqwest::Client,
}

impl Post {
    fn new(settings: Settings) -> Result<Self, String> {
        let mail = Mail::new(&settings)?;
        let http = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build();
        Ok(Self { settings, mail, http: http.map_err(|error| error.to_string())? })
    }

    async fn deliver(&self, control: &Control, group: &Group, number: u64, message: MessageRecord) {
        let within = time_for(&message);
        let cluster = group.peers().cluster().map(|cluster| cluster.to_string()).unwrap_or_default();
        let id = format!("{cluster}.{number}");
        let sent = match timeout(within, self.send(control, &id, &message)).await {
            Ok(sent) => sent,
            Err(_) => Err(Failure::Later(format!("no response within {} s", within.as_secs()))),
        };
        let to = address::shown(&message.to);
        let command = match sent {
            Ok(()) => Work::Told { message: number },
            Err(Failure::Refused(error)) => {
                tracing::error!(
                    error,
                    to,
                    "the mail server rejected an e-mail permanently: check the address and 'smtp_from'"
                );
                Work::Told { message: number }
            }
            Err(Failure::Later(error)) if message.tries + 1 >= TRIES_MAX => {
                tracing::error!(error, to, "giving up on a notification");
                Work::Told { message: number }
            }
            Err(Failure::Later(error)) => {
                tracing::warn!(error, to, "cannot send a notification; will retry");
                let pause_ms = PAUSE_MS.0.saturating_mul(1 << message.tries.min(20)).min(PAUSE_MS.1);
                Work::NotTold { message: number, due_at: Timestamp::now().plus_millis(pause_ms) }
            }
        };
        if let Err(error) = group.propose(Command::Work(command)).await {
            tracing::debug!(%error, "cannot record the delivery of a notification");
        }
    }

    async fn send(&self, control: &Control, id: &str, message: &MessageRecord) -> Result<(), Failure> {
        let about = control.scene(|scene| match &message.subject {
            Subject::Run(id) => scene.run(id).map(|run| run.map(|run| News::Event(Event::Run(Box::new(run))))),
            Subject::Batch(id) => {
                scene.batch(id).map(|batch| batch.map(|batch| News::Event(Event::Batch(Box::new(batch)))))
            }
            other => Ok(Some(News::Other(other.clone()))),
        });
        // Skip the notification if its subject has been deleted.
        let Some(about) = about.map_err(|error| Failure::Later(error.to_string()))? else { return Ok(()) };
        let later = |error: String| Failure::Later(error);
        let letter = compose(&about, &self.settings);
        match message.to.strip_prefix(address::MAILTO) {
            Some(to) => {
                let mail = self.mail.as_ref().ok_or_else(|| later("no mail server is configured".to_owned()))?;
                mail.send(id, to, &letter).await
            }
            None => {
                let url = address::webhook(&message.to, &self.settings).map_err(later)?;
                self.webhook(url, &about, &letter).await.map_err(later)
            }
        }
    }

    async fn webhook(&self, url: reqwest::Url, about: &News, letter: &Letter) -> Result<(), String> {
        // Slack, Mattermost and Teams show 'text'.
        let mut body = match about {
            News::Event(event) => serde_json::json!(event),
            News::Other(subject) => serde_json::json!(subject),
        };
        body["text"] = format!("*{}*\n{}", letter.subject, letter.text).into();
        // The URL may contain a secret.
        let sent = self.http.post(url).json(&body).send().await.map_err(|error| error.without_url().to_string())?;
        if sent.status().is_success() { Ok(()) } else { Err(format!("the webhook returned {}", sent.status())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 5321, 4.5.3.2: up to 5 min for a reply, and 10 after the last byte.
    #[test]
    fn e_mails_have_a_longer_timeout_than_webhooks() {
        let time = |to: &str| {
            let subject = Subject::Run("r-1".parse().unwrap());
            time_for(&MessageRecord { to: to.to_owned(), subject, tries: 0, due_at: Timestamp::default() })
        };
        assert!(time("mailto:ada@lab.example") >= Duration::from_secs(600));
        assert!(time("https://hooks.lab.example/x") <= Duration::from_secs(30));
    }
}
