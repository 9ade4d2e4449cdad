//! The cluster's certificate authority, derived from its secret.
//!
//! BLAKE3 derives a P-256 key (browsers do not support Ed25519). The name follows from that key, and the dates are
//! fixed. All coordinators get the same authority without communicating, even if started alone, and none stores the key
//! on disk.
//!
//! The authorities of `secret`, `previous_secret` and `signing_key_file` are all trusted, so rotating one takes the
//! same steps as for tokens. Nodes get [their certificates](super::node_certificates) from the leader.

use super::{TlsError, cross_signing, provider};
use microtome_proto::token::{Secret, Settings};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, date_time_ymd,
};
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, pem::PemObject as _},
    sign::CertifiedKey,
};
use std::{
    net::IpAddr,
    time::{Duration, SystemTime},
};

/// Key derivation context, which separates this use of the secret from others.
const CONTEXT: &str = "microtome 2026-11-27 certificate authority";
/// Attempts to derive a valid scalar. Each fails with a probability of 2^-32.
const ATTEMPTS_MAX: usize = 8;
/// PKCS#8 encoding of a P-256 key, without the final 32 key bytes.
const PKCS8_BEGIN: [u8; 35] = [
    0x30, 0x41, 0x02, 0x01, 0x00, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x08, 0x2a,
    0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, 0x04, 0x27, 0x30, 0x25, 0x02, 0x01, 0x01, 0x04, 0x20,
];
/// Validity of a server certificate. It is renewed long before.
const VALIDITY: Duration = Duration::from_secs(14 * 86_400);
/// Certificates are backdated by this much to allow for clock skew.
const BACKDATE: Duration = Duration::from_secs(86_400);

pub(super) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    /// For the authority of a signing key, its certificate signed by that key.
    cross_certificate: Option<CertificateDer<'static>>,
}

impl Authority {
    /// Returns the trusted authorities. The first one issues certificates. The secret's comes first, because all
    /// servers have it even while a signing key is being rolled out.
    pub(super) fn all(settings: &Settings) -> Result<Vec<Self>, TlsError> {
        let of_secret = |secret: &Secret| Self::derived(secret.as_str().as_bytes(), None);
        let of_key = |key: &Secret| {
            let key = PrivatePkcs8KeyDer::from_pem_slice(key.as_str().as_bytes());
            let key = key.map_err(|error| TlsError(error.to_string()))?;
            Self::derived(key.secret_pkcs8_der(), Some(&key))
        };
        let first = settings.secret.iter().map(of_secret).chain(settings.signing_key.iter().map(of_key));
        first.chain(settings.previous_secret.iter().map(of_secret)).collect()
    }

    fn derived(source: &[u8], signing_key: Option<&PrivatePkcs8KeyDer<'_>>) -> Result<Self, TlsError> {
        let key = key(source)
            .ok_or_else(|| TlsError("cannot derive a key from the secret: choose another secret".to_owned()))?;
        let mut params = CertificateParams::default();
        params.distinguished_name.remove(DnType::CommonName);
        params.distinguished_name.push(DnType::CommonName, format!("Microtome cluster {}", fingerprint(&key)));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // The same on all servers, whenever they were started.
        params.not_before = date_time_ymd(2025, 1, 1);
        params.not_after = date_time_ymd(2125, 1, 1);
        let cross_certificate = signing_key.map(|by| cross_signing::certificate(&params, &key, by)).transpose()?;
        let issuer = CertifiedIssuer::self_signed(params, key).map_err(|error| TlsError(error.to_string()))?;
        Ok(Self { issuer, cross_certificate })
    }

    pub(super) fn certificate(&self) -> &CertificateDer<'static> {
        self.issuer.der()
    }

    pub(super) fn pem(&self) -> String {
        self.issuer.pem()
    }

    /// A new key and its certificate for a server that is reached at `hosts`.
    pub(super) fn issue(&self, hosts: &[String], now: SystemTime) -> Result<CertifiedKey, TlsError> {
        let key = KeyPair::generate().map_err(|error| failed(&error))?;
        let chain = self.certify(&key, hosts, now)?;
        CertifiedKey::from_der(chain, PrivateKeyDer::from(key), &provider()).map_err(|error| failed(&error))
    }

    /// Returns the certificate chain for a public key.
    pub(super) fn certify(
        &self,
        key: &impl rcgen::PublicKeyData,
        hosts: &[String],
        now: SystemTime,
    ) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let mut params = CertificateParams::new(hosts).map_err(|error| failed(&error))?;
        params.distinguished_name.remove(DnType::CommonName);
        params.distinguished_name.push(DnType::CommonName, "Microtome server");
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.not_before = (now - BACKDATE).into();
        params.not_after = (now + VALIDITY).into();
        let certificate = params.signed_by(key, &self.issuer).map_err(|error| failed(&error))?;
        Ok([certificate.der()].into_iter().chain(&self.cross_certificate).cloned().collect())
    }
}

pub(super) fn failed(error: &dyn std::fmt::Display) -> TlsError {
    TlsError(format!("cannot issue a certificate: {error}"))
}

/// Lets people and browsers distinguish the authorities of different secrets.
fn fingerprint(key: &KeyPair) -> String {
    blake3::hash(key.public_key_raw()).to_hex()[..8].to_owned()
}

/// Names a secret as its authority's certificate does, which is public.
pub(crate) fn authority_fingerprint(secret: &Secret) -> Option<String> {
    key(secret.as_str().as_bytes()).as_ref().map(fingerprint)
}

fn key(source: &[u8]) -> Option<KeyPair> {
    let mut stream = blake3::Hasher::new_derive_key(CONTEXT).update(source).finalize_xof();
    (0..ATTEMPTS_MAX).find_map(|_| {
        let mut number = [0; 32];
        stream.fill(&mut number);
        let pkcs8 = [&PKCS8_BEGIN[..], &number].concat();
        KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8.into(), &PKCS_ECDSA_P256_SHA256).ok()
    })
}

/// Extracts the distinct, valid host names from URLs and listen addresses.
pub(super) fn hosts(addresses: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<String> {
    let mut all = Vec::new();
    for text in addresses {
        let text = text.as_ref();
        let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
        let authority = rest.split('/').next().unwrap_or_default();
        let host =
            authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).map_or(authority, |(host, _)| host);
        let host = if text.parse::<IpAddr>().is_ok() { text } else { host };
        let host = host.trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase();
        let is_wildcard = host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified());
        if !is_wildcard && ServerName::try_from(host.as_str()).is_ok() && !all.contains(&host) {
            all.push(host);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g\n\
                       -----END PRIVATE KEY-----\n";

    #[test]
    fn the_authority_is_determined_by_the_secret() {
        let of = |secret: &str| {
            let authority = Authority::all(&Settings::of_secret(secret)).unwrap().remove(0);
            (authority.issuer.key().public_key_raw().to_vec(), authority.issuer.key().serialize_der())
        };
        assert_eq!(of("a secret of some length"), of("a secret of some length"));
        assert_ne!(of("a secret of some length"), of("a secret of some lengtH"));
        // The derivation must never change, or servers of different versions would not trust each other.
        let fingerprint = blake3::hash(&of("a secret of some length").0).to_hex();
        assert_eq!(&fingerprint[..8], "0d9f3443");
    }

    #[test]
    fn the_secret_takes_precedence_over_the_signing_key() {
        let key = Settings { signing_key: Some(Secret::new(KEY)), ..Settings::default() };
        let secret = Settings::of_secret("a secret of some length");
        let both = Settings { previous_secret: Some(Secret::new("another secret of some length")), ..secret.clone() };
        let both = Settings { signing_key: key.signing_key.clone(), ..both };
        let first = |settings: &Settings| {
            Authority::all(settings).unwrap().first().map(|first| first.issuer.key().public_key_raw().to_vec())
        };
        assert_eq!(first(&both), first(&secret));
        assert!(first(&key).is_some() && first(&key) != first(&secret));
        assert_eq!(Authority::all(&both).unwrap().len(), 3);
        assert!(first(&Settings::default()).is_none());
    }

    #[test]
    fn a_certificate_names_hosts_and_nothing_else() {
        let addresses =
            ["http://Storage-1.lab.example:7500", "127.0.0.1:7500", "0.0.0.0:7500", "http://[::1]:7500", "::1"];
        assert_eq!(hosts(addresses), ["storage-1.lab.example", "127.0.0.1", "::1"]);
        assert!(hosts(["", "a b", "ä", "x_/y:"]).len() <= 1);
    }
}
