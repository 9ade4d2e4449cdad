//! Delivers e-mail and webhook notifications, one per recipient.
//!
//! Notifications are queued in the cluster state. Delivery is at least once: one is sent twice if the leader fails
//! before recording it as sent.

mod account_mail;
mod content;
mod email_templates;
mod queue;
mod recipient_validation;
mod sender;
mod smtp_client;
mod webhook_formats;
pub(crate) mod webhook_signatures;

pub(crate) use account_mail::AccountMailer;
use content::NotificationContent;
pub(crate) use queue::send;
pub(crate) use recipient_validation::{check, job_of, mail_server_job, space_recipient, space_webhook};
pub(crate) use sender::NotificationSender;
