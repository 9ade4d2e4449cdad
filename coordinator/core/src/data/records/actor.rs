//! Who has asked for a change.

use serde::{Deserialize, Serialize};

/// The requester of a change, for the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// The token's subject: a user id or the bearer's name. Empty if authentication is off.
    pub name: String,
    /// For a ticket, the application's user whom its maker has named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The client address, if known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
}
