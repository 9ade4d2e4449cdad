//! Node configuration.

use crate::{
    archive::ArchiveConfig,
    dicom_receiver::DicomConfig,
    error::NodeError,
    runs::ProgramSettings,
    storage::{identity::has_credential, roll_call::ask_each},
    transfers::upload_check::CheckConfig,
};
use microtome_data_folders::mount_check::RequireMount;
use microtome_incoming_http::{Auth, Tls, health::machine_id, traces::TraceSettings};
use microtome_proto::{
    limits::{LABELS_MAX, NAME_LEN_MAX},
    node::{FILE_SYSTEM_LABEL, MACHINE_LABEL, UPLOAD_CHECK_LABEL},
    proxy, tls, token,
};
use std::{
    collections::BTreeMap,
    fmt,
    net::{SocketAddr, ToSocketAddrs as _},
    path::PathBuf,
    time::Duration,
};

/// A node's configuration.
#[derive(Clone)]
pub struct Config {
    /// `HOST:PORT` to listen on; port 0 lets the system choose.
    pub listen: String,
    /// Base URL for clients and other nodes. Defaults to the listen address.
    pub url: Option<String>,
    /// The first data folder.
    pub data_dir: PathBuf,
    /// Base URLs of coordinators. One reachable coordinator is enough.
    pub coordinators: Vec<String>,
    /// Node name. Defaults to the host name.
    pub name: Option<String>,
    /// The node's failure domain.
    pub zone: Option<String>,
    /// Free-form labels.
    pub labels: BTreeMap<String, String>,
    /// Token verification. If nothing is set, authentication is off and the node may only listen on loopback.
    pub auth: token::Settings,
    /// TLS settings.
    pub tls: tls::Settings,
    /// Reverse proxy settings.
    pub proxy: proxy::Settings,
    /// Export of traces. `None` disables them.
    pub traces: Option<TraceSettings>,
    /// Disk space reserved for deletions and repairs. Defaults to a fraction of the file system.
    pub reserve_bytes: Option<u64>,
    /// Idle time after which an upload expires and releases its space. `None` means never.
    pub uploads_expire_after: Option<Duration>,
    /// Checks that an upload must pass before it is accepted.
    pub checks: Option<CheckConfig>,
    /// DICOM senders.
    pub dicom: DicomConfig,
    /// The archives, by name.
    pub archives: BTreeMap<String, ArchiveConfig>,
    /// Where sources may lie.
    pub sources: crate::sources::SourcesConfig,
    /// Maximum number of concurrent runs. 0 disables runs.
    pub runs_max: usize,
    /// Settings for running package programs.
    pub programs: ProgramSettings,
    /// Read rate of the scrub. 0 disables scrubbing.
    pub scrub_bytes_per_s: u64,
    /// Whether the scrub may read faster to end within its interval.
    pub scrub_keeps_up: bool,
    /// Interval between scrubs.
    pub scrub_every: Duration,
    /// Options for the data folders.
    pub folder: FolderOptions,
}

/// Options for the data folders.
#[derive(Debug, Clone, Default)]
pub struct FolderOptions {
    /// The data folders after the first.
    pub others: Vec<PathBuf>,
    /// Gets all data folders whenever the operator reloads the configuration.
    pub reloads: Option<tokio::sync::watch::Receiver<Vec<PathBuf>>>,
    /// Gives the folder a new node identity and keeps its files. Takes effect only once.
    pub new_identity: bool,
    /// The file with the key that admits this node. It is read again whenever the node registers.
    pub admission_key_file: Option<PathBuf>,
    /// Lets the node start without authentication on a folder that has had it.
    pub without_authentication: bool,
    /// The disk that must be mounted. Defaults to the one that the system is configured to mount there, if any.
    pub require_mount: Option<RequireMount>,
    /// How long a disk may hang before the node goes on without it. Defaults to `DISK_TIMEOUT`.
    pub disk_timeout: Option<Duration>,
}

/// Omits the secret.
impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("listen", &self.listen)
            .field("url", &self.url)
            .field("data_dir", &self.data_dir)
            .field("coordinators", &self.coordinators)
            .field("name", &self.name)
            .field("zone", &self.zone)
            .finish_non_exhaustive()
    }
}

impl FolderOptions {
    /// Whether the node uses authentication even without a secret. Blocks.
    pub fn replace_the_secret(&self, first: &PathBuf) -> bool {
        if self.without_authentication || self.admission_key_file.is_some() {
            return !self.without_authentication;
        }
        let folders: Vec<_> = [first].into_iter().chain(&self.others).cloned().collect();
        ask_each(&folders, has_credential).any(|(_, has_one)| has_one)
    }
}

impl Config {
    /// Sets up the checks of tokens and certificates for the node at `url`. Blocks.
    pub(crate) fn auth_and_tls(&self, url: &str) -> Result<(Auth, Tls), NodeError> {
        let is_protected = self.auth.is_on() || self.folder.replace_the_secret(&self.data_dir);
        let auth = if is_protected { Auth::of_node(&self.auth, url) } else { Auth::new(&self.auth) };
        let auth = auth.map_err(|error| NodeError::Config(error.to_string()))?;
        let tls = Tls::open_protected(&self.tls, &self.auth, is_protected, [url, &self.listen]);
        Ok((auth, tls.map_err(|error| NodeError::Config(error.to_string()))?))
    }

    /// Validates the settings.
    pub(crate) fn check(&self) -> Result<(), NodeError> {
        let reject = |text: String| Err(NodeError::Config(text));
        if self.coordinators.is_empty() {
            return reject("no coordinator address is configured: set one with --coordinator".to_owned());
        }
        for url in self.coordinators.iter().chain(&self.url).chain(&self.proxy.public_url) {
            microtome_client::check_address(url).map_err(|error| NodeError::Config(error.to_string()))?;
        }
        self.auth.own_keys().map_err(|error| NodeError::Config(error.to_string()))?;
        let texts = self.name.iter().chain(&self.zone).chain(self.labels.iter().flat_map(|(key, value)| [key, value]));
        if texts.clone().any(|text| text.len() > NAME_LEN_MAX) || self.all_labels().len() > LABELS_MAX {
            return reject(format!(
                "a node can have at most {LABELS_MAX} labels, and its name, zone and labels are limited to \
                 {NAME_LEN_MAX} bytes each"
            ));
        }
        Ok(())
    }

    /// Runs all configuration checks of a startup, including those of keys, certificates and the listen address. Does
    /// not change the data folder. May block on a DNS lookup.
    ///
    /// # Errors
    /// [`NodeError::Config`], [`NodeError::Exposed`].
    pub fn check_start(&self) -> Result<(), NodeError> {
        self.check()?;
        let (auth, _) = self.auth_and_tls(&self.listen)?;
        // The host name may resolve only on the machine that the configuration is for.
        let Some(address) = self.listen.to_socket_addrs().ok().and_then(|mut all| all.next()) else { return Ok(()) };
        auth.check_address(address.ip()).map_err(NodeError::Exposed)?;
        self.url_at(address).map(|_| ())
    }

    /// The node's base URL when it listens on `address`.
    pub(crate) fn url_at(&self, address: SocketAddr) -> Result<String, NodeError> {
        match &self.url {
            Some(url) => microtome_client::check_address(url).map_err(|error| NodeError::Config(error.to_string())),
            None if address.ip().is_unspecified() => Err(NodeError::Config(format!(
                "cannot derive this node's URL from the listen address {address}: set it with --url"
            ))),
            None => Ok(format!("http://{address}")),
        }
    }

    /// Returns the configured labels plus the built-in ones for the public URL, the upload check, the machine and the
    /// file system.
    pub(crate) fn all_labels(&self) -> BTreeMap<String, String> {
        let public = self.proxy.public_url.as_ref().map(|url| url.trim_end_matches('/').to_owned());
        let public = public.map(|url| (proxy::PUBLIC_URL_LABEL.to_owned(), url));
        let mut labels: BTreeMap<_, _> = self.labels.clone().into_iter().chain(public).collect();
        if self.checks.is_some() {
            labels.insert(UPLOAD_CHECK_LABEL.to_owned(), "true".to_owned());
        } else {
            labels.remove(UPLOAD_CHECK_LABEL);
        }
        for (name, value) in [(MACHINE_LABEL, machine_id()), (FILE_SYSTEM_LABEL, self.file_system_id())] {
            if labels.len() < LABELS_MAX
                && let Some(value) = value
            {
                labels.entry(name.to_owned()).or_insert(value);
            }
        }
        labels
    }

    /// Returns all data folders.
    pub fn data_folders(&self) -> Vec<PathBuf> {
        [&self.data_dir].into_iter().chain(&self.folder.others).cloned().collect()
    }

    pub(crate) fn set_data_folders(&mut self, folders: &[PathBuf]) {
        if let Some((first, others)) = folders.split_first() {
            self.data_dir.clone_from(first);
            self.folder.others = others.to_vec();
        }
    }

    /// Returns `None` if there are several.
    fn file_system_id(&self) -> Option<String> {
        let of = |folder: &PathBuf| crate::storage::disk::local_file_system_id(folder).ok();
        let id =
            of(&self.data_dir).filter(|id| self.folder.others.iter().all(|other| of(other).as_ref() == Some(id)))?;
        Some(format!("{}/{id}", machine_id()?))
    }

    pub(crate) fn name_or_host(&self) -> String {
        let host = || rustix::system::uname().nodename().to_string_lossy().into_owned();
        self.name.clone().unwrap_or_else(host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> Config {
        Config {
            listen: "127.0.0.1:0".to_owned(),
            url: None,
            data_dir: PathBuf::from("/nowhere"),
            coordinators: vec!["http://127.0.0.1:7400".to_owned()],
            name: None,
            zone: None,
            labels: BTreeMap::new(),
            auth: token::Settings::of_secret("a secret of some length"),
            tls: tls::Settings::default(),
            proxy: proxy::Settings::default(),
            traces: None,
            reserve_bytes: None,
            uploads_expire_after: None,
            checks: None,
            dicom: DicomConfig::default(),
            archives: Default::default(),
            sources: Default::default(),
            runs_max: 2,
            programs: ProgramSettings::default(),
            scrub_bytes_per_s: 0,
            scrub_keeps_up: false,
            scrub_every: Duration::ZERO,
            folder: FolderOptions::default(),
        }
    }

    #[test]
    fn invalid_settings_are_rejected_with_a_hint() {
        assert!(config().check().is_ok());
        for (bad, word) in [
            (Config { coordinators: vec![], ..config() }, "--coordinator"),
            (Config { coordinators: vec!["not an address".to_owned()], ..config() }, "not an address"),
            (Config { auth: token::Settings::of_secret("short"), ..config() }, "secret"),
            (Config { name: Some("x".repeat(300)), ..config() }, "name"),
        ] {
            let text = bad.check().unwrap_err().to_string();
            assert!(text.contains(word), "{text}");
        }
    }

    #[test]
    fn debug_output_omits_the_secret() {
        assert!(!format!("{:?}", config()).contains("a secret"));
    }

    #[test]
    fn a_wildcard_listen_address_requires_a_url() {
        let everywhere: SocketAddr = "0.0.0.0:7500".parse().unwrap();
        assert!(config().url_at(everywhere).unwrap_err().to_string().contains("--url"));
        let named = Config { url: Some("http://node-1:7500/".to_owned()), ..config() };
        assert_eq!(named.url_at(everywhere).unwrap(), "http://node-1:7500");
        assert_eq!(config().url_at("127.0.0.1:7500".parse().unwrap()).unwrap(), "http://127.0.0.1:7500");
    }
}
