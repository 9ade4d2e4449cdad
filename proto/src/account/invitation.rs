//! Invitations to a team, or to the cluster.

use super::{Confidential, EMAIL_LEN_MAX, EMAIL_PATTERN, LINK_TOKEN_LEN_MAX, TeamRole};
use crate::{InvitationId, TeamId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Default lifetime of an invitation, in seconds: 7 days.
pub const INVITATION_S: u64 = 7 * 86_400;
/// Maximum lifetime of an invitation, in seconds: 90 days.
pub const INVITATION_S_MAX: u64 = 90 * 86_400;
/// Maximum number of pending invitations.
pub const INVITATIONS_MAX: usize = 10_000;

/// A pending invitation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Invitation {
    /// Its identifier.
    pub id: InvitationId,
    /// The team to join. Absent if the invitation is only for an account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamId>,
    /// The team's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team_name: Option<String>,
    /// The role in the team.
    pub role: TeamRole,
    /// The address that it was sent to. Absent if it is a link to share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// Id of the inviting user. Empty if the token did not belong to a user.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub invited_by: String,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it expires.
    pub ends_at: Timestamp,
}

/// `POST /v1/invitations`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateInvitation {
    /// The team to join. Cluster administrators may omit it to invite a person only to create an account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamId>,
    /// The role in the team. Defaults to `member`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<TeamRole>,
    /// The address to send it to. Without one, the response contains a link to share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = EMAIL_LEN_MAX), regex(pattern = EMAIL_PATTERN))]
    pub email: Option<String>,
    /// Lifetime in seconds, up to 90 days. Defaults to 7 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = INVITATION_S_MAX))]
    pub expires_in_s: Option<u64>,
}

/// A new invitation. The token and link are shown only once, and only if no e-mail was sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CreatedInvitation {
    /// The invitation.
    pub invitation: Invitation,
    /// For `POST /v1/register` and `POST /v1/invitations/accept`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Confidential>,
    /// The link to share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<Confidential>,
}

/// `POST /v1/invitations/accept`: a user joins the team that they are invited to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AcceptInvitation {
    /// The invitation's token.
    #[schemars(length(max = LINK_TOKEN_LEN_MAX))]
    pub token: Confidential,
}
