//! Provides the server's certificate.
//!
//! A certificate from the cluster's authority is valid for 14 days and is renewed by the first handshake after one day.
//! An operator's certificate is reloaded when its files change. Open connections are not affected.

use super::{TlsError, authority::Authority, files, provider, self_check::UNKNOWN_ISSUER_REMEDY};
use microtome_proto::{Timestamp, tls::CertificateFiles};
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use std::{
    fmt,
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, SystemTime},
};
use x509_cert::{Certificate, der::Decode as _};

/// Age at which an issued certificate is renewed.
const RENEW_AFTER: Duration = Duration::from_secs(86_400);
/// A certificate is also renewed if the clock goes back by more than this.
const CLOCK_SETBACK_MAX: Duration = Duration::from_secs(3600);

/// The current certificate and its source.
pub(super) struct CertificateResolver {
    source: CertificateSource,
    current: RwLock<(Arc<CertifiedKey>, SystemTime)>,
    /// A node's certificate from the leader, which only the operator's overrules.
    given: parking_lot::RwLock<Option<Arc<CertifiedKey>>>,
}

enum CertificateSource {
    Authority { authority: Arc<Authority>, hosts: parking_lot::Mutex<Vec<String>> },
    Files(CertificateFiles),
    SelfSigned,
}

impl CertificateSource {
    fn load(&self, now: SystemTime) -> Result<Arc<CertifiedKey>, TlsError> {
        match self {
            Self::Authority { authority, hosts } => authority.issue(&hosts.lock(), now).map(Arc::new),
            Self::SelfSigned => super::node_certificates::self_signed().map(Arc::new),
            Self::Files(files) => read(files).map(Arc::new),
        }
    }
}

impl CertificateResolver {
    pub(super) fn from_authority(authority: Arc<Authority>, hosts: Vec<String>) -> Result<Self, TlsError> {
        Self::new(CertificateSource::Authority { authority, hosts: hosts.into() })
    }

    pub(super) fn from_files(files: CertificateFiles) -> Result<Self, TlsError> {
        Self::new(CertificateSource::Files(files))
    }

    pub(super) fn self_signed() -> Result<Self, TlsError> {
        Self::new(CertificateSource::SelfSigned)
    }

    pub(super) fn set_given(&self, certificate: CertifiedKey) {
        if !matches!(self.source, CertificateSource::Files(_)) {
            *self.given.write() = Some(Arc::new(certificate));
        }
    }

    /// The next handshake gets a certificate with this host, if the cluster's authority issues it.
    pub(super) fn add_host(&self, host: String) {
        if let CertificateSource::Authority { hosts, .. } = &self.source
            && !hosts.lock().contains(&host)
        {
            hosts.lock().push(host);
            self.current.write().unwrap_or_else(PoisonError::into_inner).1 = SystemTime::UNIX_EPOCH;
        }
    }

    fn new(source: CertificateSource) -> Result<Self, TlsError> {
        let now = SystemTime::now();
        let first = source.load(now)?;
        Ok(Self { source, current: RwLock::new((first, now)), given: parking_lot::RwLock::default() })
    }

    /// Reloads the operator's files. Returns whether the certificate has changed.
    ///
    /// A chain whose issuer `is_known` is never replaced by one whose issuer is not.
    pub(super) fn reload(&self, is_known: impl Fn(&CertifiedKey) -> bool) -> Result<bool, TlsError> {
        let CertificateSource::Files(files) = &self.source else { return Ok(false) };
        let now = SystemTime::now();
        let read = self.source.load(now)?;
        let mut current = self.current.write().unwrap_or_else(PoisonError::into_inner);
        let changed = current.0.cert != read.cert;
        if changed && is_known(&current.0) && !is_known(&read) {
            return Err(TlsError(format!(
                "the issuer of {} is unknown. {UNKNOWN_ISSUER_REMEDY}",
                files.certificate.display()
            )));
        }
        *current = (read, now);
        Ok(changed)
    }

    /// Returns the earliest expiry in the operator's chain. `None` for the cluster's certificates, which are renewed.
    pub(super) fn expires_at(&self) -> Option<Timestamp> {
        let CertificateSource::Files(_) = &self.source else { return None };
        let current = self.at(SystemTime::now());
        let chain = current.cert.iter().filter_map(|der| Certificate::from_der(der).ok());
        let not_after = chain.map(|one| one.tbs_certificate().validity().not_after.to_unix_duration()).min()?;
        i64::try_from(not_after.as_millis()).ok().map(Timestamp::from_millis)
    }

    pub(super) fn at(&self, now: SystemTime) -> Arc<CertifiedKey> {
        if let Some(given) = self.given.read().clone() {
            return given;
        }
        let (current, issued) = self.current.read().unwrap_or_else(PoisonError::into_inner).clone();
        if matches!(self.source, CertificateSource::Files(_)) || !needs_renewal(issued, now) {
            return current;
        }
        match self.source.load(now) {
            Ok(next) => {
                *self.current.write().unwrap_or_else(PoisonError::into_inner) = (Arc::clone(&next), now);
                next
            }
            Err(error) => {
                tracing::warn!(%error, "cannot renew the certificate, keeping the previous one");
                current
            }
        }
    }
}

fn needs_renewal(issued: SystemTime, now: SystemTime) -> bool {
    match now.duration_since(issued) {
        Ok(age) => age > RENEW_AFTER,
        Err(back) => back.duration() > CLOCK_SETBACK_MAX,
    }
}

impl ResolvesServerCert for CertificateResolver {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.at(SystemTime::now()))
    }
}

impl fmt::Debug for CertificateResolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CertificateResolver").finish_non_exhaustive()
    }
}

fn read(source: &CertificateFiles) -> Result<CertifiedKey, TlsError> {
    let chain: Vec<CertificateDer<'static>> = files::certificates(&source.certificate)?;
    let named = |path: &std::path::Path, error: &dyn fmt::Display| TlsError(format!("{}: {error}", path.display()));
    let key = PrivateKeyDer::from_pem_slice(&files::read(&source.key)?)
        .map_err(|error| named(&source.key, &format!("not a private key in PEM format: {error}")))?;
    // This also fails if the key does not match the certificate.
    CertifiedKey::from_der(chain, key, &provider()).map_err(|error| named(&source.key, &error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::token::Settings;

    #[test]
    fn a_certificate_is_renewed_daily_and_when_the_clock_goes_back() {
        let authority = Authority::all(&Settings::of_secret("a secret of some length")).unwrap().remove(0);
        let resolver = CertificateResolver::from_authority(Arc::new(authority), vec!["localhost".to_owned()]).unwrap();
        let (first, begin) = resolver.current.read().unwrap().clone();
        let at = |after: Duration| resolver.at(begin + after);
        assert!(Arc::ptr_eq(&at(Duration::from_secs(3600)), &first));
        let second = at(RENEW_AFTER + Duration::from_secs(1));
        assert!(second.cert != first.cert);
        assert!(Arc::ptr_eq(&at(RENEW_AFTER + Duration::from_secs(2)), &second));
        assert!(resolver.at(begin - CLOCK_SETBACK_MAX).cert != second.cert);
    }

    #[test]
    fn certificate_files_are_reloaded_and_invalid_ones_are_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let (certificate, key) = (folder.path().join("c.pem"), folder.path().join("k.pem"));
        let put = || {
            let issued = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
            std::fs::write(&certificate, issued.cert.pem()).unwrap();
            std::fs::write(&key, issued.signing_key.serialize_pem()).unwrap();
            issued.cert.der().clone()
        };
        let is_served =
            |resolver: &CertificateResolver, der: &CertificateDer<'_>| resolver.at(SystemTime::now()).cert[0] == *der;
        let first = put();
        let resolver =
            CertificateResolver::from_files(CertificateFiles { certificate: certificate.clone(), key: key.clone() })
                .unwrap();
        assert!(is_served(&resolver, &first) && !resolver.reload(|_| true).unwrap());
        let second = put();
        assert!(resolver.reload(|_| true).unwrap() && is_served(&resolver, &second));
        let other = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        std::fs::write(&key, other.signing_key.serialize_pem()).unwrap();
        let error = resolver.reload(|_| true).unwrap_err().to_string();
        assert!(error.contains("k.pem") && is_served(&resolver, &second), "{error}");
        std::fs::write(&certificate, "nothing").unwrap();
        assert!(resolver.reload(|_| true).unwrap_err().to_string().contains("c.pem"));
    }
}
