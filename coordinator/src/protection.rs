//! A data folder remembers that it has had authentication, so that a forgotten variable does not open the cluster.

use crate::{
    Config, CoordinatorError,
    core::{answers::alerts::evidence::admission::Protection, people::admission::holders::was_protected},
    raft::RaftGroup,
};
use microtome_data_folders::durable_fs;

const MARKER: &str = "protected";

pub(crate) fn check(config: &Config, group: &RaftGroup) -> Result<Protection, CoordinatorError> {
    let marker = config.data_dir.join(MARKER);
    // A restored folder has no marker, and neither has that of an earlier version.
    let is_protected = config.auth.is_on()
        || marker.exists()
        || config.data_dir.join("first-password").exists()
        || group.read(was_protected).map_err(|error| CoordinatorError::Stopped(error.to_string()))?;
    if is_protected
        && !marker.exists()
        && let Err(error) = durable_fs::write(&marker, b"This folder has been used with authentication.\n")
    {
        tracing::warn!(%error, "cannot mark the data folder as protected; the next start tries again");
    }
    let is_lifted = is_protected && !config.auth.is_on();
    if is_lifted && !config.without_authentication {
        return Err(CoordinatorError::Unprotected(format!(
            "the data folder {} has been used with authentication, but no secret is set: pass --config, or set \
             MICROTOME_AUTH_SECRET_FILE. To run without logins, for the user of this process alone, pass \
             --without-authentication",
            config.data_dir.display()
        )));
    }
    Ok(Protection { secret_ids: config.auth.secret_ids(), is_lifted })
}
