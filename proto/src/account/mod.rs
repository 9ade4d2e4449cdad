//! Requests and responses for users, teams, cases and the audit log.

mod case;
mod email;
mod invitation;
mod login;
mod registration;
mod team;
mod user;

pub use case::{Case, CaseState, CreateCase, PatchCase, PatchCaseStatus};
pub use email::{EMAIL_LEN_MAX, EMAIL_PATTERN, is_email};
pub use invitation::{
    AcceptInvitation, CreateInvitation, CreatedInvitation, INVITATION_S, INVITATION_S_MAX, INVITATIONS_MAX, Invitation,
};
pub use login::{ChangePassword, LoggedIn, Login, Me, PatchMe, Refresh, Revoke};
pub use registration::{
    ForgottenPassword, LINK_TOKEN_LEN_MAX, Register, RegisterByMail, Registration, RegistrationMode, ResetPassword,
};
pub use team::{CreateTeam, Membership, PatchTeam, PutMember, Team, TeamMember, TeamRole};
pub use user::{
    CreateAccessToken, CreateUser, CreatedAccessToken, FoundUser, PatchUser, SEARCH_CHARS_MAX, SEARCH_CHARS_MIN,
    SEARCH_RESULTS_MAX, Session, User,
};

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A password or token. Redacted in logs.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub struct Confidential(pub String);

impl fmt::Debug for Confidential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

/// An entry of the audit log, `GET /v1/audit`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    /// Consecutive sequence number.
    pub sequence: u64,
    /// Time of the action.
    pub at: Timestamp,
    /// The actor: a user id or a token's subject. Empty if tokens are not checked.
    pub by: String,
    /// The actor's current user name, if the actor is a user.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by_name: String,
    /// The client's address, if known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// The action, such as `delete_material`.
    pub act: String,
    /// Id or name of the affected object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// Further details.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confidential_values_are_redacted() {
        let login: Login = serde_json::from_str(r#"{"name":"ada","password":"a long password"}"#).unwrap();
        assert!(!format!("{login:?}").contains("long"), "{login:?}");
        let change: ChangePassword = serde_json::from_str(r#"{"old":"a long one","new":"a longer one"}"#).unwrap();
        assert!(!format!("{change:?}").contains("long"), "{change:?}");
    }

    #[test]
    fn null_clears_a_field_and_omission_keeps_it() {
        let patch = |text: &str| serde_json::from_str::<PatchCase>(text).unwrap().expires_in_s;
        assert_eq!((patch("{}"), patch(r#"{"expires_in_s":null}"#)), (None, Some(None)));
        assert_eq!(patch(r#"{"expires_in_s":7}"#), Some(Some(7)));
        let json = serde_json::to_string(&PatchCase { expires_in_s: Some(None), ..PatchCase::default() }).unwrap();
        assert_eq!(json, r#"{"expires_in_s":null}"#);
    }
}
