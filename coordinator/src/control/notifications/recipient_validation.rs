//! Validates notification recipients. Servers only contact addresses that the operator has allowed.

use crate::{
    config::NotificationSettings,
    core::data::records::background::{Job, JobKind},
};
use microtome_proto::{
    limits::{NOTIFY_LEN_MAX, NOTIFY_MAX},
    webhook::origin_of,
};
use reqwest::Url;

/// Prefix of e-mail recipients.
pub(super) const MAILTO: &str = "mailto:";
/// Prefix of the recipients that stand for the webhook of a space.
pub(super) const SPACE: &str = "space:";

/// Checks that all recipients are allowed.
///
/// # Errors
/// Returns a message for the user.
pub(crate) fn check(notify: &[String], settings: &NotificationSettings) -> Result<(), String> {
    if notify.len() > NOTIFY_MAX {
        return Err(format!("'notify' has {} recipients: at most {NOTIFY_MAX} are allowed", notify.len()));
    }
    notify.iter().try_for_each(|to| check_one(to, settings))
}

fn check_one(to: &str, settings: &NotificationSettings) -> Result<(), String> {
    if !is_well_formed(to) {
        return Err(format!(
            "an address in 'notify' must be at most {NOTIFY_LEN_MAX} bytes long and contain no whitespace"
        ));
    }
    let Some(mail) = to.strip_prefix(MAILTO) else {
        return webhook(to, settings).map(drop);
    };
    if settings.smtp.is_none() {
        return Err("cannot send e-mail: no mail server is configured ('smtp' under [messages])".to_owned());
    }
    if mail.parse::<lettre::Address>().is_err() {
        return Err(format!("'{mail}' is not a valid e-mail address"));
    }
    let is_allowed = |domain: &String| mail.to_lowercase().ends_with(&format!("@{}", domain.to_lowercase()));
    if settings.mail_domains.is_empty() || settings.mail_domains.iter().any(is_allowed) {
        Ok(())
    } else {
        Err(format!("e-mail can only be sent to {}, not to '{mail}'", settings.mail_domains.join(", ")))
    }
}

/// Returns the URL as it is stored for a space.
///
/// # Errors
/// Returns a message for the user.
pub(crate) fn space_webhook(url: &str, settings: &NotificationSettings) -> Result<String, String> {
    if !is_well_formed(url) {
        return Err(format!("'webhook' must be at most {NOTIFY_LEN_MAX} bytes long and contain no whitespace"));
    }
    webhook(url, settings).map(String::from).map_err(|_| {
        format!(
            "'{}' is not an allowed webhook: add the start of its URL to 'webhooks' under [messages], on all coordinators",
            redact(url)
        )
    })
}

pub(crate) fn space_recipient(space: &str) -> String {
    format!("{SPACE}{space}")
}

fn is_well_formed(to: &str) -> bool {
    to.len() <= NOTIFY_LEN_MAX && !to.chars().any(|char| char.is_control() || char.is_whitespace())
}

/// Parses an allowed webhook URL. It is normalised first, so that 'lab/../admin' does not match the prefix 'lab/'.
pub(super) fn webhook(to: &str, settings: &NotificationSettings) -> Result<Url, String> {
    let url = Url::parse(to).ok().filter(|url| {
        let allowed = settings.webhooks.iter().filter_map(|allowed| Url::parse(allowed).ok());
        allowed.into_iter().any(|allowed| url.as_str().starts_with(allowed.as_str()))
    });
    url.ok_or_else(|| {
        format!(
            "'{}' is not an allowed recipient: use 'mailto:…' for e-mail, or a webhook that the operator has allowed \
             ('webhooks' under [messages])",
            redact(to)
        )
    })
}

/// Formats a recipient for display, omitting the parts of a webhook URL that may be secret.
pub(super) fn redact(to: &str) -> String {
    origin_of(to).map_or_else(|| to.to_owned(), |origin| format!("{origin}/…"))
}

pub(crate) fn job_of(to: &str) -> Job {
    let subject = match to.split_once(':') {
        Some(("mailto", address)) => address.to_owned(),
        Some(("alerts", key)) => format!("'{key}' under [alerts]"),
        Some(("space", name)) => format!("the webhook of the space '{name}'"),
        // The hash tells two webhooks of one host apart.
        _ => format!("the webhook {}{}", redact(to), &blake3::hash(to.as_bytes()).to_hex()[..6]),
    };
    Job::new(JobKind::Recipient, &subject, format!("Sending to {subject}"))
}

pub(crate) fn mail_server_job() -> Job {
    Job::new(JobKind::Recipient, "the mail server", "The mail server")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Smtp;
    use microtome_proto::token::Secret;

    #[test]
    fn only_allowed_recipients_are_accepted() {
        let settings = NotificationSettings {
            smtp: Some(Smtp {
                url: Secret::new("smtp://127.0.0.1:25"),
                from: "microtome@lab.example".to_owned(),
                hello: None,
            }),
            mail_domains: vec!["lab.example".to_owned()],
            webhooks: vec!["https://hooks.example/lab/".to_owned()],
            ..NotificationSettings::default()
        };
        let check = |to: &str, settings: &NotificationSettings| check(&[to.to_owned()], settings);
        for to in ["mailto:ada@lab.example", "mailto:Ada@LAB.example", "https://hooks.example/lab/7?key=x"] {
            assert_eq!(check(to, &settings), Ok(()), "{to}");
            assert!(check(to, &NotificationSettings::default()).is_err(), "{to}");
        }
        for to in [
            "mailto:ada@evil.example",
            "mailto:ada@notlab.example",
            "mailto:nobody",
            "mailto:a@lab.example\r\nBcc:x",
            "https://hooks.example/other",
            "https://hooks.example/lab/../other",
            "https://hooks.example/lab/%2e%2e/other",
            "https://hooks.example.evil/lab/",
            "http://127.0.0.1:7400/internal/v1/nodes",
            "",
        ] {
            assert!(check(to, &settings).is_err(), "{to}");
        }
        assert_eq!(redact("https://a:b@hooks.example/secret?x"), "https://hooks.example/…");
    }
}
