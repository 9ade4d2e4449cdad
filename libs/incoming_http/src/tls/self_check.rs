//! Finds an operator's certificate that would cut its server off from the others.

use super::{Peer, Tls, TlsError, host_of};
use microtome_proto::{tls::Settings, token};
use rustls::{
    CertificateError, Error,
    pki_types::{ServerName, UnixTime},
    sign::CertifiedKey,
};
use std::{net::Ipv4Addr, time::SystemTime};

pub(super) const UNKNOWN_ISSUER_REMEDY: &str =
    "Put its authority into 'ca_file', and any intermediate certificates after it in its own file";

impl Tls {
    /// The issuer is verified before the name, so any name will do.
    pub(super) fn knows_issuer(&self, key: &CertifiedKey) -> bool {
        let [own, intermediates @ ..] = &key.cert[..] else { return false };
        let name = ServerName::from(Ipv4Addr::LOCALHOST);
        let verdict = self.trust.check(Peer::Server, own, intermediates, &name, &[], UnixTime::now());
        !matches!(verdict, Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)))
    }
}

/// Verifies `certificate_file` as a server with the same settings does when it calls `url`.
///
/// # Errors
/// Says why that server would refuse the certificate.
pub fn check_own_certificate(settings: &Settings, auth: &token::Settings, url: &str) -> Result<(), TlsError> {
    let Some(files) = &settings.certificate else { return Ok(()) };
    let tls = Tls::open_protected(settings, auth, true, [])?;
    if let Some(resolver) = &tls.resolver
        && let Ok(name) = ServerName::try_from(host_of(url).unwrap_or_default())
        && let [own, intermediates @ ..] = &resolver.at(SystemTime::now()).cert[..]
        && let Err(error) = tls.trust.check(Peer::Server, own, intermediates, &name, &[], UnixTime::now())
    {
        let remedy = if error == Error::InvalidCertificate(CertificateError::UnknownIssuer) {
            UNKNOWN_ISSUER_REMEDY
        } else {
            "Get a valid certificate that has the host of that address, or change this server's 'url' to a name that the \
             certificate has"
        };
        let file = files.certificate.display();
        return Err(TlsError(format!(
            "the other servers call {url}, and would not trust {file} there: {error}. {remedy}"
        )));
    }
    Ok(())
}
