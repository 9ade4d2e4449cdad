//! `[programs]` of nodes, and `[messages]` of coordinators.

use super::{ConfigError, Layers, Setting};
use microtome_coordinator::{Messages, Smtp};
use microtome_node::{Grant, Programs};
use microtome_proto::{pipeline::Endpoint, token::Secret};
use serde::Deserialize;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use toml::Spanned;

/// `[programs.grants.NAME]`: network access and secrets granted to one pipeline.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct WrittenGrant {
    network: Vec<Spanned<String>>,
    secrets: BTreeMap<String, Spanned<String>>,
}

impl Layers {
    fn wrong_grant(&self, written: &Spanned<String>, what: String) -> ConfigError {
        Setting { value: (), place: Some(self.file.place(written)) }.wrong(what)
    }

    fn grant(&self, written: &WrittenGrant) -> Result<Grant, ConfigError> {
        let host = |text: &Spanned<String>| {
            let host: Result<Endpoint, String> = text.get_ref().parse();
            host.map_err(|why| self.wrong_grant(text, why))
        };
        let secret = |(name, path): (&String, &Spanned<String>)| match Path::new(path.get_ref()).is_absolute() {
            true => Ok((name.clone(), PathBuf::from(path.get_ref()))),
            false => {
                let what = format!("'{}' must be the absolute path of the file that contains the secret", path.get_ref());
                Err(self.wrong_grant(path, what))
            }
        };
        Ok(Grant {
            network: written.network.iter().map(host).collect::<Result<_, _>>()?,
            secrets: written.secrets.iter().map(secret).collect::<Result<_, _>>()?,
        })
    }

    /// Resolves the sandbox settings for pipeline programs.
    pub(super) fn programs(&self, data_dir: &Path) -> Result<Programs, ConfigError> {
        let written = &self.file.programs;
        let folders = self.get_or(&written.read, None, "PROGRAMS_READ", Vec::new())?;
        let read: Vec<_> = folders.value.iter().map(PathBuf::from).collect();
        if let Some(path) = read.iter().find(|path| !path.is_absolute()) {
            return Err(folders.wrong(format!("'{}' is not an absolute path", path.display())));
        }
        let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned());
        if let Some(path) = read.iter().find(|path| data_dir.starts_with(path) || path.starts_with(&data_dir)) {
            let (path, data_dir) = (path.display(), data_dir.display());
            return Err(folders.wrong(format!("programs that read {path} could read all materials in {data_dir}")));
        }
        let unconfined = self.get_or(&written.unconfined, None, "PROGRAMS_UNCONFINED", false)?;
        // This binary is also the sandbox launcher.
        let launcher = std::env::current_exe().ok();
        let grants = written.grants.iter().map(|(name, written)| Ok((name.clone(), self.grant(written)?)));
        let grants = grants.collect::<Result<_, ConfigError>>()?;
        Ok(Programs { launcher, read, unconfined: unconfined.value, grants })
    }

    /// Resolves the notification settings.
    pub(super) fn messages(&self) -> Result<Messages, ConfigError> {
        let written = &self.file.messages;
        let smtp = self.private((&written.smtp, "MESSAGES_SMTP"), (&written.smtp_file, "MESSAGES_SMTP_FILE"))?;
        let from = self.get(&written.smtp_from, None, "MESSAGES_SMTP_FROM")?;
        let hello = self.get(&written.smtp_hello, None, "MESSAGES_SMTP_HELLO")?.map(|name| name.value);
        let smtp = match (smtp, from) {
            (Some(url), Some(from)) => Some(Smtp { url: Secret::new(url.value), from: from.value, hello }),
            (None, None) => None,
            (Some(url), None) => return Err(url.wrong("'smtp_from' is missing: set the sender address for e-mails")),
            (None, Some(from)) => return Err(from.wrong("'smtp' is missing: set the URL of the mail server")),
        };
        let list = |value, variable| self.get_or(value, None, variable, Vec::<String>::new()).map(|list| list.value);
        let text = |value, variable| self.get(value, None, variable).map(|text| text.map(|text| text.value));
        Ok(Messages {
            smtp,
            mail_domains: list(&written.mail_domains, "MESSAGES_MAIL_DOMAINS")?,
            webhooks: list(&written.webhooks, "MESSAGES_WEBHOOKS")?,
            subject: text(&written.subject, "MESSAGES_SUBJECT")?,
            text: text(&written.text, "MESSAGES_TEXT")?,
        })
    }
}
