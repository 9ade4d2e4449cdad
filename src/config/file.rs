//! The structure of `cluster.toml`, with the source position of each value.

use super::{
    ConfigError, SettingOrigin, alerts::AlertsSection, archives::ArchiveSection, folder_list::FolderList,
    pipeline_programs_and_notifications::GrantSection, require_mount::MountSetting, sources::SourceSection,
};
use crate::user_input::values::{ConfigDuration, Size};
use microtome_proto::text;
use serde::Deserialize;
use std::{collections::BTreeMap, fs, ops::Range, path::Path};
use toml::Spanned;

/// Maximum file size, in bytes.
const FILE_LEN_MAX: u64 = 1 << 20;

/// An optional value with its source position.
pub(crate) type ConfigValue<T> = Option<Spanned<T>>;

/// The whole file.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ConfigFile {
    pub(crate) cluster: ClusterSection,
    pub(crate) auth: AuthSection,
    pub(crate) accounts: AccountsSection,
    pub(crate) login: LoginSection,
    pub(crate) tls: TlsSection,
    pub(crate) traces: super::traces::TracesSection,
    pub(crate) coordinator: OwnCoordinatorSection,
    pub(crate) coordinators: Vec<CoordinatorSection>,
    pub(crate) node: NodeSection,
    pub(crate) checks: ChecksSection,
    pub(crate) dicom: super::dicom::DicomSection,
    pub(crate) programs: ProgramsSection,
    pub(crate) messages: MessagesSection,
    pub(crate) alerts: AlertsSection,
    pub(crate) archives: BTreeMap<String, ArchiveSection>,
    #[serde(default)]
    pub(crate) sources: BTreeMap<String, SourceSection>,
    pub(crate) serve: ServeSection,
    /// The file's name and text, for line numbers in errors.
    #[serde(skip)]
    source: ConfigSource,
}

#[derive(Debug, Default)]
struct ConfigSource {
    name: String,
    text: String,
}

/// `[cluster]`: the same on every server.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ClusterSection {
    pub(crate) name: ConfigValue<String>,
    pub(crate) population: ConfigValue<u32>,
    pub(crate) copies_max: ConfigValue<usize>,
    pub(crate) copies_per_node_max: ConfigValue<usize>,
    pub(crate) audit_entries_max: ConfigValue<u64>,
    pub(crate) keep_deleted: ConfigValue<ConfigDuration>,
    pub(crate) runs_per_user_max: ConfigValue<usize>,
    pub(crate) heartbeat_ms: ConfigValue<u64>,
    pub(crate) unreachable_after_ms: ConfigValue<u64>,
    pub(crate) down_after_ms: ConfigValue<u64>,
    pub(crate) repair_after_ms: ConfigValue<u64>,
    pub(crate) relay: ConfigValue<bool>,
    pub(crate) trusted_proxies: ConfigValue<Vec<String>>,
    pub(crate) allowed_origins: ConfigValue<Vec<String>>,
    pub(crate) election_timeout_ms: ConfigValue<u64>,
}

/// `[auth]`: the same on every server.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct AuthSection {
    pub(crate) secret: ConfigValue<String>,
    pub(crate) secret_file: ConfigValue<String>,
    pub(crate) previous_secret: ConfigValue<String>,
    pub(crate) previous_secret_file: ConfigValue<String>,
    pub(crate) signing_key_file: ConfigValue<String>,
    pub(crate) verifying_keys_file: ConfigValue<String>,
    pub(crate) first_password_file: ConfigValue<String>,
    pub(crate) space_claim: ConfigValue<String>,
    pub(crate) providers: Vec<ProviderSection>,
}

/// `[accounts]`: the same on all coordinators.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct AccountsSection {
    pub(crate) registration: ConfigValue<String>,
    pub(crate) mail_domains: ConfigValue<Vec<String>>,
    pub(crate) url: ConfigValue<String>,
    pub(crate) unused_after: ConfigValue<ConfigDuration>,
    pub(crate) unused: ConfigValue<String>,
    pub(crate) idle_after: ConfigValue<ConfigDuration>,
    pub(crate) shared_addresses: ConfigValue<Vec<String>>,
}

/// `[login]`: the same on all coordinators.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct LoginSection {
    pub(crate) name: ConfigValue<String>,
    pub(crate) issuer: ConfigValue<String>,
    pub(crate) client_id: ConfigValue<String>,
    pub(crate) client_secret: ConfigValue<String>,
    pub(crate) client_secret_file: ConfigValue<String>,
    pub(crate) device_client_id: ConfigValue<String>,
    pub(crate) device_client_secret: ConfigValue<String>,
    pub(crate) device_client_secret_file: ConfigValue<String>,
    pub(crate) prompt: ConfigValue<String>,
    pub(crate) scopes: ConfigValue<String>,
    pub(crate) groups_claim: ConfigValue<String>,
    pub(crate) administrator_group: ConfigValue<String>,
    pub(crate) member_group: ConfigValue<String>,
    pub(crate) everybody_may_enter: ConfigValue<bool>,
    pub(crate) emergency_user: ConfigValue<String>,
    pub(crate) teams: BTreeMap<String, Vec<String>>,
    pub(crate) team_administrators: BTreeMap<String, Vec<String>>,
}

/// `[tls]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct TlsSection {
    pub(crate) certificate_file: ConfigValue<String>,
    pub(crate) key_file: ConfigValue<String>,
    pub(crate) ca_file: ConfigValue<String>,
    pub(crate) names: ConfigValue<Vec<String>>,
    pub(crate) node_names: BTreeMap<String, Spanned<Vec<String>>>,
    pub(crate) between_servers: ConfigValue<String>,
}

/// One `[[auth.providers]]`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProviderSection {
    pub(crate) issuer: Spanned<String>,
    pub(crate) audience: Spanned<OneOrMore>,
    pub(crate) jwks_url: ConfigValue<String>,
    pub(crate) jwks_file: ConfigValue<String>,
    pub(crate) administrators: ConfigValue<Vec<String>>,
    pub(crate) role_claim: ConfigValue<String>,
    pub(crate) administrator_role: ConfigValue<String>,
    pub(crate) member_role: ConfigValue<String>,
    pub(crate) all_are_members: ConfigValue<bool>,
    pub(crate) space_claim: ConfigValue<String>,
}

/// A string or a list of strings.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "a string or a list of strings")]
pub(crate) enum OneOrMore {
    One(String),
    More(Vec<String>),
}

/// `[coordinator]`: which of the listed coordinators runs on this machine.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct OwnCoordinatorSection {
    pub(crate) id: ConfigValue<u64>,
    pub(crate) initialised: bool,
}

/// One `[[coordinators]]`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CoordinatorSection {
    pub(crate) id: Spanned<u64>,
    pub(crate) url: Spanned<String>,
    pub(crate) public_url: ConfigValue<String>,
    pub(crate) listen: ConfigValue<String>,
    pub(crate) data_dir: ConfigValue<String>,
    pub(crate) require_mount: ConfigValue<MountSetting>,
}

/// `[node]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct NodeSection {
    pub(crate) admission_key_file: ConfigValue<String>,
    pub(crate) listen: ConfigValue<String>,
    pub(crate) url: ConfigValue<String>,
    pub(crate) public_url: ConfigValue<String>,
    pub(crate) data_dir: ConfigValue<FolderList>,
    pub(crate) name: ConfigValue<String>,
    pub(crate) require_mount: ConfigValue<MountSetting>,
    pub(crate) zone: ConfigValue<String>,
    pub(crate) labels: ConfigValue<BTreeMap<String, String>>,
    pub(crate) reserve: ConfigValue<Size>,
    pub(crate) uploads_expire_after: ConfigValue<ConfigDuration>,
    pub(crate) runs_max: ConfigValue<usize>,
    pub(crate) scrub_rate: ConfigValue<Size>,
    pub(crate) source_cache: ConfigValue<Size>,
    pub(crate) scrub_every: ConfigValue<ConfigDuration>,
    pub(crate) disk_timeout: ConfigValue<ConfigDuration>,
    pub(crate) coordinators: ConfigValue<Vec<String>>,
}

/// `[serve]`: what `microtome serve` remembers of its options.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ServeSection {
    /// `serve` reads it from the text that it edits.
    #[serde(rename = "address")]
    _address: Option<String>,
    pub(crate) backups: Option<std::path::PathBuf>,
}

/// `[checks]`: used by nodes.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ChecksSection {
    pub(crate) program: ConfigValue<Vec<String>>,
    pub(crate) refuse_on: ConfigValue<Vec<u8>>,
    pub(crate) not_scanned: ConfigValue<String>,
    pub(crate) url: ConfigValue<String>,
    pub(crate) within: ConfigValue<ConfigDuration>,
    pub(crate) at_once: ConfigValue<usize>,
}

/// `[programs]`: used by nodes.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ProgramsSection {
    pub(crate) read: ConfigValue<Vec<String>>,
    pub(crate) unconfined: ConfigValue<bool>,
    pub(crate) bubblewrap_only: ConfigValue<bool>,
    pub(crate) memory_mb: ConfigValue<u64>,
    pub(crate) cpus: ConfigValue<u32>,
    pub(crate) gpus: ConfigValue<Vec<String>>,
    pub(crate) gpu_memory_mb: ConfigValue<u64>,
    pub(crate) cdi_file: ConfigValue<String>,
    pub(crate) slurm_node: ConfigValue<String>,
    pub(crate) slurm_options: ConfigValue<Vec<String>>,
    pub(crate) grants: BTreeMap<String, GrantSection>,
}

/// `[messages]`: the same on all coordinators.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct MessagesSection {
    pub(crate) smtp: ConfigValue<String>,
    pub(crate) smtp_file: ConfigValue<String>,
    pub(crate) smtp_from: ConfigValue<String>,
    pub(crate) smtp_hello: ConfigValue<String>,
    pub(crate) mail_domains: ConfigValue<Vec<String>>,
    pub(crate) webhooks: ConfigValue<Vec<String>>,
    pub(crate) subject: ConfigValue<String>,
    pub(crate) text: ConfigValue<String>,
}

impl ConfigFile {
    /// Reads and parses a file.
    pub(crate) fn read(path: &Path) -> Result<Self, ConfigError> {
        let name = path.display().to_string();
        let failed = |cause: String| ConfigError::at(&name, format!("cannot be read: {cause}"));
        let len = fs::metadata(path).map_err(|error| failed(error.to_string()))?.len();
        if len > FILE_LEN_MAX {
            return Err(failed(format!("it is larger than {}", crate::terminal::size(FILE_LEN_MAX))));
        }
        let bytes = fs::read(path).map_err(|error| failed(error.to_string()))?;
        let text = text::decode(bytes).map_err(|error| failed(error.to_string()))?;
        Self::parse(&name, text)
    }

    /// Parses `text`. Errors refer to it as `name`.
    pub(crate) fn parse(name: &str, text: String) -> Result<Self, ConfigError> {
        match toml::from_str::<Self>(&text) {
            Ok(file) => Ok(Self { source: ConfigSource { name: name.to_owned(), text }, ..file }),
            Err(error) => {
                let span = error.span();
                let origin = span.as_ref().map_or_else(|| name.to_owned(), |span| line_of(name, &text, span));
                let mut message = reword_serde_error(error.message());
                // Text pasted from a web page or an e-mail may contain invisible characters.
                if let Some(name) = span.as_ref().and_then(|span| invisible_in_line(&text, span.start)) {
                    message = format!("this line contains {name}: replace it with a plain space ({message})");
                }
                Err(match span.and_then(|span| key_before(&text, span.start)) {
                    Some(key) => ConfigError::at(origin, format!("{key}: {message}")),
                    None => ConfigError::at(origin, message),
                })
            }
        }
    }

    /// The whole text, as it was read.
    pub(crate) fn text(&self) -> &str {
        &self.source.text
    }

    /// Returns the source text of a value.
    pub(crate) fn source_text<T>(&self, value: &Spanned<T>) -> &str {
        self.source.text.get(value.span()).unwrap_or_default()
    }

    /// Returns the file name and line of a value.
    pub(crate) fn origin<T>(&self, value: &Spanned<T>) -> SettingOrigin {
        SettingOrigin::new(line_of(&self.source.name, &self.source.text, &value.span()))
    }
}

fn line_of(name: &str, text: &str, span: &Range<usize>) -> String {
    let before = text.get(..span.start).unwrap_or(text);
    format!("{name}, line {}", before.matches('\n').count() + 1)
}

/// Returns the name of an invisible character on the line that contains offset `at`.
fn invisible_in_line(text: &str, at: usize) -> Option<&'static str> {
    let start = text.get(..at)?.rfind('\n').map_or(0, |end| end + 1);
    text::find_invisible(text[start..].lines().next()?).map(|(_, name)| name)
}

/// Returns the key of the value at offset `at`, if both are on one line.
fn key_before(text: &str, at: usize) -> Option<&str> {
    let line = text.get(..at)?.rsplit('\n').next()?;
    line.split_once('=').map(|(key, _)| key.trim())
}

/// Rewrites a serde error in terms of the configuration file.
fn reword_serde_error(message: &str) -> String {
    if let Some(described) = crate::user_input::typo_suggestions::describe_unknown_key(message.trim()) {
        return described;
    }
    let message = message.trim().replace('\n', ", ").replace('`', "'");
    message
        .replace("unknown field", "unknown key")
        .replace("missing field", "missing key")
        .replace(", expected one of ", ", one of ")
}
