//! Coordinator configuration and its validation.

use crate::{
    AlertSettings, ArchivePolicy, CoordinatorError, RaftSettings, backup::SavedConfiguration,
    control::notifications::NotificationSender, core::laboratory::sources::roots::SourceRoot, login::AccountSettings,
    raft::RaftGroup,
};
use microtome_data_folders::mount_check::RequireMount;
use microtome_incoming_http::{Auth, Reloadable, Tls, traces::TraceSettings};
use microtome_proto::{
    CoordinatorId,
    limits::{AUDIT_MAX, COORDINATORS_MAX, NAME_LEN_MAX, PASSWORD_LEN_MAX, PASSWORD_LEN_MIN, POPULATION_MAX},
    proxy, tls, token,
};
use std::{
    collections::BTreeMap,
    net::{SocketAddr, ToSocketAddrs as _},
    path::PathBuf,
};

/// Allowed range of `election_timeout_ms`.
const ELECTION_TIMEOUT_MS_MIN: u64 = 200;
const ELECTION_TIMEOUT_MS_MAX: u64 = 60_000;
/// Storing a file of the audit log adds entries, so it must take more than these.
const AUDIT_ENTRIES_MIN: u64 = 20;

/// Configuration of a coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Coordinator id, starting at 1.
    pub id: CoordinatorId,
    /// The commit that the program was built from.
    pub commit: &'static str,
    /// `HOST:PORT` to listen on; port 0 lets the system choose.
    pub listen: String,
    /// Base URL at which others reach this coordinator. Defaults to its entry in `coordinators`, or else to `http://`
    /// and the bound address.
    pub url: Option<String>,
    /// Data folder.
    pub data_dir: PathBuf,
    /// Base URLs of all coordinators, including this one. Empty for a single coordinator.
    pub coordinators: BTreeMap<CoordinatorId, String>,
    /// The cluster's name, the same on every server.
    pub cluster_name: String,
    /// Token verification settings, the same on every server. If none are set, authentication is off and the server
    /// only listens on loopback.
    pub auth: token::Settings,
    /// Lets it start without authentication on a data folder that has had it.
    pub without_authentication: bool,
    /// The spaces of `[[dicom.senders]]`, for which nodes may store series.
    pub dicom_spaces: std::collections::BTreeSet<String>,
    /// TLS settings.
    pub tls: tls::Settings,
    /// Names that the operator adds to certificates.
    pub certificate_names: crate::CertificateNames,
    /// Reverse proxy settings.
    pub proxy: proxy::Settings,
    /// Whether other programs are answered through the relay instead of being redirected to nodes.
    pub relay: bool,
    /// Export of traces. `None` disables them.
    pub traces: Option<TraceSettings>,
    /// Password of the first user, the same on every coordinator. Random by default.
    pub first_password: Option<token::Secret>,
    /// Mount that the data folder requires. By default, an empty folder is rejected if the machine is configured to
    /// mount a disk there and has not done so.
    pub require_mount: Option<RequireMount>,
    /// The same on every coordinator.
    pub raft: RaftSettings,
    /// The configuration to include in backups.
    pub configuration: Reloadable<SavedConfiguration>,
    /// Interval between node heartbeats, in milliseconds.
    pub heartbeat_ms: u64,
    /// Milliseconds without a heartbeat after which no new data is placed on a node.
    pub unreachable_after_ms: u64,
    /// Milliseconds without a heartbeat after which a node's replicas no longer count.
    pub down_after_ms: u64,
    /// Milliseconds without a heartbeat after which all of a node's replicas are recreated elsewhere. Until then, only
    /// materials with a single remaining replica are cloned.
    pub repair_after_ms: u64,
    /// Default number of replicas per material.
    pub population: u32,
    /// Maximum number of concurrent clones in the cluster.
    pub copies_max: usize,
    /// Maximum number of concurrent clones to one node.
    pub copies_per_node_max: usize,
    /// Maximum number of concurrent runs per user. 0 means no limit.
    pub runs_per_user_max: usize,
    /// Number of audit log entries in the cluster state above which the oldest move to a file.
    pub audit_entries_max: u64,
    /// How long the trash keeps files, in seconds.
    pub keep_deleted_s: u64,
    /// Notification settings.
    pub messages: NotificationSettings,
    /// Account settings.
    pub accounts: AccountSettings,
    /// When alerts begin, and who is told.
    pub alerts: AlertSettings,
    /// Which materials go to which archive.
    pub archives: Vec<ArchivePolicy>,
    /// Where sources may lie.
    pub source_roots: Reloadable<Vec<SourceRoot>>,
}

/// Settings for e-mail and webhook notifications.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NotificationSettings {
    /// The mail server; without one no e-mail is sent.
    pub smtp: Option<Smtp>,
    /// Allowed recipient domains. Empty allows all.
    pub mail_domains: Vec<String>,
    /// Allowed webhook URL prefixes, each with a slash after the host. Empty disables webhooks.
    pub webhooks: Vec<String>,
    /// Template for the e-mail subject.
    pub subject: Option<String>,
    /// Template for the e-mail body.
    pub text: Option<String>,
}

/// A mail server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Smtp {
    /// `smtp://[USER:PASSWORD@]HOST:PORT`. A password needs STARTTLS, `smtps://` for implicit TLS, or `?tls=none`.
    pub url: token::Secret,
    /// Sender address.
    pub from: String,
    /// Name sent in `EHLO`. Defaults to the machine's host name.
    pub hello: Option<String>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            dicom_spaces: Default::default(),
            without_authentication: Default::default(),
            id: 1,
            relay: false,
            certificate_names: Default::default(),
            commit: "unknown",
            listen: "127.0.0.1:7400".to_owned(),
            url: None,
            data_dir: PathBuf::from("microtome-data/coordinator-1"),
            coordinators: BTreeMap::new(),
            cluster_name: "microtome".to_owned(),
            auth: token::Settings::default(),
            tls: tls::Settings::default(),
            proxy: proxy::Settings::default(),
            traces: None,
            first_password: None,
            require_mount: None,
            raft: RaftSettings::default(),
            configuration: Reloadable::default(),
            heartbeat_ms: 1_000,
            unreachable_after_ms: 3_000,
            down_after_ms: 10_000,
            repair_after_ms: 600_000,
            population: 2,
            copies_max: 256,
            copies_per_node_max: 8,
            runs_per_user_max: 0,
            audit_entries_max: AUDIT_MAX,
            keep_deleted_s: microtome_proto::limits::TRASH_KEPT_S,
            messages: NotificationSettings::default(),
            accounts: AccountSettings::default(),
            alerts: AlertSettings::default(),
            archives: Vec::new(),
            source_roots: Reloadable::default(),
        }
    }
}

impl NotificationSettings {
    fn check(&self) -> Result<(), CoordinatorError> {
        let reject = |text: String| Err(CoordinatorError::Config(text));
        if let Some(smtp) = &self.smtp {
            let url = smtp.url.as_str();
            let is_host = |name: &String| {
                !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
            };
            if let Some(hello) = smtp.hello.as_ref().filter(|hello| !is_host(hello)) {
                return reject(format!(
                    "smtp_hello: '{hello}' is not a valid host name: use one like node-1.lab.example"
                ));
            }
            if !url.starts_with("smtp://") && !url.starts_with("smtps://") {
                return reject("smtp must be smtp://HOST:PORT or smtps://HOST:PORT".to_owned());
            }
            if smtp.from.parse::<lettre::message::Mailbox>().is_err() {
                return reject(format!("smtp_from: '{}' is not a valid e-mail address", smtp.from));
            }
        }
        let has_path = |url: &String| {
            let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
            rest.and_then(|rest| rest.split_once('/')).is_some_and(|(host, _)| !host.is_empty() && !host.contains('@'))
        };
        match self.webhooks.iter().find(|url| !has_path(url)) {
            Some(url) => {
                reject(format!("webhooks: '{url}' must start with https://HOST/, including the slash after the host"))
            }
            None => Ok(()),
        }
    }
}

impl Config {
    /// Validates the settings. Errors name the offending key.
    ///
    /// # Errors
    /// [`CoordinatorError::Config`].
    pub fn check(&self) -> Result<(), CoordinatorError> {
        let reject = |text: String| Err(CoordinatorError::Config(text));
        if self.id == 0 {
            return reject("id is 0: coordinators are numbered from 1".to_owned());
        }
        if !self.coordinators.is_empty() && !self.coordinators.contains_key(&self.id) {
            let known: Vec<String> = self.coordinators.keys().map(u64::to_string).collect();
            return reject(format!(
                "id is {}, but coordinators lists only {}: use one of these ids, or add this server to the list on \
                 every server",
                self.id,
                known.join(", ")
            ));
        }
        if self.coordinators.len() > COORDINATORS_MAX {
            return reject(format!(
                "coordinators lists more than {COORDINATORS_MAX} servers: three or five are recommended"
            ));
        }
        for url in self.coordinators.values().chain(&self.url) {
            check_url(url)?;
        }
        if let Some(url) = &self.proxy.public_url
            && !is_public_url(url)
        {
            return reject(format!("'{url}' is not a valid public URL: use https://HOST or https://HOST/PATH"));
        }
        self.check_page_path()?;
        let mut urls: Vec<&str> = self.coordinators.values().map(|url| url.trim_end_matches('/')).collect();
        urls.sort_unstable();
        if urls.windows(2).any(|pair| pair[0] == pair[1]) {
            return reject("coordinators lists the same address twice".to_owned());
        }
        if self.cluster_name.is_empty() || self.cluster_name.len() > NAME_LEN_MAX {
            return reject(format!("the cluster name must be 1 to {NAME_LEN_MAX} bytes long"));
        }
        self.auth.check().map_err(|error| CoordinatorError::Config(error.to_string()))?;
        self.tls.check(self.auth.is_on()).map_err(|error| CoordinatorError::Config(error.to_owned()))?;
        if let Some(password) = &self.first_password
            && !(PASSWORD_LEN_MIN..=PASSWORD_LEN_MAX).contains(&password.as_str().len())
        {
            return reject(format!(
                "first_password_file: the password must be {PASSWORD_LEN_MIN} to {PASSWORD_LEN_MAX} bytes long"
            ));
        }
        let timeout = self.raft.election_ms_max;
        if !(ELECTION_TIMEOUT_MS_MIN..=ELECTION_TIMEOUT_MS_MAX).contains(&timeout) {
            return reject(format!(
                "election_timeout_ms is {timeout}: it must be {ELECTION_TIMEOUT_MS_MIN} to {ELECTION_TIMEOUT_MS_MAX}"
            ));
        }
        if let Some(address) = self.alerts.to.iter().find(|address| address.parse::<lettre::Address>().is_err()) {
            return reject(format!("'to' under [alerts]: '{address}' is not a valid e-mail address"));
        }
        if !self.alerts.to.is_empty() && self.messages.smtp.is_none() {
            return reject("'to' under [alerts] needs a mail server: set 'smtp' under [messages]".to_owned());
        }
        if self.heartbeat_ms == 0 || self.heartbeat_ms >= self.unreachable_after_ms {
            return reject(format!(
                "heartbeat_ms is {}, unreachable_after_ms is {}: the first must be smaller, and not 0",
                self.heartbeat_ms, self.unreachable_after_ms
            ));
        }
        if self.unreachable_after_ms > self.down_after_ms {
            return reject(format!(
                "unreachable_after_ms is {}, down_after_ms is {}: the first must not be larger",
                self.unreachable_after_ms, self.down_after_ms
            ));
        }
        if self.down_after_ms > self.repair_after_ms {
            return reject(format!(
                "down_after_ms is {}, repair_after_ms is {}: the first must not be larger",
                self.down_after_ms, self.repair_after_ms
            ));
        }
        if self.copies_max == 0 || self.copies_per_node_max == 0 {
            return reject(
                "copies_max and copies_per_node_max must be at least 1, or lost replicas cannot be replaced".to_owned(),
            );
        }
        if self.audit_entries_max < AUDIT_ENTRIES_MIN {
            return reject(format!(
                "audit_entries_max is {}: it must be at least {AUDIT_ENTRIES_MIN}",
                self.audit_entries_max
            ));
        }
        self.messages.check()?;
        self.accounts.check(self.messages.smtp.is_some()).map_err(CoordinatorError::Config)?;
        if !(1..=POPULATION_MAX).contains(&self.population) {
            return reject(format!("population is {}: it must be 1 to {POPULATION_MAX}", self.population));
        }
        Ok(())
    }

    /// Runs all startup checks of the configuration, including keys, certificates and the listen address. Does not
    /// access the data folder. May block on a DNS lookup.
    ///
    /// # Errors
    /// [`CoordinatorError::Config`], [`CoordinatorError::Unprotected`].
    pub fn check_start(&self) -> Result<(), CoordinatorError> {
        self.check()?;
        let auth = Auth::new(&self.auth).map_err(|error| CoordinatorError::Config(error.to_string()))?;
        let tls = Tls::open(&self.tls, &self.auth, [self.listen.as_str()]);
        tls.map_err(|error| CoordinatorError::Config(error.to_string()))?;
        // The host name may only resolve on the server's own machine.
        let Some(address) = self.listen.to_socket_addrs().ok().and_then(|mut all| all.next()) else { return Ok(()) };
        auth.check_address(address.ip()).map_err(CoordinatorError::Unprotected)?;
        self.members(address).map(|_| ())
    }

    /// Returns the base URLs of all coordinators, including this one, which listens on `bound`.
    pub(crate) fn members(&self, bound: SocketAddr) -> Result<BTreeMap<CoordinatorId, String>, CoordinatorError> {
        if !self.coordinators.is_empty() {
            let plain = |url: &String| url.trim_end_matches('/').to_owned();
            return Ok(self.coordinators.iter().map(|(id, url)| (*id, plain(url))).collect());
        }
        let url = match &self.url {
            Some(url) => url.trim_end_matches('/').to_owned(),
            None if bound.ip().is_unspecified() => {
                return Err(CoordinatorError::Config(format!(
                    "cannot derive this server's URL from the listen address {bound}: set its url"
                )));
            }
            None => format!("http://{bound}"),
        };
        Ok(BTreeMap::from([(self.id, url)]))
    }
}

/// Whether `text` is an HTTP(S) URL without path, query, fragment or credentials.
pub(crate) fn is_base_url(text: &str) -> bool {
    reqwest::Url::parse(text).is_ok_and(|url| {
        let bare = url.path() == "/" && url.query().is_none() && url.fragment().is_none();
        let anonymous = url.username().is_empty() && url.password().is_none();
        matches!(url.scheme(), "http" | "https") && url.host().is_some() && bare && anonymous
    })
}

/// As [`is_base_url`], for an address that clients get. It may have a path.
pub(crate) fn is_public_url(text: &str) -> bool {
    let path = proxy::path_of(text);
    text.trim_end_matches('/').strip_suffix(path).is_some_and(is_base_url) && proxy::check_base_path(path).is_ok()
}

fn check_url(url: &str) -> Result<(), CoordinatorError> {
    if is_base_url(url) {
        return Ok(());
    }
    Err(CoordinatorError::Config(format!("'{url}' is not a valid server address: use http://HOST:PORT")))
}

impl Config {
    /// Builds the clients that send messages. A coordinator starts without one that fails, and `status` tells of it.
    ///
    /// # Errors
    /// [`CoordinatorError::Config`].
    pub fn check_clients(&self) -> Result<(), CoordinatorError> {
        NotificationSender::new(self, String::new()).defect().cloned().map(CoordinatorError::Config).map_or(Ok(()), Err)
    }

    /// The page is served only below the path of a `public_url`, so links must not lead anywhere else.
    fn check_page_path(&self) -> Result<(), CoordinatorError> {
        let Some(url) = &self.accounts.url else { return Ok(()) };
        let public_urls = self.proxy.public_url.iter().chain(self.proxy.coordinators.values());
        let paths: Vec<_> = public_urls.map(|public| proxy::path_of(public)).collect();
        let path = proxy::path_of(url);
        if paths.contains(&path) || (paths.is_empty() && path.is_empty()) {
            return Ok(());
        }
        Err(CoordinatorError::Config(format!(
            "url: '{url}' has another path than the coordinators' 'public_url': give both the same path"
        )))
    }

    /// A server's `url` may begin with `http://` although the server has TLS. People must not be sent there.
    fn own_page_url(&self, group: &RaftGroup) -> String {
        let url = group.peers().url(group.id(), None).unwrap_or_default();
        let has_tls = self.auth.is_on() || self.tls.certificate.is_some();
        if has_tls && !tls::is_loopback(&url) { tls::to_https(&url).into_owned() } else { url }
    }

    /// Returns the address of the web page, with a slash at its end.
    pub(crate) fn page_url(&self, group: &RaftGroup) -> String {
        let configured = self.accounts.url.as_ref().or(self.proxy.public_url.as_ref()).cloned();
        let url = configured.unwrap_or_else(|| self.own_page_url(group));
        format!("{}/", url.trim_end_matches('/'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_message(change: impl FnOnce(&mut Config)) -> String {
        let mut config = Config::default();
        change(&mut config);
        config.check().unwrap_err().to_string()
    }

    #[test]
    fn validation_errors_name_the_key() {
        Config::default().check().unwrap();
        assert!(
            error_message(|config| config.coordinators = BTreeMap::from([(2, "http://a:1".into())]))
                .contains("id is 1")
        );
        assert!(error_message(|config| config.url = Some("a:1".into())).contains("'a:1'"));
        assert!(error_message(|config| config.url = Some("http://a:1/deep".into())).contains("deep"));
        assert!(error_message(|config| config.population = 17).contains("population is 17"));
        assert!(error_message(|config| config.heartbeat_ms = 5_000).contains("heartbeat_ms is 5000"));
        assert!(error_message(|config| config.down_after_ms = 5).contains("down_after_ms is 5"));
        assert!(error_message(|config| config.auth = token::Settings::of_secret("short")).contains("secret"));
        assert!(error_message(|config| config.tls.between_servers = Some(tls::BetweenServers::On)).contains("secret"));
        assert!(error_message(|config| config.audit_entries_max = 3).contains("audit_entries_max is 3"));
        let twice = BTreeMap::from([(1, "http://a:1".into()), (2, "http://a:1/".into())]);
        assert!(error_message(|config| config.coordinators = twice).contains("twice"));
    }

    #[test]
    fn a_single_coordinator_derives_its_url_from_the_listen_address() {
        let members = |listen: &str| Config::default().members(listen.parse().unwrap());
        assert_eq!(members("127.0.0.1:7400").unwrap()[&1], "http://127.0.0.1:7400");
        assert!(members("0.0.0.0:7400").is_err());
    }
}
