//! The leader certifies a key that never leaves its node. The certificate says that it is a node's.

use super::{
    LOCAL_HOSTS, Tls, TlsError,
    authority::{self, failed},
    cross_signing, provider, to_pem,
};
use microtome_proto::internal::node_credentials::NodeCredential;
use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm};
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
    sign::CertifiedKey,
};
use std::{path::Path, time::SystemTime};

/// Every node's certificate has this name, which no host can have (RFC 6761, 6.4).
pub(super) const NODE_NAME: &str = "node.microtome.invalid";
/// Bytes of an uncompressed P-256 point.
const PUBLIC_KEY_LEN: usize = 65;

/// The key for a node's next certificate.
pub struct CertificateKey {
    /// In PEM.
    pub private: String,
    /// For [`Tls::certify_node`].
    pub public: Vec<u8>,
}

struct PublicKey<'a>(&'a [u8]);

impl PublicKeyData for PublicKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

impl CertificateKey {
    /// Creates a random key.
    ///
    /// # Errors
    /// Fails if the system has no random numbers.
    pub fn generate() -> Result<Self, TlsError> {
        let key = KeyPair::generate().map_err(|error| failed(&error))?;
        Ok(Self { private: key.serialize_pem(), public: key.public_key_raw().to_vec() })
    }
}

impl Tls {
    /// Returns the PEM of a certificate for a node that is reached at `addresses`.
    ///
    /// # Errors
    /// Fails without a secret, or if the key is invalid.
    pub fn certify_node<'a>(&self, key: &[u8], addresses: impl Iterator<Item = &'a str>) -> Result<String, TlsError> {
        if key.len() != PUBLIC_KEY_LEN {
            return Err(failed(&"the key is not a P-256 key"));
        }
        let authority = self.authorities.first().ok_or_else(|| failed(&"this server has no secret"))?;
        let hosts = authority::hosts(addresses.chain(LOCAL_HOSTS).chain([NODE_NAME]));
        Ok(authority.certify(&PublicKey(key), &hosts, SystemTime::now())?.iter().map(to_pem).collect())
    }

    /// Returns the PEM of all authorities that follow from this server's secrets.
    pub fn own_authorities(&self) -> String {
        self.authorities.iter().map(|authority| authority.pem()).collect()
    }

    /// Has a node trust the authorities of its credential alone, and show its certificate.
    ///
    /// # Errors
    /// Fails if one of them or the key is invalid.
    pub fn set_credential(&self, credential: &NodeCredential, private_key: &str) -> Result<(), TlsError> {
        let mut roots = roots(&credential.authorities)?;
        roots.roots.extend(cross_signing::anchors(Path::new("the credential"), credential.public_keys.as_bytes())?);
        self.trust.change_own(|own| *own = roots)?;
        if let Some((resolver, chain)) = self.resolver.as_ref().zip(credential.certificate.as_ref()) {
            let key = KeyPair::from_pem(private_key).map_err(|error| failed(&error))?;
            resolver.set_given(certified(certificates(chain)?, key)?);
        }
        Ok(())
    }

    /// Returns the configuration with which a new server calls a coordinator that one of these authorities has certified.
    ///
    /// # Errors
    /// Fails if one of them is invalid.
    pub fn joining(pem: &str) -> Result<rustls::ClientConfig, TlsError> {
        let tls = Self::default();
        tls.trust.set_others(roots(pem)?)?;
        tls.client_config(super::Peer::Coordinator)
    }

    /// Adds to the cluster's authorities, until the next credential.
    ///
    /// # Errors
    /// Fails if one of them is invalid.
    pub fn trust_also(&self, pem: &str) -> Result<(), TlsError> {
        let added = roots(pem)?.roots;
        self.trust.change_own(|own| {
            own.roots.retain(|root| !added.contains(root));
            own.roots.extend(added);
        })
    }
}

/// Lets the leader check the address of a node that has no certificate yet.
pub(super) fn self_signed() -> Result<CertifiedKey, TlsError> {
    let key = KeyPair::generate().map_err(|error| failed(&error))?;
    let params = CertificateParams::new([NODE_NAME.to_owned()]).map_err(|error| failed(&error))?;
    let certificate = params.self_signed(&key).map_err(|error| failed(&error))?;
    certified(vec![certificate.into()], key)
}

fn certified(chain: Vec<CertificateDer<'static>>, key: KeyPair) -> Result<CertifiedKey, TlsError> {
    CertifiedKey::from_der(chain, key.into(), &provider()).map_err(|error| failed(&error))
}

fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| TlsError(error.to_string()))
}

pub(crate) fn roots(pem: &str) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(pem)? {
        roots.add(certificate).map_err(|error| TlsError(error.to_string()))?;
    }
    Ok(roots)
}
