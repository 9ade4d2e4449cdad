//! Hosts and secrets that the operator grants to package programs, per pipeline.
//!
//! A package requests them in its manifest and gets only those that are both requested and granted. If a grant is
//! missing, the run fails before it starts.

use microtome_pipeline::AllowedHosts;
use microtome_proto::pipeline::{Endpoint, Manifest};
use std::{
    collections::BTreeMap,
    fs::File,
    io::Read as _,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

/// Maximum size of a secret in bytes. The total size of a program's environment is limited.
const SECRET_LEN_MAX: usize = 32 << 10;

/// The grants of one pipeline. They apply to all its versions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Grant {
    /// Hosts that its programs may connect to.
    pub network: Vec<Endpoint>,
    /// Secret files by environment variable name. They must be readable only by the node's user.
    pub secrets: BTreeMap<String, PathBuf>,
}

/// Rejects a pipeline that requests more than it was granted.
///
/// # Errors
/// Returns a message with the configuration that the operator has to add.
pub(super) fn check(name: &str, manifest: &Manifest, grant: Option<&Grant>) -> Result<(), String> {
    let hosts = manifest.network.iter().filter(|host| !grant.is_some_and(|grant| grant.network.contains(host)));
    let hosts: Vec<_> = hosts.map(|host| format!("\"{host}\"")).collect();
    let secrets = manifest.secrets.iter().filter(|name| !grant.is_some_and(|grant| grant.secrets.contains_key(*name)));
    let secrets: Vec<_> = secrets.map(|name| format!("{name} = \"/PATH/OF/ITS/FILE\"")).collect();
    let mut missing = Vec::new();
    if !hosts.is_empty() {
        missing.push(format!("network = [{}]", hosts.join(", ")));
    }
    if !secrets.is_empty() {
        missing.push(format!("secrets = {{ {} }}", secrets.join(", ")));
    }
    if missing.is_empty() {
        return Ok(());
    }
    let (key, missing) =
        (if name.contains('/') { format!("{name:?}") } else { name.to_owned() }, missing.join(" and "));
    Err(format!(
        "the pipeline '{name}' needs access that this node does not grant: the operator has to add {missing} under \
         [programs.grants.{key}] in the node's configuration"
    ))
}

/// Returns the hosts that the pipeline's programs may connect to.
pub(super) fn allowed(manifest: &Manifest, grant: Option<&Grant>) -> AllowedHosts {
    let named = grant.map(|grant| grant.network.clone()).unwrap_or_default();
    AllowedHosts { hosts: manifest.network.iter().filter(|host| named.contains(host)).cloned().collect(), named }
}

/// Reads the pipeline's secrets as environment variables. Called for each run. Blocks.
///
/// # Errors
/// The message names the secret, but never its path or value.
pub(super) fn secrets(manifest: &Manifest, grant: Option<&Grant>) -> Result<Vec<(String, String)>, String> {
    let Some(grant) = grant else { return Ok(Vec::new()) };
    let granted = manifest.secrets.iter().filter_map(|name| Some((name, grant.secrets.get(name)?)));
    let read = granted.map(|(name, path)| {
        let value = read(path).map_err(|reason| {
            tracing::warn!(secret = name, path = %path.display(), "cannot read a secret for a program: {reason}");
            format!("the secret {name} cannot be read on this node: {reason}")
        })?;
        Ok((name.clone(), value))
    });
    read.collect()
}

fn read(path: &Path) -> Result<String, String> {
    let file = File::open(path).map_err(|error| error.kind().to_string())?;
    let metadata = file.metadata().map_err(|error| error.kind().to_string())?;
    if metadata.permissions().mode() & 0o077 != 0 {
        return Err("its file is accessible to other users: run 'chmod 600' on it".to_owned());
    }
    let mut text = String::new();
    let limit = SECRET_LEN_MAX as u64 + 1;
    file.take(limit).read_to_string(&mut text).map_err(|error| error.kind().to_string())?;
    let value = text.trim_end_matches(['\n', '\r']);
    match value.len() {
        0 => Err("its file is empty".to_owned()),
        1..=SECRET_LEN_MAX if !value.contains('\0') => Ok(value.to_owned()),
        _ => Err(format!("its file is larger than {} KiB or is not text", SECRET_LEN_MAX >> 10)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::fs::{self, Permissions};

    #[test]
    fn the_error_lists_missing_grants_and_where_to_add_them() {
        let manifest: Manifest = serde_json::from_value(json!({
            "name": "fetch", "version": "1.0.0", "description": "x", "kind": "process", "command": ["x"],
            "network": ["api.example.org:443", "localhost:80"], "secrets": ["API_KEY"],
        }))
        .unwrap();
        let message = check("fetch", &manifest, None).unwrap_err();
        for words in ["[programs.grants.fetch]", "\"api.example.org:443\", \"localhost:80\"", "API_KEY = "] {
            assert!(message.contains(words), "{message}");
        }
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        let network = ["api.example.org:443", "10.0.0.1:443"].map(|host| host.parse().unwrap()).to_vec();
        let secrets_at = BTreeMap::from([("API_KEY".to_owned(), path.clone()), ("OTHER".to_owned(), "/no".into())]);
        let grant = Grant { network, secrets: secrets_at };
        let message = check("fetch", &manifest, Some(&grant)).unwrap_err();
        assert!(message.contains("network = [\"localhost:80\"] under") && !message.contains("API_KEY"), "{message}");
        let allowed = allowed(&manifest, Some(&grant));
        assert_eq!((allowed.hosts.len(), allowed.named.len()), (1, 2));

        assert!(secrets(&manifest, Some(&grant)).unwrap_err().contains("API_KEY"));
        fs::write(&path, "hunter22\n").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        assert!(secrets(&manifest, Some(&grant)).unwrap_err().contains("chmod 600"));
        fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        assert_eq!(secrets(&manifest, Some(&grant)).unwrap(), [("API_KEY".to_owned(), "hunter22".to_owned())]);
    }
}
