//! Sends one message to one recipient.

use super::{
    NotificationContent,
    email_templates::{Email, compose},
    recipient_validation::{self, MAILTO},
    smtp_client::SmtpClient,
    webhook_formats,
    webhook_signatures::WebhookKeys,
};
use crate::{
    Config, WebhookFormat,
    config::NotificationSettings,
    core::data::records::{
        background::{Failure, Severity},
        notifications::{NotificationRecord, NotificationSubject},
    },
};
use microtome_outgoing_http::{clients, requests, retry_delay, root_cause};
use microtome_proto::{Timestamp, internal::timer::Timer, token::Secret};
use reqwest::{Response, StatusCode, Url, header::RETRY_AFTER};
use std::{collections::BTreeMap, fmt::Display, sync::Arc, time::Duration};
use tokio::time::timeout;

const BODY_WAIT: Duration = Duration::from_secs(1);
/// Ends before the whole delivery does, so that the failure can name a proxy that does not answer.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(20);
/// A mail server may take minutes for each reply, and ten minutes after the last byte (RFC 5321, 4.5.3.2).
pub(super) const MAIL_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// Number of attempts before a notification is given up.
pub(super) const TRIES_MAX: u32 = 30;
/// The delay after the first failure. It doubles with each further one.
const BACKOFF: Timer = Timer::from_secs(15).in_tests_of("messages", 1);
const BACKOFF_MAX: Duration = Duration::from_secs(3_600);
/// The longest `Retry-After` that is obeyed.
pub(super) const PAUSE_MAX_MS: u64 = 86_400_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DeliveryError {
    pub(super) failure: Failure,
    /// Whether the mail server has rejected this message for good.
    pub(super) is_permanent: bool,
}

impl DeliveryError {
    pub(super) fn transient(reason: impl Display) -> Self {
        Self { failure: Failure::fault(reason), is_permanent: false }
    }

    pub(super) fn permanent(reason: impl Display) -> Self {
        Self { failure: Failure::fault(reason), is_permanent: true }
    }

    pub(super) fn deferred(reason: impl Display) -> Self {
        Self { failure: Failure::new(Severity::Pause, reason), is_permanent: false }
    }
}

pub(super) fn retry_at(tries: u32, error: &DeliveryError) -> Timestamp {
    let backoff_ms = retry_delay(BACKOFF.get(), BACKOFF_MAX, tries).as_millis() as u64;
    Timestamp::now().plus_millis(backoff_ms).max(error.failure.retry_at.unwrap_or_default())
}

/// The e-mail and webhook clients. One that cannot be built fails only its own messages.
pub(crate) struct NotificationSender {
    settings: NotificationSettings,
    alert_webhooks: BTreeMap<WebhookFormat, Secret>,
    mail: Result<Option<SmtpClient>, String>,
    http: Result<reqwest::Client, String>,
    webhook_keys: WebhookKeys,
    /// Ends with a slash.
    page_url: String,
}

impl NotificationSender {
    pub(crate) fn new(config: &Config, page_url: String) -> Arc<Self> {
        let http = clients::outside().connect_timeout(CONNECT_TIMEOUT).build();
        Arc::new(Self {
            settings: config.messages.clone(),
            alert_webhooks: config.alerts.webhooks.clone(),
            mail: SmtpClient::new(&config.messages),
            http: http.map_err(|error| format!("webhooks cannot be sent: {}", root_cause(&error))),
            webhook_keys: WebhookKeys::new(&config.auth),
            page_url,
        })
    }

    /// Returns why a client that the settings call for could not be built.
    pub(crate) fn defect(&self) -> Option<&String> {
        if let Err(reason) = &self.mail {
            return Some(reason);
        }
        if self.alert_webhooks.is_empty() && self.settings.webhooks.is_empty() {
            None
        } else {
            self.http.as_ref().err()
        }
    }

    /// Whether it is for a webhook that has left the settings, or for an assignee, who has a notice in the page too.
    pub(super) fn is_needless(&self, message: &NotificationRecord) -> bool {
        if message.to.starts_with(MAILTO) {
            return self.settings.smtp.is_none() && matches!(message.subject, NotificationSubject::CaseComplete { .. });
        }
        message.to.starts_with("alerts:") && self.webhook_of(&message.to).is_err()
    }

    /// Sends without the queue in the cluster state, so the retries end when the process does.
    pub(crate) async fn send_unqueued(&self, to: &str, subject: NotificationSubject) {
        let id = random_id();
        let content = NotificationContent::Other(subject);
        for tries in 0..TRIES_MAX {
            let Err(error) = self.send(&id, to, &content).await else { return };
            tracing::warn!(error = error.failure.reason, to, "cannot send a notification");
            if error.is_permanent {
                return;
            }
            tokio::time::sleep(Duration::from_millis(retry_at(tries, &error).millis_since(Timestamp::now()))).await;
        }
    }

    pub(crate) async fn send_test(&self, to: &str, cluster: &str) -> Result<(), Failure> {
        self.send(&random_id(), to, &NotificationContent::Test(cluster.to_owned())).await.map_err(|error| error.failure)
    }

    /// Connects and logs in, but sends nothing.
    pub(crate) async fn try_mail_server(&self) -> Result<(), Failure> {
        async { self.mail_client()?.log_in().await }.await.map_err(|error| error.failure)
    }

    fn mail_client(&self) -> Result<&SmtpClient, DeliveryError> {
        let mail = self.mail.as_ref().map_err(DeliveryError::transient)?;
        mail.as_ref().ok_or_else(|| DeliveryError::transient("no mail server is configured"))
    }

    pub(super) async fn send(&self, id: &str, to: &str, content: &NotificationContent) -> Result<(), DeliveryError> {
        let rendered = compose(content, &self.settings, &self.page_url);
        let send = async {
            match to.strip_prefix(MAILTO) {
                Some(address) => self.mail_client()?.send(id, address, &rendered).await,
                None => self.post(id, to, content, &rendered).await,
            }
        };
        let limit = timeout_for(to);
        timeout(limit, Box::pin(send))
            .await
            .map_err(|_| DeliveryError::transient(format!("no response within {} s", limit.as_secs())))?
    }

    fn webhook_of(&self, to: &str) -> Result<(WebhookFormat, Url), String> {
        match self.alert_webhooks.iter().find(|(format, _)| format.recipient() == to) {
            Some((format, url)) => Ok((*format, Url::parse(url.as_str()).map_err(|error| error.to_string())?)),
            None => Ok((WebhookFormat::Json, recipient_validation::webhook(to, &self.settings)?)),
        }
    }

    async fn post(
        &self,
        id: &str,
        to: &str,
        content: &NotificationContent,
        rendered: &Email,
    ) -> Result<(), DeliveryError> {
        let (format, url) = self.webhook_of(to).map_err(DeliveryError::transient)?;
        let mut body = webhook_formats::body(format, content, rendered);
        let teams = self.alert_webhooks.get(&WebhookFormat::Teams);
        let is_teams = webhook_formats::is_teams(&url) || teams.is_some_and(|teams| teams.as_str() == url.as_str());
        if is_teams {
            webhook_formats::add_card(&mut body, rendered);
        }
        let http = self.http.as_ref().map_err(DeliveryError::transient)?;
        let request = self.webhook_keys.signed_post(http, url, id, body.to_string()).build();
        // The URL may contain a secret.
        let request = request.map_err(|error| DeliveryError::transient(root_cause(&error.without_url())))?;
        let response = requests::send(http, request).await.map_err(DeliveryError::transient)?;
        outcome_of(response, is_teams || format == WebhookFormat::Slack).await
    }
}

/// A connector of Teams, the API of Slack and the login page of a proxy all refuse with the status 200.
fn is_refusal_of_chat(body: &[u8]) -> bool {
    body.starts_with(b"Webhook message delivery failed")
        || serde_json::from_slice::<serde_json::Value>(body).is_ok_and(|answer| answer["ok"] == false)
        || body.trim_ascii_start().starts_with(b"<")
}

async fn outcome_of(mut response: Response, is_chat: bool) -> Result<(), DeliveryError> {
    let start = match timeout(BODY_WAIT, response.chunk()).await {
        Ok(Ok(Some(start))) => start,
        _ => Default::default(),
    };
    if response.status().is_success() && !(is_chat && is_refusal_of_chat(&start)) {
        return Ok(());
    }
    let mut text = String::from_utf8_lossy(&start).into_owned();
    // Error pages often repeat the address.
    for secret in
        [response.url().path(), response.url().query().unwrap_or_default()].into_iter().filter(|part| part.len() > 1)
    {
        text = text.replace(secret, "…");
    }
    let reason = format!("it answers {} {text:.300}", response.status());
    let mut error = if response.status() == StatusCode::TOO_MANY_REQUESTS {
        DeliveryError::deferred(reason)
    } else {
        DeliveryError::transient(reason)
    };
    error.failure.retry_at =
        response.headers().get(RETRY_AFTER).and_then(|value| retry_after(value.to_str().ok()?.trim()));
    Err(error)
}

/// It is a number of seconds, or a date (RFC 9110, 10.2.3).
fn retry_after(text: &str) -> Option<Timestamp> {
    let now = Timestamp::now();
    let pause_ms = match text.parse::<f64>() {
        Ok(seconds) => (seconds * 1_000.0) as u64,
        Err(_) => Timestamp::from_http_date(text)?.millis_since(now),
    };
    Some(now.plus_millis(pause_ms.min(PAUSE_MAX_MS)))
}

pub(super) fn random_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

fn timeout_for(to: &str) -> Duration {
    if to.starts_with(MAILTO) { MAIL_TIMEOUT } else { WEBHOOK_TIMEOUT }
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
