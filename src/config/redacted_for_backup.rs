//! The configuration as stored in backups: with comments, without secrets.

use super::{
    ConfigLayers, UnknownVariable,
    archives::ArchiveSection,
    effective::SECRETS,
    file::{ConfigFile, ConfigValue},
};
use microtome_coordinator::backup::SavedConfiguration;

/// Replaces secrets. A server rejects it and names the key.
pub(super) const PLACEHOLDER: &str = "LEFT OUT";

impl ConfigLayers {
    /// Returns the configuration that a coordinator includes in backups.
    pub(crate) fn saved(&self) -> SavedConfiguration {
        let mut saved = without_secrets(&self.file);
        let mut lines = String::new();
        // A misspelt variable may hold a secret too.
        let is_setting = |name: &str| !name.ends_with("_TOKEN") && UnknownVariable::of(name).is_none();
        for (name, value) in self.variables.iter().filter(|(name, _)| is_setting(name)) {
            if name.strip_prefix("MICROTOME_").is_some_and(|name| SECRETS.contains(&name)) {
                saved.left_out.push(name.clone());
            } else {
                lines += &format!("# {name}={value:?}\n");
            }
        }
        if !lines.is_empty() {
            saved.text = format!("# Set by environment variables, which override this file:\n{lines}\n{}", saved.text);
        }
        saved
    }
}

fn without_secrets(file: &ConfigFile) -> SavedConfiguration {
    let ConfigFile { auth, login, tls, messages, alerts, archives, sources, .. } = file;
    let mut text = file.text().to_owned();
    let mut left_out = Vec::new();
    let values: [&ConfigValue<String>; SECRETS.len()] = [
        &auth.secret,
        &auth.previous_secret,
        &messages.smtp,
        &alerts.webhook,
        &alerts.slack,
        &alerts.teams,
        &login.client_secret,
        &login.device_client_secret,
    ];
    let mut secrets: Vec<_> =
        SECRETS.iter().zip(values).filter_map(|(name, value)| Some((name, value.as_ref()?.span()))).collect();
    // Replace from the end, so that earlier spans stay valid.
    secrets.sort_by_key(|(_, span)| std::cmp::Reverse(span.start));
    for (name, span) in secrets {
        text.replace_range(span, &format!("{PLACEHOLDER:?}"));
        left_out.push(name.to_lowercase().replacen('_', ".", 1));
    }
    let files =
        [&auth.secret_file, &auth.previous_secret_file, &auth.signing_key_file, &tls.key_file, &messages.smtp_file];
    left_out.extend(
        files
            .into_iter()
            .chain([
                &alerts.webhook_file,
                &alerts.slack_file,
                &alerts.teams_file,
                &login.client_secret_file,
                &login.device_client_secret_file,
            ])
            .chain(archives.values().flat_map(ArchiveSection::secret_files))
            .chain(sources.values().flat_map(|source| [&source.secret_key_file, &source.credentials_file]))
            .flatten()
            .map(|file| format!("the file {}", file.get_ref())),
    );
    left_out.sort();
    SavedConfiguration { text, left_out }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ConfigFlags;
    #[test]
    fn the_secret_for_the_provider_is_neither_shown_nor_saved() {
        let text = "[auth]\nsecret = 'hidden 0123456789abcdef'\n\
                    [login]\nissuer = 'https://login.example'\nclient_id = 'a'\nclient_secret = 'hidden'\n";
        let variables = ["MICROTOME_LOGIN_CLIENT_SECRET", "MICROTOME_AUTH_SECRT", "MICROTOME_TO_TOKEN"];
        let layers = ConfigLayers::of(text, &variables.map(|name| (name, "hidden"))).unwrap();
        layers.coordinator(&ConfigFlags::default()).unwrap();
        assert_eq!(layers.effective.take()["LOGIN_CLIENT_SECRET"].value, "(not shown)");
        let saved = layers.saved().text;
        assert!(!saved.contains("hidden"), "{saved}");

        let restored = ConfigLayers::of(&saved, &[("MICROTOME_AUTH_SECRET", "0123456789abcdef")]).unwrap();
        let error = restored.coordinator(&ConfigFlags::default()).unwrap_err().to_string();
        assert!(error.contains("client_secret") && error.contains("left out"), "{error}");
    }

    #[test]
    fn secrets_are_left_out_and_named_and_all_else_stays() {
        let text = "# Ours\n[auth]\nprevious_secret = 'old 0123456789abcdef' # until May\nsecret = \"0123456789abcdef\"\n\
                    [tls]\nkey_file = \"/etc/key.pem\"\n[messages]\nsmtp = \"smtp://u:p@mail\"\n";
        // As an editor on Windows may write it.
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("cluster.toml");
        std::fs::write(&path, format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
            .unwrap();
        let saved = without_secrets(&ConfigFile::read(&path).unwrap());
        assert!(!saved.text.contains("0123456789abcdef") && !saved.text.contains("u:p"), "{}", saved.text);
        assert!(
            saved.text.starts_with("# Ours\n[auth]\nprevious_secret = \"LEFT OUT\" # until May\n"),
            "{}",
            saved.text
        );
        assert_eq!(saved.left_out, ["auth.previous_secret", "auth.secret", "messages.smtp", "the file /etc/key.pem"]);
    }
}
