//! Verifies the certificates of other servers.
//!
//! A coordinator's certificate from the cluster's authority is accepted for any host, because it takes the secret. A
//! node's counts only for its hosts, and never for a coordinator. Other authorities (`ca_file` or the machine's) also
//! certify strangers, so for them the host must match.

use super::{TlsError, cross_signing, files, node_certificates::NODE_NAME, provider};
use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::WebPkiSupportedAlgorithms,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use std::{
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError, RwLock},
    time::{Duration, Instant},
};

/// Minimum interval between warnings about untrusted certificates.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Whom a connection is meant to reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    /// A coordinator.
    Coordinator,
    /// A node or a coordinator.
    Server,
    /// A node that may have no certificate yet. Nothing confidential may be sent to it.
    Unverified,
}

#[derive(Debug)]
pub(super) struct PeerVerifier {
    pub(super) trust: Arc<TrustStore>,
    pub(super) peer: Peer,
}

/// The currently trusted authorities.
#[derive(Debug)]
pub(super) struct TrustStore {
    /// The cluster's authorities from the configuration or a node's credential. `own` adds those from `keys`.
    fixed: parking_lot::Mutex<RootCertStore>,
    own: RwLock<Arc<RootCertStore>>,
    /// JWKS file of cluster keys. An authority cross-signed by one of them is trusted.
    keys: Option<PathBuf>,
    others: RwLock<Option<Arc<WebPkiServerVerifier>>>,
    file: Option<PathBuf>,
    algorithms: WebPkiSupportedAlgorithms,
    /// Time of the last warning.
    last_warning: Mutex<Option<Instant>>,
}

impl TrustStore {
    /// Trusts `fixed`, authorities cross-signed by `keys`, and those in `file`. Without a file, trusts the machine's
    /// roots if `machine` is set.
    pub(super) fn new(
        fixed: RootCertStore,
        keys: Option<&Path>,
        file: Option<&Path>,
        machine: bool,
    ) -> Result<Self, TlsError> {
        let others = match file {
            Some(file) => Some(host_verifier(files::roots(file)?)?),
            None if machine => Some(host_verifier(files::machine_roots()?)?),
            None => None,
        };
        let own = RwLock::new(Arc::new(with_keys(&fixed, keys)?));
        let (keys, file) = (keys.map(Path::to_owned), file.map(Path::to_owned));
        Ok(Self { fixed: fixed.into(), own, keys, others: RwLock::new(others), file, ..Self::empty() })
    }

    /// Trusts no certificates.
    pub(super) fn empty() -> Self {
        let none = Arc::new(RootCertStore::empty());
        Self {
            fixed: RootCertStore::empty().into(),
            own: RwLock::new(none),
            keys: None,
            others: RwLock::default(),
            file: None,
            algorithms: provider().signature_verification_algorithms,
            last_warning: Mutex::default(),
        }
    }

    /// Logs a rate-limited warning, because callers keep retrying.
    fn warn_untrusted(&self, name: &ServerName<'_>, error: &Error) {
        let mut last_warning = self.last_warning.lock().unwrap_or_else(PoisonError::into_inner);
        if last_warning.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *last_warning = Some(Instant::now());
            let server = name.to_str();
            tracing::warn!(%server, %error, "a server's certificate is not trusted: coordinators need the same secret or 'ca_file', and a node that has missed a rotation needs a new admission key");
        }
    }

    pub(super) fn check(
        &self,
        peer: Peer,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if peer == Peer::Unverified {
            return Ok(ServerCertVerified::assertion());
        }
        let parsed = ParsedCertificate::try_from(certificate)?;
        let own = Arc::clone(&self.own.read().unwrap_or_else(PoisonError::into_inner));
        let own = verify_server_cert_signed_by_trust_anchor(&parsed, &own, intermediates, now, self.algorithms.all);
        let others = self.others.read().unwrap_or_else(PoisonError::into_inner).clone();
        let is_node = ServerName::try_from(NODE_NAME).is_ok_and(|marker| verify_server_name(&parsed, &marker).is_ok());
        match (own, others) {
            _ if is_node && peer == Peer::Coordinator => Err(CertificateError::InvalidPurpose.into()),
            (Ok(()), _) if is_node => verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion()),
            (Ok(()), _) => Ok(ServerCertVerified::assertion()),
            // The cluster issued it, but it is invalid, so do not try other authorities.
            (Err(error), Some(_)) if error != CertificateError::UnknownIssuer.into() => Err(error),
            (Err(_), Some(others)) => others.verify_server_cert(certificate, intermediates, name, ocsp, now),
            (Err(error), None) => Err(error),
        }
    }

    pub(super) fn change_own(&self, change: impl FnOnce(&mut RootCertStore)) -> Result<(), TlsError> {
        let mut fixed = self.fixed.lock();
        change(&mut fixed);
        let own = with_keys(&fixed, self.keys.as_deref())?;
        *self.own.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(own);
        Ok(())
    }

    pub(super) fn reload(&self) -> Result<(), TlsError> {
        if self.keys.is_some() {
            self.change_own(|_| {})?;
        }
        let Some(file) = &self.file else { return Ok(()) };
        self.set_others(files::roots(file)?)
    }

    pub(super) fn set_others(&self, roots: RootCertStore) -> Result<(), TlsError> {
        let read = host_verifier(roots)?;
        *self.others.write().unwrap_or_else(PoisonError::into_inner) = Some(read);
        Ok(())
    }
}

fn with_keys(fixed: &RootCertStore, keys: Option<&Path>) -> Result<RootCertStore, TlsError> {
    let mut all = fixed.clone();
    if let Some(path) = keys {
        all.roots.extend(cross_signing::anchors(path, &files::read(path)?)?);
    }
    Ok(all)
}

fn host_verifier(roots: RootCertStore) -> Result<Arc<WebPkiServerVerifier>, TlsError> {
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(provider()));
    verifier.build().map_err(|error| TlsError(error.to_string()))
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let checked = self.trust.check(self.peer, certificate, intermediates, name, ocsp, now);
        checked.inspect_err(|error| self.trust.warn_untrusted(name, error))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signed, &self.trust.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signed, &self.trust.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}
