//! The health data that the leader fetches from each server for its alerts.

use crate::{MaterialId, Timestamp};
use serde::{Deserialize, Serialize};

/// The state of what a server depends on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerHealth {
    /// The earliest expiry in the operator's certificate chain. The cluster's own certificates renew themselves.
    pub certificate_expires_at: Option<Timestamp>,
    /// Issuers whose keys could not be fetched last time.
    pub unreachable_providers: Vec<String>,
    /// Why a waiting upload could not be checked.
    pub upload_check_error: Option<String>,
    /// Why materials cannot be read from their archives.
    pub restore_errors: Vec<(MaterialId, String)>,
}
