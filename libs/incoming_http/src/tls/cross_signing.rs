//! Cross-signs the authority derived from a signing key with that key itself.
//!
//! Servers send this certificate in their chain and verify it against the public keys in `verifying_keys_file`. During
//! key rotation, a server with the new key is thus trusted by servers that know only its public half, just like its
//! tokens.

use super::TlsError;
use microtome_proto::token::Jwks;
use rcgen::{CertificateParams, DnType, Issuer, KeyPair, PKCS_ED25519};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, TrustAnchor};
use std::path::Path;

/// DER prefix of an Ed25519 public key: the algorithm identifier and the bit string header.
const ED25519: [u8; 10] = [0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];
/// DER encoding of the common name OID.
const COMMON_NAME: [u8; 5] = [0x06, 0x03, 0x55, 0x04, 0x03];
const UTF8: u8 = 0x0c;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;

/// Signs an authority's certificate with an Ed25519 key in PKCS#8.
pub(super) fn certificate(
    authority: &CertificateParams,
    public: &KeyPair,
    key: &PrivatePkcs8KeyDer<'_>,
) -> Result<CertificateDer<'static>, TlsError> {
    let failed = |error: rcgen::Error| TlsError(error.to_string());
    let key = KeyPair::from_pkcs8_der_and_sign_algo(key, &PKCS_ED25519).map_err(failed)?;
    let mut own = CertificateParams::default();
    own.distinguished_name.remove(DnType::CommonName);
    own.distinguished_name.push(DnType::CommonName, name(key.public_key_raw()));
    let signed = authority.signed_by(public, &Issuer::new(own, key)).map_err(failed)?;
    Ok(signed.der().clone())
}

/// Returns a trust anchor for each Ed25519 key in a JWKS.
pub(super) fn anchors(path: &Path, set: &[u8]) -> Result<Vec<TrustAnchor<'static>>, TlsError> {
    let set = Jwks::read(set).map_err(|error| TlsError(format!("{}: {error}", path.display())))?;
    Ok(set.keys.iter().filter_map(|key| key.ed25519().map(anchor)).collect())
}

fn anchor(public: &[u8]) -> TrustAnchor<'static> {
    let name = name(public);
    let value = tagged(UTF8, name.as_bytes());
    let subject = tagged(SET, &tagged(SEQUENCE, &[&COMMON_NAME[..], &value].concat()));
    let key = [&ED25519[..], public].concat();
    TrustAnchor { subject: subject.into(), subject_public_key_info: key.into(), name_constraints: None }
}

/// Returns the issuer name for a key.
fn name(public: &[u8]) -> String {
    format!("Microtome key {}", &blake3::hash(public).to_hex()[..16])
}

/// Encodes a DER value of fewer than 128 bytes.
fn tagged(tag: u8, bytes: &[u8]) -> Vec<u8> {
    [&[tag, bytes.len() as u8][..], bytes].concat()
}
