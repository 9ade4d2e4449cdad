//! Tables for users, sessions, teams and revoked tokens.

use crate::data::encoding::{
    key_encoding,
    tables::{is_default, table},
};
use microtome_proto::{
    InvitationId, LastingId, SessionId, TeamId, Timestamp, UserId, account::TeamRole, material::Owner,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, ops::Not};

/// A password hash, redacted in debug output.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StoredPasswordHash(pub String);

impl fmt::Debug for StoredPasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

/// A user: a person, or a service account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserRecord {
    /// Login name, unique regardless of case.
    pub name: String,
    /// Whether this is a service account, which has tokens instead of a password.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub service: bool,
    /// Whether they administer the cluster.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub administrator: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub disabled: bool,
    /// Argon2id hash in PHC string format. `None` if the user has no password login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<StoredPasswordHash>,
    /// The `Idempotency-Key` that they were created with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    pub created_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// The linked identity provider user. Such an account has no password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<ProviderIdentity>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_login_at: Option<Timestamp>,
    /// When they were last active, to the hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_active_at: Option<Timestamp>,
    /// When administrators were notified that the account is unused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unused_reported_at: Option<Timestamp>,
    /// When removal of the account and its files started. The account is deleted after the last file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removing_since: Option<Timestamp>,
    /// Rises whenever the user is shut out. That ends the tokens which are stored nowhere.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generation: u32,
}

impl UserRecord {
    /// Whether they log in with a password.
    pub const fn has_password(&self) -> bool {
        self.password.is_some()
    }

    /// Returns the last known activity, but no earlier than `tracked_since`, when tracking started.
    pub fn unused_since(&self, tracked_since: Timestamp) -> Timestamp {
        let times = [self.last_active_at, self.last_login_at, Some(self.created_at)];
        times.into_iter().flatten().fold(tracked_since, Timestamp::max)
    }

    /// Returns all owner values that this user's files can have.
    pub fn owners(&self, id: &UserId) -> Vec<Owner> {
        let own = Owner { space: String::new(), name: id.to_string() };
        [own].into_iter().chain(self.identity.iter().filter_map(|identity| identity.owner.clone())).collect()
    }
}

/// A user of an identity provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderIdentity {
    /// The provider.
    pub issuer: String,
    /// The provider's name for the user.
    pub subject: String,
    /// The owner recorded on uploads, if the user's tokens name a space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// From the user's newest token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rights: Option<ProviderRights>,
}

/// What an identity provider's token says that a user is. It limits the grants that they made with earlier tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderRights {
    pub administrator: bool,
    pub space: Option<String>,
    /// When the token was issued, in Unix seconds.
    pub issued_s: u64,
}

/// An invitation that was not accepted yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvitationRecord {
    /// The team to join. `None` if the invitation only creates an account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamId>,
    /// The role in the team.
    pub role: TeamRole,
    /// The address that it was sent to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// `None` if the inviter's token belongs to no user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invited_by: Option<UserId>,
    /// BLAKE3 of its token.
    pub token: String,
    pub created_at: Timestamp,
    /// Expiry time.
    pub ends_at: Timestamp,
}

/// A login or a service account token. Its access tokens are valid while the record exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRecord {
    pub user: UserId,
    /// Purpose of a service account token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// BLAKE3 of the current refresh token. `None` for a service account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refresh: Option<String>,
    /// BLAKE3 of the previous refresh token. Reusing it indicates theft and ends the session.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "refreshed")]
    pub previous_refresh: Option<String>,
    /// BLAKE3 of the token that a retried refresh superseded. If it is presented, the first response did arrive and the
    /// retry came from another party.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "overtaken")]
    pub superseded_refresh: Option<String>,
    /// When the previous token was used. A client that missed the response may retry once, which resets this to `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refreshed_at: Option<Timestamp>,
    pub created_at: Timestamp,
    /// Expiry time.
    pub ends_at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TeamRecord {
    /// Set if it has come from another cluster. Any other team's follows from its id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
    pub name: String,
    /// Each name that it has had, in lower case, and since when. Empty until it is renamed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, Timestamp>,
    /// Always includes at least one administrator.
    pub members: BTreeMap<UserId, TeamRole>,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    pub created_at: Timestamp,
}

impl TeamRecord {
    /// Returns when the team first had this name, if ever.
    pub(crate) fn first_named(&self, name: &str) -> Option<Timestamp> {
        let name = name.to_lowercase();
        if self.names.is_empty() && self.name.to_lowercase() == name {
            return Some(self.created_at);
        }
        self.names.get(&name).copied()
    }
}

table!(
    /// All users, oldest first.
    Users, b'U', UserId => UserRecord, |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: User,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: users by their names in lower case.
    UsersByName, b'N', String => UserId,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Users,
);

table!(
    /// All sessions that have not ended.
    Sessions, b'S', SessionId => SessionRecord,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: User,
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS,
    second_site: Partly("only the tokens of service accounts"),
    erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: the sessions of a user.
    SessionsOfUser, b's', (UserId, SessionId) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::numbered(key.1.as_str())].concat(), |bytes| key_encoding::take_ids(bytes),
    index_of: Sessions,
);

table!(
    /// Index: sessions by expiry time.
    SessionsByExpiry, b'e', (Timestamp, SessionId) => (),
    |key| [key_encoding::time(key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_id(rest))?))
    },
    index_of: Sessions,
);

table!(
    /// All teams, oldest first.
    Teams, b'T', TeamId => TeamRecord, |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Team, events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: Partly("only with one of its cases, and without its members"), second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: the teams of a user.
    TeamsOfUser, b'y', (UserId, TeamId) => TeamRole,
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::numbered(key.1.as_str())].concat(), |bytes| key_encoding::take_ids(bytes),
    index_of: Teams,
);

table!(
    /// Revoked tokens, kept until they expire. The key is the BLAKE3 hash of the signed content, or a session id.
    Revoked, b'R', String => Timestamp,
    |hash| hash.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("it goes when the token has expired"),
    events: NOT_SHOWN,
    search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS,
    second_site: Partly("only single tokens"),
    erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: identity provider users by the [encoded owner](crate::data::records::spaces::owner_text) of their uploads.
    UsersByOwner, b'2', String => UserId,
    |owner| owner.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Users,
);

table!(
    /// Index: users by their e-mail address in lower case. Several may have the same one.
    UsersByEmail, b'3', (String, UserId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (email, rest) = key_encoding::take_text(bytes)?;
        Some((email, key_encoding::exact(key_encoding::take_id(rest))?))
    },
    index_of: Users,
);

table!(
    /// All invitations that were not accepted yet.
    Invitations, b'4', InvitationId => InvitationRecord,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Nothing("it is accepted or withdrawn, or expires"),
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS,
    second_site: Yes,
    erasure: NO_PATIENT_DATA,
);

/// Maximum number of sessions or tokens pruned per command.
pub(crate) const PRUNED_MAX: usize = 1_000;
