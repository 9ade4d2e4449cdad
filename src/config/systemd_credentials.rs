//! Finds secret files among the credentials that systemd passes to a service.
//!
//! `LoadCredential=secrets:/etc/microtome/secrets` provides each file NAME of that folder as `secrets_NAME`. The folder
//! can then be closed to the service's user, and the configuration still names the same path for servers and commands.

use std::{
    env,
    path::{Path, PathBuf},
};

/// Returns the credential that was loaded from `path`, or else `path`.
pub(super) fn resolve(path: &str) -> PathBuf {
    let path = Path::new(path);
    let credential = || {
        let (folder, name) = (path.parent()?.file_name()?.to_str()?, path.file_name()?.to_str()?);
        Some(PathBuf::from(env::var_os("CREDENTIALS_DIRECTORY")?).join(format!("{folder}_{name}")))
    };
    credential().filter(|credential| credential.is_file()).unwrap_or_else(|| path.to_owned())
}
