//! The `[accounts]` settings: registration and unused accounts.

use crate::{config::is_public_url, login::openid_connect::LoginProvider};
use microtome_proto::{account::RegistrationMode, proxy::SharedAddresses};
use std::time::Duration;

/// Minimum for `unused_after`, because activity is only recorded to the hour.
const UNUSED_AFTER_MIN: Duration = Duration::from_secs(86_400);

/// Account settings, the same on all coordinators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountSettings {
    /// The registration policy.
    pub registration: RegistrationMode,
    /// The domains of e-mail addresses that may register.
    pub mail_domains: Vec<String>,
    /// URL of the web page, for links in e-mails. Defaults to the coordinator's URL.
    pub url: Option<String>,
    /// Inactivity after which an account counts as unused. `None` disables the check.
    pub unused_after: Option<Duration>,
    /// The policy for unused accounts.
    pub unused: UnusedAccountPolicy,
    /// The time without input after which a session ends.
    pub idle_after: Option<Duration>,
    /// The addresses that may send more wrong passwords than others.
    pub shared_addresses: SharedAddresses,
    /// The identity provider of `[login]`.
    pub login: Option<LoginProvider>,
}

/// The policy for unused accounts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum UnusedAccountPolicy {
    /// Report each account to the administrators once.
    #[default]
    Report,
    /// Report the account and remove it a week later, keeping its files.
    Remove,
    /// Like `Remove`, but also delete the files.
    RemoveWithMaterials,
}

impl UnusedAccountPolicy {
    const ALL: [Self; 3] = [Self::Report, Self::Remove, Self::RemoveWithMaterials];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Report => "report",
            Self::Remove => "remove",
            Self::RemoveWithMaterials => "remove-with-materials",
        }
    }
}

impl std::str::FromStr for UnusedAccountPolicy {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|one| one.as_str() == text);
        found.ok_or_else(|| format!("'{text}' is not a valid action: use report, remove or remove-with-materials"))
    }
}

impl AccountSettings {
    /// Validates the settings.
    ///
    /// # Errors
    /// Returns a message that starts with the offending key.
    pub(crate) fn check(&self, has_mail_server: bool) -> Result<(), String> {
        let is_domain = |domain: &String| microtome_proto::account::is_email(&format!("a@{domain}"));
        if let Some(domain) = self.mail_domains.iter().find(|domain| !is_domain(domain)) {
            return Err(format!("mail_domains: '{domain}' is not a valid domain: use one like lab.example"));
        }
        if self.registration == RegistrationMode::Domain {
            if self.mail_domains.is_empty() {
                return Err("registration is 'domain', but no domains are listed: set 'mail_domains'".to_owned());
            }
            if !has_mail_server {
                return Err(
                    "registration is 'domain', which requires a mail server: set 'smtp' under [messages]".to_owned()
                );
            }
        }
        if let Some(url) = self.url.as_ref().filter(|url| !is_public_url(url)) {
            return Err(format!("url: '{url}' is not a valid server address: use https://HOST or https://HOST/PATH"));
        }
        if self.idle_after.is_some_and(|after| after < Duration::from_secs(60)) {
            return Err("idle_after must be at least a minute".to_owned());
        }
        match self.unused_after {
            Some(after) if after < UNUSED_AFTER_MIN => Err("unused_after must be at least a day".to_owned()),
            None if self.unused != UnusedAccountPolicy::Report => {
                Err("unused has no effect without 'unused_after': set both".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Whether an address may register without an invitation.
    pub(crate) fn allows(&self, email: &str) -> bool {
        let domain = email.rsplit_once('@').map_or("", |(_, domain)| domain);
        match self.registration {
            RegistrationMode::Domain => self.mail_domains.iter().any(|allowed| allowed.eq_ignore_ascii_case(domain)),
            RegistrationMode::Open => true,
            RegistrationMode::Closed | RegistrationMode::Invitation => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validation_errors_name_the_key() {
        let day = Duration::from_secs(86_400);
        let domain = AccountSettings {
            registration: RegistrationMode::Domain,
            mail_domains: vec!["lab.example".to_owned()],
            ..AccountSettings::default()
        };
        assert!(domain.check(true).is_ok() && AccountSettings::default().check(false).is_ok());
        assert!(domain.check(false).unwrap_err().contains("smtp"));
        for (wrong, key) in [
            (AccountSettings { mail_domains: Vec::new(), ..domain.clone() }, "mail_domains"),
            (AccountSettings { mail_domains: vec!["@lab".to_owned()], ..domain.clone() }, "mail_domains"),
            (AccountSettings { url: Some("lab.example".to_owned()), ..AccountSettings::default() }, "url"),
            (AccountSettings { unused: UnusedAccountPolicy::Remove, ..AccountSettings::default() }, "unused_after"),
            (AccountSettings { unused_after: Some(day / 2), ..AccountSettings::default() }, "unused_after"),
        ] {
            assert!(wrong.check(true).unwrap_err().contains(key), "{key}");
        }
        assert!(domain.allows("ada@LAB.example"));
        for other in ["ada@notlab.example", "ada@lab.example.evil", "lab.example", ""] {
            assert!(!domain.allows(other), "{other}");
        }
    }
}
