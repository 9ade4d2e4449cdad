//! Validation shared by teams, cases and sessions.

use crate::core::apply_error::{ApplyError, reject};
use microtome_proto::{Code, limits::NAME_LEN_MAX};

/// Validates the length of a team name, case name or token label.
pub(crate) fn check_text(field: &str, text: &str) -> Result<(), ApplyError> {
    if text.is_empty() || text.len() > NAME_LEN_MAX {
        return reject(Code::BadRequest, format!("{field} must have 1 to {NAME_LEN_MAX} bytes"));
    }
    Ok(())
}
