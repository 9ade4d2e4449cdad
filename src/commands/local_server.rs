//! The server that commands call if none is named, on a machine that has a node but no coordinator.
//!
//! That is its own node, which knows the present coordinators. `cluster setup` leaves its address in a file, because
//! ordinary users cannot read the configuration.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

pub(super) const DEFAULT_CONFIG: &str = "/etc/microtome/cluster.toml";
/// Beside the configuration, like the next.
pub(super) const ADDRESS_FILE: &str = "local-server";
/// The certificate authorities for browsers and clients.
pub(super) const AUTHORITIES_FILE: &str = "cluster-ca.pem";

pub(super) struct LocalServer {
    pub(super) url: String,
    pub(super) authorities: Option<PathBuf>,
}

pub(super) fn find() -> Option<LocalServer> {
    let named = env::var_os("MICROTOME_CONFIG").filter(|path| !path.is_empty());
    let config = named.as_deref().map_or(Path::new(DEFAULT_CONFIG), Path::new);
    let url = fs::read_to_string(config.with_file_name(ADDRESS_FILE)).ok()?;
    let authorities = Some(config.with_file_name(AUTHORITIES_FILE)).filter(|file| file.exists());
    Some(LocalServer { url: url.trim().to_owned(), authorities })
}
