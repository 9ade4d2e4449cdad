//! Spaces: shared collections of files with access control.

use crate::{
    MaterialId, TeamId, Timestamp, UserId,
    ids::ID_LEN_MAX,
    limits::{
        FILE_KEY_LEN_MAX, FORMER_ADDRESS_LEN_MAX, FORMER_ADDRESS_PATTERN, FORMER_ADDRESSES_MAX, LIFE_S_MAX,
        NOTIFY_LEN_MAX, NOTIFY_MAX, SPACE_MEMBERS_MAX,
    },
    material::{Condition, deserialize_present},
    pipeline::PipelineLimits,
    redaction::Redaction,
};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, collections::BTreeMap, fmt, str::FromStr};

/// The space that everybody with a login reads, and to which every token with a space may upload.
pub const PUBLIC: &str = "public";

/// Read access to a space for non-members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Visibility {
    /// No access.
    #[default]
    Private,
    /// Any caller with a token that allows reading.
    Public,
    /// Any caller, even without a token.
    Anonymous,
}

/// A member's role in a space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SpaceRole {
    /// Can upload files, but not read them.
    Dropper,
    /// Can only read.
    Reader,
    /// Can read, upload and overwrite files, and delete their own.
    Writer,
    /// Can also delete any file and manage the members.
    Manager,
}

/// A member of a space: `user:u-7`, `team:t-2`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Member {
    /// A user.
    User(UserId),
    /// All members of a team.
    Team(TeamId),
}

/// The text is not a valid member.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a member must have the form user:u-7 or team:t-2")]
pub struct InvalidMember;

impl FromStr for Member {
    type Err = InvalidMember;

    fn from_str(text: &str) -> Result<Self, InvalidMember> {
        match text.split_once(':') {
            Some(("user", id)) => id.parse().map(Self::User).map_err(|_| InvalidMember),
            Some(("team", id)) => id.parse().map(Self::Team).map_err(|_| InvalidMember),
            _ => Err(InvalidMember),
        }
    }
}

impl TryFrom<String> for Member {
    type Error = InvalidMember;

    fn try_from(text: String) -> Result<Self, InvalidMember> {
        text.parse()
    }
}

impl JsonSchema for Member {
    fn schema_name() -> Cow<'static, str> {
        "Member".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let pattern = format!("^(user:u|team:t)-[a-z0-9]{{1,{}}}$", ID_LEN_MAX - "u-".len());
        json_schema!({ "type": "string", "description": "A member: `user:u-7`, `team:t-2`.", "pattern": pattern })
    }
}

impl From<Member> for String {
    fn from(member: Member) -> Self {
        member.to_string()
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(id) => write!(f, "user:{id}"),
            Self::Team(id) => write!(f, "team:{id}"),
        }
    }
}

/// A space, with its settings and usage.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Space {
    /// Its name.
    pub name: String,
    /// Access, quota and expiry settings.
    #[serde(flatten)]
    pub description: SpaceSettings,
    /// When it was first configured. Absent if it has only been used so far.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Timestamp>,
    /// Number of materials, including uploads in progress.
    pub materials: u64,
    /// Their bytes, each counted once.
    pub bytes: u64,
    /// Set if the space itself is held.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<crate::hold::Hold>,
    /// Whether its deleted and overwritten files bypass the trash.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skips_trash: bool,
    /// The scheme, host and port of its webhook, for administrators. The rest of the URL may be secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_origin: Option<String>,
    /// The names of its members, for those who are shown the members. A deleted user or team has none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub member_names: BTreeMap<Member, String>,
}

/// Access, quota and expiry settings of a space.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "DescribeSpace")]
pub struct SpaceSettings {
    /// Read access for non-members.
    pub visibility: Visibility,
    /// Members and their roles. Shown only to callers who can manage them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub members: BTreeMap<Member, SpaceRole>,
    /// Total quota, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota_bytes: Option<u64>,
    /// Quota per owner, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota_bytes_per_owner: Option<u64>,
    /// Default seconds until a material expires, regardless of use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in_s: Option<u64>,
    /// Default seconds without a read after which a material expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_expires_in_s: Option<u64>,
    /// Path prefixes under which another system served its files. Requests for them are mapped to this space.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_addresses: Vec<String>,
    /// What is hidden in links to the space's files, and from those who may only read them.
    #[serde(skip_serializing_if = "Redaction::is_nothing")]
    pub hide: Redaction,
    /// What is hidden from these users and teams, unless they manage the space. Shown like `members`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub hide_from: BTreeMap<Member, Redaction>,
    /// If set, those who may read and write can install pipelines into the space, within these limits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pipelines: Option<PipelineLimits>,
    /// Whether an upload is acknowledged as soon as one node has it. It is lost if that node fails before it is copied.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub acknowledges_first_copy: bool,
}

/// `PATCH /v1/spaces/{space}`: omitted fields are unchanged, and `null` clears a field. With `PUT`, omitted fields are
/// reset to their defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PatchSpace {
    /// Read access for non-members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub visibility: Option<Visibility>,
    /// Members and their new roles. Null removes a member.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = SPACE_MEMBERS_MAX))]
    pub members: BTreeMap<Member, Option<SpaceRole>>,
    /// Total quota, in bytes.
    #[serde(deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub quota_bytes: Option<Option<u64>>,
    /// Quota per owner, in bytes.
    #[serde(deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub quota_bytes_per_owner: Option<Option<u64>>,
    /// Default seconds until a material expires, regardless of use.
    #[serde(deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub expires_in_s: Option<Option<u64>>,
    /// Default seconds without a read after which a material expires.
    #[serde(deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = LIFE_S_MAX))]
    pub idle_expires_in_s: Option<Option<u64>>,
    /// Replaces the path prefixes under which another system served its files, such as `/v1/AUTH_lab/reports/`.
    /// Requests for them are mapped to this space.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = FORMER_ADDRESSES_MAX),
        inner(length(max = FORMER_ADDRESS_LEN_MAX), regex(pattern = FORMER_ADDRESS_PATTERN))
    )]
    pub former_addresses: Option<Vec<String>>,
    /// What is hidden in links to the space's files, and from those who may only read them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hide: Option<Redaction>,
    /// Users and teams, and what is hidden from them from now on.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = SPACE_MEMBERS_MAX))]
    pub hide_from: BTreeMap<Member, Redaction>,
    /// Limits for the space's own pipelines. Null forbids them.
    #[serde(deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub pipelines: Option<Option<PipelineLimits>>,
    /// Whether its deleted and overwritten files bypass the trash. Even `PUT` keeps this if it is omitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skips_trash: Option<bool>,
    /// The URL that is told of files that are stored, unreadable or removed. The operator must allow it. Null removes
    /// it, with the messages that wait. Even `PUT` keeps it if it is omitted.
    #[serde(deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = NOTIFY_LEN_MAX))]
    pub webhook: Option<Option<String>>,
    /// Whether an upload is acknowledged as soon as one node has it, for slow links between zones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledges_first_copy: Option<bool>,
}

impl PatchSpace {
    /// Whether the patch changes only members, which managers may do. Other changes need an administrator.
    pub fn is_of_members(&self) -> bool {
        *self == Self { members: self.members.clone(), hide_from: self.hide_from.clone(), ..Self::default() }
    }

    /// Returns the settings with this patch applied.
    #[must_use]
    pub fn applied_to(&self, mut description: SpaceSettings) -> SpaceSettings {
        description.visibility = self.visibility.unwrap_or(description.visibility);
        for (member, role) in &self.members {
            match role {
                Some(role) => description.members.insert(member.clone(), *role),
                None => description.members.remove(member),
            };
        }
        let set = |field: &mut Option<u64>, given: Option<Option<u64>>| *field = given.unwrap_or(*field);
        set(&mut description.quota_bytes, self.quota_bytes);
        set(&mut description.quota_bytes_per_owner, self.quota_bytes_per_owner);
        set(&mut description.expires_in_s, self.expires_in_s);
        set(&mut description.idle_expires_in_s, self.idle_expires_in_s);
        if let Some(addresses) = &self.former_addresses {
            description.former_addresses.clone_from(addresses);
        }
        description.pipelines = self.pipelines.unwrap_or(description.pipelines);
        if let Some(acknowledges) = self.acknowledges_first_copy {
            description.acknowledges_first_copy = acknowledges;
        }
        description.hide = self.hide.unwrap_or(description.hide);
        description.hide_from.extend(self.hide_from.clone());
        description.hide_from.retain(|_, hide| !hide.is_nothing());
        description
    }
}

/// A file that a space serves under a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SpaceFile {
    /// Its key. Slashes separate segments.
    pub key: String,
    /// The material.
    pub material: MaterialId,
    /// Its length in bytes.
    pub size: u64,
    /// Its BLAKE3 hash, which is its `ETag` without the quotes.
    pub etag: String,
    /// Its media type.
    pub media_type: String,
    /// When this version was created.
    pub created_at: Timestamp,
}

/// A page of the files of a space, in the order of their keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SpaceFiles {
    /// The files.
    pub items: Vec<SpaceFile>,
    /// Common prefixes of further keys on this page, if a delimiter was given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prefixes: Vec<String>,
    /// Cursor of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// `POST /v1/spaces/{space}/arrivals`: sends one notification that a set of files has arrived.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ArrivalNotice {
    /// Common prefix of their keys, such as `260101_M0123/`.
    #[schemars(length(min = 1, max = FILE_KEY_LEN_MAX))]
    pub prefix: String,
    /// How many files there are.
    pub files: u64,
    /// Total size in bytes.
    pub bytes: u64,
    /// Recipients: `mailto:ada@lab.example` or a webhook URL.
    #[schemars(length(min = 1, max = NOTIFY_MAX))]
    pub notify: Vec<String>,
}

/// Query parameters of `GET /v1/spaces/{space}/files`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FilesQuery {
    /// Key prefix.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Whether `prefix` must end at a `/` or be a whole path. One that matches only within a name is then refused.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub whole_names: bool,
    /// If `/`, keys with a further slash after the prefix are grouped into common prefixes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delimiter: Option<String>,
    /// Page size, 1 to 1,000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// The `next_cursor` of the previous page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

impl Condition {
    /// Evaluates the condition against the hash of the key's current file, if any.
    pub fn holds(&self, present: Option<&str>) -> bool {
        match self {
            Self::Nothing => present.is_none(),
            Self::Something => present.is_some(),
            Self::AnyOf(hashes) => present.is_some_and(|present| hashes.iter().any(|hash| hash == present)),
        }
    }
}

/// When the periods of a case or a space were last changed. Neither counts from an earlier time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PeriodsSetAt {
    /// The period after a file's arrival.
    pub period: Option<Timestamp>,
    /// The period after its last read.
    pub idle: Option<Timestamp>,
}

impl PeriodsSetAt {
    /// Whether neither was changed.
    pub const fn is_never(&self) -> bool {
        self.period.is_none() && self.idle.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_keeps_omitted_fields_and_clears_null_ones() {
        let before: SpaceSettings = serde_json::from_str(
            r#"{"visibility":"public","members":{"user:u-1":"reader","team:t-1":"writer"},"quota_bytes":5,"expires_in_s":7}"#,
        )
        .unwrap();
        let patch = |text: &str| serde_json::from_str::<PatchSpace>(text).unwrap();
        assert_eq!(patch("{}").applied_to(before.clone()), before);
        let changed = patch(r#"{"members":{"user:u-1":null,"user:u-2":"manager"},"quota_bytes":null}"#);
        assert!(!changed.is_of_members());
        assert_eq!(serde_json::from_value::<PatchSpace>(serde_json::to_value(&changed).unwrap()).unwrap(), changed);
        let after = changed.applied_to(before);
        assert_eq!((after.quota_bytes, after.expires_in_s, after.visibility), (None, Some(7), Visibility::Public));
        assert_eq!(after.members.keys().map(Member::to_string).collect::<Vec<_>>(), ["user:u-2", "team:t-1"]);
        assert!(patch(r#"{"members":{"user:u-1":null}}"#).is_of_members());
        assert!(serde_json::from_str::<PatchSpace>(r#"{"quota":5}"#).is_err());
    }

    #[test]
    fn conditions_hold_or_not() {
        let tags = Condition::AnyOf(vec!["a".to_owned(), "b".to_owned()]);
        for (condition, nothing, a, c) in [
            (Condition::Nothing, true, false, false),
            (Condition::Something, false, true, true),
            (tags, false, true, false),
        ] {
            assert_eq!([None, Some("a"), Some("c")].map(|present| condition.holds(present)), [nothing, a, c]);
        }
    }

    #[test]
    fn members_are_written_and_read() {
        for text in ["user:u-7", "team:t-2"] {
            assert_eq!(text.parse::<Member>().unwrap().to_string(), text);
        }
        for text in ["u-7", "user:t-2", "team:", "everyone:u-7", ""] {
            assert!(text.parse::<Member>().is_err(), "{text}");
        }
    }
}
