//! What the user's computer remembers about each address, in the folder `clusters` beside the logins.
//!
//! The Python client reads the same files.

use crate::{ClientError, local_fs, upload_journal::replace};
use microtome_proto::tls::is_loopback;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

const COORDINATORS_MAX: usize = 32;

#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SavedCluster {
    /// The other coordinators, as the server at this address has named them.
    pub(crate) coordinators: Vec<String>,
    /// The servers that have named this address. They never get its tokens, because any server can name any other.
    pub(crate) named_by: BTreeSet<String>,
}

impl SavedCluster {
    /// A missing or damaged file says nothing.
    pub(crate) fn read(server: &str) -> Self {
        let Some(file) = path(server, "json") else { return Self::default() };
        serde_json::from_slice(&fs::read(file).unwrap_or_default()).unwrap_or_default()
    }

    /// Without a writable home folder, commands work with the addresses that they are given.
    fn update(server: &str, change: impl FnOnce(&mut Self)) {
        let before = Self::read(server);
        let mut after = before.clone();
        change(&mut after);
        if after != before
            && let Some(file) = path(server, "json")
            && let Ok(json) = serde_json::to_vec_pretty(&after)
            && let Err(error) = write(&file, &json)
        {
            tracing::debug!(%error, "cannot remember the cluster");
        }
    }
}

/// Saves the coordinators that `server` has named, and returns those that can stand in for it.
pub(crate) fn save_coordinators(server: &str, named: &str) -> Vec<String> {
    let others = stand_ins(server, named);
    for former in SavedCluster::read(server).coordinators {
        if !others.contains(&former) {
            SavedCluster::update(&former, |saved| saved.named_by.retain(|by| by != server));
        }
    }
    SavedCluster::update(server, |saved| saved.coordinators.clone_from(&others));
    for other in &others {
        SavedCluster::update(other, |saved| saved.named_by.extend([server.to_owned()]));
    }
    others
}

fn stand_ins(server: &str, named: &str) -> Vec<String> {
    let Ok(used) = Url::parse(server) else { return Vec::new() };
    let named: Vec<Url> = named.split(' ').take(COORDINATORS_MAX).flat_map(Url::parse).collect();
    let is_tunnel = is_loopback(server) && !named.iter().any(|url| url.port() == used.port());
    let base_of = |url: &Url| url.origin().ascii_serialization() + url.path().trim_end_matches('/');
    let mut all = BTreeSet::new();
    for url in named.iter().filter(|url| url.scheme() == used.scheme()) {
        if is_tunnel || is_loopback(url.as_str()) != is_loopback(server) {
            continue;
        }
        all.insert(base_of(url));
        // A computer that needs one server's full name needs those of the others too.
        let mut full = url.clone();
        if let Some((short, domain)) = used.domain().unwrap_or_default().split_once('.')
            && named.iter().any(|url| url.domain() == Some(short))
            && let Some(name) = url.domain()
            && !name.contains('.')
            && full.set_host(Some(&format!("{name}.{domain}"))).is_ok()
        {
            all.insert(base_of(&full));
        }
    }
    all.remove(server);
    all.into_iter().collect()
}

/// Returns the file with the authority that was given at the login.
pub(crate) fn authority(server: &str) -> Option<PathBuf> {
    path(server, "pem").filter(|file| file.exists())
}

pub(crate) fn save_authority(server: &str, source: &Path) -> Result<(), ClientError> {
    let Some(file) = path(server, "pem") else { return Ok(()) };
    let pem = fs::read(source).map_err(|error| ClientError::io("read", source, error))?;
    write(&file, &pem).map_err(|error| ClientError::io("save the certificate authority in", &file, error))
}

pub(crate) fn file_name(server: &str, extension: &str) -> String {
    let is_special = |c: char| !c.is_ascii_alphanumeric() && c != '.' && c != '-';
    format!("{}.{extension}", server.to_ascii_lowercase().replace("://", "_").replace(is_special, "_"))
}

fn path(server: &str, extension: &str) -> Option<PathBuf> {
    Some(local_fs::user_folder("XDG_CONFIG_HOME", ".config")?.join("clusters").join(file_name(server, extension)))
}

fn write(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder = file.with_file_name("");
    fs::create_dir_all(&folder)?;
    replace(file, &folder, bytes, 0o600)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_that_mean_the_same_on_this_computer_stand_in() {
        for (server, named, expected) in [
            ("https://a:1", "https://a:1 https://b:1 http://c:1 https://127.0.0.1:1 nonsense", "https://b:1"),
            ("https://a.lab:1", "https://a:1 https://b:1", "https://a:1 https://b.lab:1 https://b:1"),
            ("https://proxy.lab", "https://b:1", "https://b:1"),
            ("http://127.0.0.1:1", "http://127.0.0.1:1 http://127.0.0.1:2", "http://127.0.0.1:2"),
            ("http://127.0.0.1:9", "http://127.0.0.1:1 http://127.0.0.1:2", ""),
            ("http://127.0.0.1:1", "http://a:1 http://b:1", ""),
        ] {
            assert_eq!(stand_ins(server, named).join(" "), expected, "{server}");
        }
    }
}
