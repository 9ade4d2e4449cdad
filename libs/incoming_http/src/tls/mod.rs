//! TLS: a server's certificate, the certificates that it trusts, and which requests must be encrypted.
//!
//! A server with a certificate accepts plain HTTP and TLS on one port ([`accept`]). A cluster with a secret needs no
//! TLS configuration, because its certificate authority is derived from the secret ([`authority`]).
//!
//! Tokens identify callers ([`crate::auth`]); TLS keeps them from being read in transit. There is no negotiation that
//! an attacker could downgrade. With `between_servers = "on"`, the default with a secret, servers convert every cluster
//! URL to `https` on the same port and never fall back. The cluster state, heartbeats and configuration keep the URLs
//! as written. `prefer` and `off` are explicit settings for upgrades, which a server never chooses automatically.

mod accept;
mod authority;
mod cross_signing;
pub(crate) mod files;
pub(crate) mod node_certificates;
mod page_redirect;
mod require_tls;
mod resolver;
mod self_check;
#[cfg(test)]
mod tests;
mod trust;

pub use accept::{AcceptedStream, Acceptor};
pub(crate) use authority::authority_fingerprint;
pub use node_certificates::CertificateKey;
pub use page_redirect::redirect_page;
pub use require_tls::require_tls;
pub use self_check::check_own_certificate;
pub use trust::Peer;

use authority::Authority;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use microtome_proto::{
    Timestamp,
    tls::{BetweenServers, Settings, to_https},
    token,
};
use resolver::CertificateResolver;
use rustls::{
    ClientConfig, RootCertStore,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::CertificateDer,
};
use std::{borrow::Cow, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;
use trust::TrustStore;

/// Interval for reloading certificate files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(5);
/// Host names included in every certificate, for local clients.
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// An invalid certificate, key or TLS setting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

/// A server's certificates. Clones share them.
#[derive(Clone)]
pub struct Tls {
    resolver: Option<Arc<CertificateResolver>>,
    acceptor: Option<Acceptor>,
    trust: Arc<TrustStore>,
    between: BetweenServers,
    authorities: Arc<[Arc<Authority>]>,
}

impl Tls {
    /// Sets up TLS for a server that is reached at `addresses` (URLs or socket addresses). Reads the configured files.
    ///
    /// # Errors
    /// Fails if a key or file is invalid.
    pub fn open<'a>(
        settings: &Settings,
        auth: &token::Settings,
        addresses: impl IntoIterator<Item = &'a str>,
    ) -> Result<Self, TlsError> {
        Self::open_protected(settings, auth, auth.is_on(), addresses)
    }

    /// Like [`Self::open`]. With `is_protected`, a node uses TLS although it has no secret.
    ///
    /// # Errors
    /// Fails if a key or file is invalid.
    pub fn open_protected<'a>(
        settings: &Settings,
        auth: &token::Settings,
        is_protected: bool,
        addresses: impl IntoIterator<Item = &'a str>,
    ) -> Result<Self, TlsError> {
        settings.check(is_protected).map_err(|error| TlsError(error.to_owned()))?;
        let authorities: Vec<_> = Authority::all(auth)?.into_iter().map(Arc::new).collect();
        let mut own = RootCertStore::empty();
        for authority in &authorities {
            own.add(authority.certificate().clone()).map_err(|error| TlsError(error.to_string()))?;
        }
        let keys = auth.verifying_keys.as_deref();
        let trust = TrustStore::new(own, keys, settings.ca_file.as_deref(), settings.certificate.is_some())?;
        let resolver = match (&settings.certificate, authorities.first().cloned()) {
            (Some(files), _) => Some(CertificateResolver::from_files(files.clone())?),
            (None, Some(authority)) => {
                let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
                let short = machine.split('.').next().unwrap_or_default().to_owned();
                let addresses = addresses.into_iter().chain(LOCAL_HOSTS).map(str::to_owned).chain([machine, short]);
                let hosts = authority::hosts(addresses);
                Some(CertificateResolver::from_authority(authority, hosts)?)
            }
            (None, None) if is_protected => Some(CertificateResolver::self_signed()?),
            (None, None) => None,
        };
        let resolver = resolver.map(Arc::new);
        let acceptor = resolver.clone().map(Acceptor::new).transpose()?;
        let between = settings.between_servers(is_protected);
        Ok(Self { resolver, acceptor, trust: Arc::new(trust), between, authorities: authorities.into() })
    }

    /// Adds a name to a certificate that this server issues itself.
    pub fn add_host(&self, name: &str) {
        if let Some(resolver) = &self.resolver
            && let Some(host) = host_of(name)
        {
            resolver.add_host(host);
        }
    }

    /// Returns the TLS acceptor, if there is a certificate.
    pub fn acceptor(&self) -> Option<Acceptor> {
        self.acceptor.clone()
    }

    /// Returns the configuration for requests to other servers.
    ///
    /// # Errors
    /// Fails if the cryptography provider does not support the default TLS versions.
    pub fn client_config(&self, peer: Peer) -> Result<ClientConfig, TlsError> {
        let config = ClientConfig::builder_with_provider(Arc::new(provider())).with_safe_default_protocol_versions();
        let config = config.map_err(|error| TlsError(error.to_string()))?.dangerous();
        let verifier = trust::PeerVerifier { trust: Arc::clone(&self.trust), peer };
        Ok(config.with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
    }

    /// Returns when the operator's certificate expires, if there is one.
    pub fn certificate_expires_at(&self) -> Option<Timestamp> {
        self.resolver.as_ref()?.expires_at()
    }

    /// Whether requests to other servers use TLS even for `http` URLs.
    pub fn encrypts(&self) -> bool {
        self.between.encrypts()
    }

    /// Returns the URL to use for a request to another server.
    pub fn request_url<'u>(&self, url: &'u str) -> Cow<'u, str> {
        if self.encrypts() { to_https(url) } else { Cow::Borrowed(url) }
    }

    /// Reloads the certificate and authority files until `stop` is cancelled.
    pub async fn watch_files(self, stop: CancellationToken) {
        let follow = async {
            let mut failed = None;
            loop {
                tokio::time::sleep(RELOAD_INTERVAL).await;
                let own = self.clone();
                let read = tokio::task::spawn_blocking(move || own.reload()).await;
                let failure = read.ok().and_then(Result::err);
                // Log each error only once.
                if let Some(error) = failure.as_ref().filter(|_| failure != failed) {
                    tracing::warn!(%error, "cannot read the certificates, keeping the previous ones");
                }
                failed = failure;
            }
        };
        stop.run_until_cancelled(follow).await;
    }

    fn reload(&self) -> Result<(), TlsError> {
        let authorities = self.trust.reload();
        if let Some(resolver) = &self.resolver
            && resolver.reload(|key| self.encrypts() && self.knows_issuer(key))?
        {
            tracing::info!("loaded a new server certificate");
        }
        authorities
    }
}

/// Plain HTTP, with no trusted authorities.
impl Default for Tls {
    fn default() -> Self {
        Self {
            resolver: None,
            acceptor: None,
            trust: Arc::new(TrustStore::empty()),
            between: BetweenServers::Off,
            authorities: Arc::default(),
        }
    }
}

/// Returns the certificate of the cluster's authority in PEM, for browsers and other clients. `None` without a secret
/// or key. That of `previous_secret` follows it, so that clients trust the servers at each step of a rotation.
///
/// # Errors
/// Fails if the key is invalid.
pub fn authority_pem(auth: &token::Settings) -> Result<Option<String>, TlsError> {
    let all = Authority::all(auth)?;
    let previous = all.last().filter(|_| auth.previous_secret.is_some());
    Ok(all.first().map(|first| [first].into_iter().chain(previous).map(Authority::pem).collect()))
}

/// Returns the host of a URL or an address, as a certificate has it.
pub fn host_of(address: &str) -> Option<String> {
    authority::hosts([address]).pop()
}

/// Encodes a certificate.
pub fn to_pem(der: &CertificateDer<'_>) -> String {
    let text = BASE64_STANDARD.encode(der);
    let lines: Vec<_> = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}

fn provider() -> CryptoProvider {
    aws_lc_rs::default_provider()
}
