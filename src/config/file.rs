//! The structure of `cluster.toml`, with the source position of each value.

use super::{
    ConfigError, Place,
    mount::MountSetting,
    programs::WrittenGrant,
    size::{Size, Span},
};
use microtome_proto::text;
use serde::Deserialize;
use std::{collections::BTreeMap, fs, ops::Range, path::Path};
use toml::Spanned;

/// Maximum file size, in bytes.
const FILE_LEN_MAX: u64 = 1 << 20;

/// An optional value with its source position.
pub(crate) type Value<T> = Option<Spanned<T>>;

/// The whole file.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct File {
    pub(crate) cluster: Cluster,
    pub(crate) auth: Auth,
    pub(crate) accounts: Accounts,
    pub(crate) tls: Tls,
    pub(crate) coordinators: Vec<Coordinator>,
    pub(crate) node: Node,
    pub(crate) checks: Checks,
    pub(crate) programs: Programs,
    pub(crate) messages: Messages,
    /// The file's name and text, for line numbers in errors.
    #[serde(skip)]
    source: Source,
}

#[derive(Debug, Default)]
struct Source {
    name: String,
    text: String,
}

/// `[cluster]`: the same on every server.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Cluster {
    pub(crate) name: Value<String>,
    pub(crate) population: Value<u32>,
    pub(crate) copies_max: Value<usize>,
    pub(crate) copies_per_node_max: Value<usize>,
    pub(crate) runs_per_user_max: Value<usize>,
    pub(crate) heartbeat_ms: Value<u64>,
    pub(crate) unreachable_after_ms: Value<u64>,
    pub(crate) down_after_ms: Value<u64>,
    pub(crate) repair_after_ms: Value<u64>,
    pub(crate) trusted_proxies: Value<Vec<String>>,
    pub(crate) election_timeout_ms: Value<u64>,
}

/// `[auth]`: the same on every server.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Auth {
    pub(crate) secret: Value<String>,
    pub(crate) secret_file: Value<String>,
    pub(crate) previous_secret: Value<String>,
    pub(crate) previous_secret_file: Value<String>,
    pub(crate) signing_key_file: Value<String>,
    pub(crate) verifying_keys_file: Value<String>,
    pub(crate) first_password_file: Value<String>,
    pub(crate) space_claim: Value<String>,
    pub(crate) providers: Vec<Provider>,
}

/// `[accounts]`: the same on all coordinators.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Accounts {
    pub(crate) registration: Value<String>,
    pub(crate) mail_domains: Value<Vec<String>>,
    pub(crate) url: Value<String>,
    pub(crate) unused_after: Value<Span>,
    pub(crate) unused: Value<String>,
}

/// `[tls]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Tls {
    pub(crate) certificate_file: Value<String>,
    pub(crate) key_file: Value<String>,
    pub(crate) ca_file: Value<String>,
    pub(crate) between_servers: Value<String>,
}

/// One `[[auth.providers]]`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Provider {
    pub(crate) issuer: Spanned<String>,
    pub(crate) audience: Spanned<OneOrMore>,
    pub(crate) jwks_url: Value<String>,
    pub(crate) jwks_file: Value<String>,
    pub(crate) administrators: Value<Vec<String>>,
    pub(crate) role_claim: Value<String>,
    pub(crate) administrator_role: Value<String>,
    pub(crate) member_role: Value<String>,
    pub(crate) all_are_members: Value<bool>,
    pub(crate) space_claim: Value<String>,
}

/// A string or a list of strings.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "a string or a list of strings")]
pub(crate) enum OneOrMore {
    One(String),
    More(Vec<String>),
}

/// One `[[coordinators]]`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Coordinator {
    pub(crate) id: Spanned<u64>,
    pub(crate) url: Spanned<String>,
    pub(crate) public_url: Value<String>,
    pub(crate) listen: Value<String>,
    pub(crate) data_dir: Value<String>,
    pub(crate) require_mount: Value<MountSetting>,
}

/// `[node]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Node {
    pub(crate) listen: Value<String>,
    pub(crate) url: Value<String>,
    pub(crate) public_url: Value<String>,
    pub(crate) data_dir: Value<String>,
    pub(crate) name: Value<String>,
    pub(crate) require_mount: Value<MountSetting>,
    pub(crate) zone: Value<String>,
    pub(crate) labels: Value<BTreeMap<String, String>>,
    pub(crate) reserve: Value<Size>,
    pub(crate) uploads_expire_after: Value<Span>,
    pub(crate) runs_max: Value<usize>,
    pub(crate) scrub_rate: Value<Size>,
    pub(crate) scrub_every: Value<Span>,
    pub(crate) coordinators: Value<Vec<String>>,
}

/// `[checks]`: used by nodes.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Checks {
    pub(crate) program: Value<Vec<String>>,
    pub(crate) refuse_on: Value<Vec<u8>>,
    pub(crate) not_scanned: Value<String>,
    pub(crate) url: Value<String>,
    pub(crate) within: Value<Span>,
    pub(crate) at_once: Value<usize>,
}

/// `[programs]`: used by nodes.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Programs {
    pub(crate) read: Value<Vec<String>>,
    pub(crate) unconfined: Value<bool>,
    pub(crate) grants: BTreeMap<String, WrittenGrant>,
}

/// `[messages]`: the same on all coordinators.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Messages {
    pub(crate) smtp: Value<String>,
    pub(crate) smtp_file: Value<String>,
    pub(crate) smtp_from: Value<String>,
    pub(crate) smtp_hello: Value<String>,
    pub(crate) mail_domains: Value<Vec<String>>,
    pub(crate) webhooks: Value<Vec<String>>,
    pub(crate) subject: Value<String>,
    pub(crate) text: Value<String>,
}

impl File {
    /// Reads and parses a file.
    pub(crate) fn read(path: &Path) -> Result<Self, ConfigError> {
        let name = path.display().to_string();
        let failed = |cause: String| ConfigError::at(&name, format!("cannot be read: {cause}"));
        let len = fs::metadata(path).map_err(|error| failed(error.to_string()))?.len();
        if len > FILE_LEN_MAX {
            return Err(failed(format!("it is longer than {FILE_LEN_MAX} bytes")));
        }
        let bytes = fs::read(path).map_err(|error| failed(error.to_string()))?;
        let text = text::decode(bytes).map_err(|error| failed(error.to_string()))?;
        Self::parse(&name, text)
    }

    /// Parses `text`. Errors refer to it as `name`.
    pub(crate) fn parse(name: &str, text: String) -> Result<Self, ConfigError> {
        match toml::from_str::<Self>(&text) {
            Ok(file) => Ok(Self { source: Source { name: name.to_owned(), text }, ..file }),
            Err(error) => {
                let span = error.span();
                let place = span.as_ref().map_or_else(|| name.to_owned(), |span| line_of(name, &text, span));
                let mut message = plain(error.message());
                // Text pasted from a web page or an e-mail may contain invisible characters.
                if let Some(name) = span.as_ref().and_then(|span| invisible_in_line(&text, span.start)) {
                    message = format!("this line contains {name}: replace it with a plain space ({message})");
                }
                Err(match span.and_then(|span| key_before(&text, span.start)) {
                    Some(key) => ConfigError::at(place, format!("{key}: {message}")),
                    None => ConfigError::at(place, message),
                })
            }
        }
    }

    /// The whole text, as it was read.
    pub(crate) fn text(&self) -> &str {
        &self.source.text
    }

    /// Returns the source text of a value.
    pub(crate) fn written<T>(&self, value: &Spanned<T>) -> &str {
        self.source.text.get(value.span()).unwrap_or_default()
    }

    /// Returns the file name and line of a value.
    pub(crate) fn place<T>(&self, value: &Spanned<T>) -> Place {
        Place::new(line_of(&self.source.name, &self.source.text, &value.span()))
    }
}

fn line_of(name: &str, text: &str, span: &Range<usize>) -> String {
    let before = text.get(..span.start).unwrap_or(text);
    format!("{name}, line {}", before.matches('\n').count() + 1)
}

/// Returns the name of an invisible character on the line that contains offset `at`.
fn invisible_in_line(text: &str, at: usize) -> Option<&'static str> {
    let begin = text.get(..at)?.rfind('\n').map_or(0, |end| end + 1);
    text::find_invisible(text[begin..].lines().next()?).map(|(_, name)| name)
}

/// Returns the key of the value at offset `at`, if both are on one line.
fn key_before(text: &str, at: usize) -> Option<&str> {
    let line = text.get(..at)?.rsplit('\n').next()?;
    line.split_once('=').map(|(key, _)| key.trim())
}

/// Rewrites a serde error in terms of the configuration file.
fn plain(message: &str) -> String {
    if let Some(described) = super::unknown::describe_unknown_key(message.trim()) {
        return described;
    }
    let message = message.trim().replace('\n', ", ").replace('`', "'");
    message
        .replace("unknown field", "unknown key")
        .replace("missing field", "missing key")
        .replace(", expected one of ", ", one of ")
}
