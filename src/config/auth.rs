//! `[auth]` and `[accounts]`. Keys and files are validated here, so that errors can name the configuration line.

use super::{
    ConfigError, ConfigLayers, Setting,
    effective::SECRETS,
    file::{ConfigValue, OneOrMore, ProviderSection},
    redacted_for_backup::PLACEHOLDER,
    systemd_credentials,
};
use microtome_coordinator::{AccountSettings, backup::is_unused};
use microtome_proto::{
    limits::{PASSWORD_LEN_MAX, PASSWORD_LEN_MIN},
    proxy::SharedAddresses,
    text,
    token::{InvalidKey, Jwks, Key, KeysAt, Policy, Provider, Secret, Settings, Signer},
};
use std::{
    fs,
    path::{Path, PathBuf},
};
use toml::Spanned;

/// Maximum size of a secret, key or key set file, in bytes.
const FILE_LEN_MAX: u64 = 256 << 10;

impl ConfigLayers {
    /// Resolves the settings for verifying tokens.
    pub(crate) fn auth(&self) -> Result<Settings, ConfigError> {
        self.auth_of(false)
    }

    /// With `has_credential`, no secret is needed, and files with secrets may be closed to this process.
    pub(super) fn auth_of(&self, has_credential: bool) -> Result<Settings, ConfigError> {
        let if_readable = |file: &ConfigValue<String>| match file {
            Some(path) if has_credential && fs::File::open(systemd_credentials::resolve(path.get_ref())).is_err() => {
                None
            }
            _ => file.clone(),
        };
        let section = &self.file.auth;
        let secret =
            self.secret((&section.secret, "AUTH_SECRET"), (&if_readable(&section.secret_file), "AUTH_SECRET_FILE"))?;
        let previous = self.secret(
            (&section.previous_secret, "AUTH_PREVIOUS_SECRET"),
            (&if_readable(&section.previous_secret_file), "AUTH_PREVIOUS_SECRET_FILE"),
        )?;
        let signing_key = match self.get(&if_readable(&section.signing_key_file), None, "AUTH_SIGNING_KEY_FILE")? {
            None => None,
            Some(file) => {
                let pem = read(&file)?;
                Signer::from_pem(&pem).map_err(|error| file.invalid(format!("{}: {error}", file.value)))?;
                Some(Secret::new(pem))
            }
        };
        let verifying_keys = self.get(&section.verifying_keys_file, None, "AUTH_VERIFYING_KEYS_FILE")?;
        let space_claim = self.get(&section.space_claim, None, "AUTH_SPACE_CLAIM")?;
        if let Some(claim) = space_claim.as_ref().filter(|claim| claim.value.is_empty()) {
            return Err(claim.invalid("space_claim is empty"));
        }
        let space_claim = space_claim.map(|claim| claim.value);
        let providers = section.providers.iter().map(|provider| self.provider(provider, space_claim.as_ref()));
        let providers = providers.collect::<Result<_, _>>()?;
        let settings = Settings {
            secret,
            previous_secret: previous,
            signing_key,
            verifying_keys: verifying_keys.as_ref().map(key_set).transpose()?,
            providers,
            space_claim,
        };
        if let Some(pair) = duplicate_issuer(&section.providers) {
            return Err(self.at(pair, format!("two providers have the issuer '{}'", pair.get_ref())));
        }
        if has_credential {
            return Ok(settings);
        }
        // The only remaining error is that the servers have no signing secret or key.
        settings.check().map_err(|error| match section.providers.first() {
            Some(provider) => self.at(&provider.issuer, error),
            None => ConfigError::at("[auth]", error),
        })?;
        Ok(settings)
    }

    /// Resolves `[accounts]`.
    pub(super) fn accounts(&self) -> Result<AccountSettings, ConfigError> {
        fn parsed<T: Default + std::str::FromStr<Err = String>>(
            text: Option<Setting<String>>,
        ) -> Result<T, ConfigError> {
            text.map_or_else(|| Ok(T::default()), |text| text.value.parse().map_err(|error| text.invalid(error)))
        }
        let section = &self.file.accounts;
        let shared = self.get_or(&section.shared_addresses, None, "ACCOUNTS_SHARED_ADDRESSES", Vec::new())?;
        Ok(AccountSettings {
            shared_addresses: SharedAddresses::parse(shared.value.iter().map(String::as_str))
                .map_err(|error| shared.invalid(error))?,
            registration: parsed(self.get(&section.registration, None, "ACCOUNTS_REGISTRATION")?)?,
            mail_domains: self.get_or(&section.mail_domains, None, "ACCOUNTS_MAIL_DOMAINS", Vec::new())?.value,
            url: self.get(&section.url, None, "ACCOUNTS_URL")?.map(|url| url.value),
            unused_after: self.get(&section.unused_after, None, "ACCOUNTS_UNUSED_AFTER")?.map(|after| after.value.0),
            unused: parsed(self.get(&section.unused, None, "ACCOUNTS_UNUSED")?)?,
            idle_after: self.get(&section.idle_after, None, "ACCOUNTS_IDLE_AFTER")?.map(|after| after.value.0),
            login: self.login()?,
        })
    }

    fn login(&self) -> Result<Option<microtome_coordinator::LoginProvider>, ConfigError> {
        let section = &self.file.login;
        let text = |value, variable| {
            Ok::<Option<String>, ConfigError>(self.get(value, None, variable)?.map(|setting| setting.value))
        };
        let secret = self.confidential(
            (&section.client_secret, "LOGIN_CLIENT_SECRET"),
            (&section.client_secret_file, "LOGIN_CLIENT_SECRET_FILE"),
        )?;
        let emergency_user = text(&section.emergency_user, "LOGIN_EMERGENCY_USER")?;
        let (issuer, client_id, secret) = match (
            self.get(&section.issuer, None, "LOGIN_ISSUER")?,
            text(&section.client_id, "LOGIN_CLIENT_ID")?,
            secret,
        ) {
            (Some(issuer), Some(id), Some(secret)) => (issuer, id, secret),
            (None, None, None) if emergency_user.is_none() => return Ok(None),
            _ => return Err(ConfigError::at("[login]", "set all of 'issuer', 'client_id' and 'client_secret'")),
        };
        let address =
            KeysAt::url(&issuer.value).map_err(|_| issuer.invalid("the issuer must be an https:// address"))?;
        let device_secret = self.confidential(
            (&section.device_client_secret, "LOGIN_DEVICE_CLIENT_SECRET"),
            (&section.device_client_secret_file, "LOGIN_DEVICE_CLIENT_SECRET_FILE"),
        )?;
        let device_client = text(&section.device_client_id, "LOGIN_DEVICE_CLIENT_ID")?
            .map(|id| (id, Secret::new(device_secret.map(|secret| secret.value).unwrap_or_default())));
        for (variable, teams) in
            [("LOGIN_TEAMS", &section.teams), ("LOGIN_TEAM_ADMINISTRATORS", &section.team_administrators)]
        {
            if !teams.is_empty() {
                self.effective.record_derived(variable, serde_json::json!(teams).to_string(), "[login]");
            }
        }
        let member_group = text(&section.member_group, "LOGIN_MEMBER_GROUP")?;
        let everybody = self.get_or(&section.everybody_may_enter, None, "LOGIN_EVERYBODY_MAY_ENTER", false)?;
        if everybody.value && member_group.is_some() {
            return Err(everybody.invalid("'member_group' is set too: set only one of the two"));
        }
        if !everybody.value && member_group.is_none() {
            let message = "[login] does not say who may enter, so new people are refused and 'status' fails: set \
                           'member_group', or 'everybody_may_enter = true' for all users of the provider";
            self.warn(issuer.origin.as_ref(), message);
        }
        Ok(Some(microtome_coordinator::LoginProvider {
            device_client,
            prompt: text(&section.prompt, "LOGIN_PROMPT")?,
            name: text(&section.name, "LOGIN_NAME")?.unwrap_or_else(|| address.host().unwrap_or_default().to_owned()),
            issuer: issuer.value.trim_end_matches("/.well-known/openid-configuration").to_owned(),
            client_id,
            client_secret: Secret::new(secret.value),
            scopes: text(&section.scopes, "LOGIN_SCOPES")?,
            groups_claim: text(&section.groups_claim, "LOGIN_GROUPS_CLAIM")?.unwrap_or_else(|| "groups".to_owned()),
            administrator_group: text(&section.administrator_group, "LOGIN_ADMINISTRATOR_GROUP")?,
            member_group,
            everybody_may_enter: everybody.value,
            teams: section.teams.clone(),
            team_administrators: section.team_administrators.clone(),
            emergency_user,
        }))
    }

    /// Returns the first user's password, or `None` to generate one. Administrators delete the file once the user
    /// exists, so it may be missing if the coordinator already has state.
    pub(crate) fn first_password(&self, data_dir: &Path) -> Result<Option<Secret>, ConfigError> {
        let Some(file) = self.get(&self.file.auth.first_password_file, None, "AUTH_FIRST_PASSWORD_FILE")? else {
            return Ok(None);
        };
        let has_state = || !is_unused(data_dir).unwrap_or(true);
        if !systemd_credentials::resolve(&file.value).exists() && has_state() {
            return Ok(None);
        }
        let password = read(&file)?.trim_end_matches(['\r', '\n']).to_owned();
        match password.len() {
            PASSWORD_LEN_MIN..=PASSWORD_LEN_MAX => Ok(Some(Secret::new(password))),
            len => Err(file.invalid(format!(
                "{} has a password of {len} bytes: it must have {PASSWORD_LEN_MIN} to {PASSWORD_LEN_MAX}",
                file.value
            ))),
        }
    }

    /// Resolves and validates a secret for signing tokens.
    fn secret(
        &self,
        value: (&ConfigValue<String>, &str),
        file: (&ConfigValue<String>, &str),
    ) -> Result<Option<Secret>, ConfigError> {
        let checked = |secret: Setting<String>| match Key::from_secret(&secret.value) {
            Ok(_) => Ok(Secret::new(secret.value)),
            Err(error) => Err(secret.invalid(error)),
        };
        self.confidential(value, file)?.map(checked).transpose()
    }

    /// Resolves a confidential value that is given either inline or in a file.
    pub(super) fn confidential(
        &self,
        (value, variable): (&ConfigValue<String>, &str),
        (file, file_variable): (&ConfigValue<String>, &str),
    ) -> Result<Option<Setting<String>>, ConfigError> {
        debug_assert!(SECRETS.contains(&variable), "{variable} would be printed and saved in backups");
        let name = variable.split_once('_').unwrap_or_default().1.to_lowercase();
        let secret = self.get(value, None, variable)?;
        let file = self.get(file, None, file_variable)?;
        let (secret, file) = match (secret, file) {
            // An environment variable overrides the configuration file, in either form.
            (Some(secret), Some(file)) => match (secret.is_variable(), file.is_variable()) {
                (true, false) => (Some(secret), None),
                (false, true) => (None, Some(file)),
                _ => {
                    return Err(file.invalid(format!("'{name}' is set too: set only one of the two")));
                }
            },
            one => one,
        };
        if let Some(secret) = secret.as_ref().filter(|secret| secret.value == PLACEHOLDER) {
            let message =
                format!("'{name}' was left out of this copy: enter it again, or use '{name}_file' on all servers");
            return Err(secret.invalid(message));
        }
        Ok(match file {
            None => secret,
            Some(file) => Some(self.read_secret(file)?),
        })
    }

    /// Reads a secret from a file. Invisible characters are kept, because all servers must agree on every byte.
    fn read_secret(&self, file: Setting<String>) -> Result<Setting<String>, ConfigError> {
        let bytes = read_bytes(&file)?;
        let mark = if bytes.starts_with(text::UTF8_MARK) { "\u{feff}" } else { "" };
        let secret = format!("{mark}{}", decode(&file, bytes)?.trim_end());
        if let Some((_, name)) = text::find_invisible(&secret) {
            let message = format!(
                "{} contains {name}, which is treated as part of the secret: remove it on every server",
                file.value
            );
            self.warn(file.origin.as_ref(), &message);
        }
        Ok(Setting { value: secret, origin: file.origin })
    }

    fn provider(&self, section: &ProviderSection, space_claim: Option<&String>) -> Result<Provider, ConfigError> {
        let required = |text: &Spanned<String>, key: &str| {
            if text.get_ref().is_empty() {
                Err(self.at(text, format!("{key} is empty")))
            } else {
                Ok(text.get_ref().clone())
            }
        };
        let setting =
            |value: &Spanned<String>| Setting { value: value.get_ref().clone(), origin: Some(self.file.origin(value)) };
        let keys = match (&section.jwks_url, &section.jwks_file) {
            (Some(url), None) => {
                KeysAt::url(url.get_ref()).map_err(|error| self.at(url, error))?;
                KeysAt::Url(url.get_ref().clone())
            }
            (None, Some(file)) => KeysAt::File(key_set(&setting(file))?),
            (Some(_), Some(file)) => return Err(self.at(file, "'jwks_url' is set too: set only one of the two")),
            (None, None) => {
                return Err(self.at(&section.issuer, "the provider has no keys: set 'jwks_url' or 'jwks_file'"));
            }
        };
        let audiences = match section.audience.get_ref() {
            OneOrMore::One(audience) => vec![audience.clone()],
            OneOrMore::More(all) => all.clone(),
        };
        if audiences.is_empty() || audiences.iter().any(String::is_empty) {
            return Err(self.at(
                &section.audience,
                "an audience is needed, so that this issuer's tokens for other services are rejected",
            ));
        }
        let role = |value: &ConfigValue<String>, key| value.as_ref().map(|text| required(text, key)).transpose();
        let role_claim = role(&section.role_claim, "role_claim")?;
        let administrator_role = role(&section.administrator_role, "administrator_role")?;
        let member_role = role(&section.member_role, "member_role")?;
        match (&section.role_claim, section.administrator_role.as_ref().or(section.member_role.as_ref())) {
            (Some(_), Some(_)) | (None, None) => {}
            (Some(claim), None) => {
                return Err(self.at(claim, "'role_claim' requires 'administrator_role' or 'member_role'"));
            }
            (None, Some(role)) => return Err(self.at(role, "this role requires 'role_claim'")),
        }
        let policy = Policy {
            issuer: required(&section.issuer, "issuer")?,
            audiences,
            administrators: section.administrators.as_ref().map(|all| all.get_ref().clone()).unwrap_or_default(),
            role_claim,
            administrator_role,
            member_role,
            all_are_members: section.all_are_members.as_ref().is_some_and(|all| *all.get_ref()),
            space_claim: role(&section.space_claim, "space_claim")?.or_else(|| space_claim.cloned()),
        };
        Ok(Provider { policy, keys })
    }

    fn at<T>(&self, value: &Spanned<T>, message: impl std::fmt::Display) -> ConfigError {
        Setting { value: (), origin: Some(self.file.origin(value)) }.invalid(message)
    }
}

/// Returns the first issuer that repeats an earlier one.
fn duplicate_issuer(all: &[ProviderSection]) -> Option<&Spanned<String>> {
    let issuers: Vec<_> = all.iter().map(|provider| &provider.issuer).collect();
    let twice = |at: usize| issuers[..at].iter().any(|other| other.get_ref() == issuers[at].get_ref());
    (0..issuers.len()).find(|&at| twice(at)).map(|at| issuers[at])
}

/// Validates a JWKS file at startup. Servers reload it when it changes.
fn key_set(file: &Setting<String>) -> Result<PathBuf, ConfigError> {
    let invalid = |error: InvalidKey| file.invalid(format!("{}: {error}", file.value));
    let set = Jwks::read(&read_bytes(file)?).map_err(invalid)?;
    match set.left_out.first() {
        Some(reason) if set.keys.is_empty() => Err(invalid(InvalidKey::new(reason.clone()))),
        _ => Ok(PathBuf::from(&file.value)),
    }
}

fn read(file: &Setting<String>) -> Result<String, ConfigError> {
    decode(file, read_bytes(file)?)
}

fn decode(file: &Setting<String>, bytes: Vec<u8>) -> Result<String, ConfigError> {
    text::decode(bytes).map_err(|error| file.invalid(format!("cannot read {}: {error}", file.value)))
}

fn read_bytes(file: &Setting<String>) -> Result<Vec<u8>, ConfigError> {
    let failed = |error: std::io::Error| file.invalid(format!("cannot read {}: {error}", file.value));
    let path = systemd_credentials::resolve(&file.value);
    if fs::metadata(&path).map_err(failed)?.len() > FILE_LEN_MAX {
        return Err(file.invalid(format!("{} is larger than {}", file.value, crate::terminal::size(FILE_LEN_MAX))));
    }
    fs::read(path).map_err(failed)
}
