//! Join tokens, with which a new server obtains the cluster's secret and configuration.
//!
//! 1. The new server fetches the cluster's certificate authorities over plain HTTP ([`AUTHORITIES_PATH`]) and compares
//!    them with the fingerprint in the token.
//! 2. It sends the token over TLS, trusting only those authorities ([`JOIN_PATH`]). An impostor fails the handshake and
//!    receives nothing.
//! 3. The coordinator verifies the token and responds with a [`JoinGrant`].
//!
//! A token is authenticated with a key derived from the secret, so coordinators store nothing. It does not contain the
//! secret, and it cannot be used as an access token.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use microtome_proto::{
    CoordinatorId, tls,
    token::{self, Secret},
};
use microtome_server::tls::authority_pem;
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, fs, str::FromStr};

/// `GET`: the result of [`authorities`].
pub const AUTHORITIES_PATH: &str = "/internal/v1/join/authorities";
/// `POST` of a [`JoinRequest`], over TLS only.
pub const JOIN_PATH: &str = "/internal/v1/join";
/// Lifetime of a token, in seconds.
pub const LIFETIME_S: u64 = 3_600;

/// Tolerated lead of the issuer's clock, in seconds.
const CLOCK_LEEWAY_S: u64 = 60;
/// Key derivation context, which separates this use of the secret from others.
const CONTEXT: &str = "microtome 2026-12-25 join token";
/// Length of the truncated hashes, in bytes.
const HASH_LEN: usize = 16;

/// Permits servers to join until it expires. Its text form has 50 characters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct JoinToken {
    /// Seconds since 1970. Five bytes are sent.
    expires_s: u64,
    fingerprint: [u8; HASH_LEN],
    signature: [u8; HASH_LEN],
}

/// Why a token is not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidJoinToken {
    /// The text is not a token.
    #[error("the join token is incomplete or mistyped")]
    Malformed,
    /// The signature is wrong.
    #[error("the join token was not issued by this cluster")]
    Foreign,
    /// Its hour has passed.
    #[error("the join token has expired")]
    Expired,
    /// It would last for more than an hour.
    #[error("the join token is dated in the future: correct the servers' clocks")]
    Premature,
}

/// Body of the request to [`JOIN_PATH`].
#[derive(Serialize, Deserialize)]
pub struct JoinRequest {
    /// A [`JoinToken`] as text.
    pub token: String,
}

/// The settings and secrets with which a new server joins.
#[derive(Serialize, Deserialize)]
pub struct JoinGrant {
    /// The cluster's secret.
    pub secret: String,
    /// The cluster's name.
    pub cluster_name: String,
    /// The responding coordinator's configuration file, without secrets.
    pub configuration: String,
    /// URLs of the current coordinators.
    pub coordinators: BTreeMap<CoordinatorId, String>,
}

impl JoinToken {
    /// Creates a token that expires [`LIFETIME_S`] after `now_s`. `authorities` is the result of [`authorities`].
    pub fn issue(secret: &Secret, authorities: &str, now_s: u64) -> Self {
        let (expires_s, fingerprint) = (now_s + LIFETIME_S, fingerprint(authorities).unwrap_or_default());
        Self { expires_s, fingerprint, signature: sign(secret, expires_s, &fingerprint) }
    }

    /// The time of expiry, in seconds since 1970.
    pub const fn expires_s(&self) -> u64 {
        self.expires_s
    }

    /// Whether `pem` has exactly the authorities of the cluster that issued the token.
    pub fn matches_authorities(&self, pem: &str) -> bool {
        fingerprint(pem) == Some(self.fingerprint)
    }

    /// Whether the token was created with this secret, at any time.
    pub fn is_signed_with(&self, secret: &Secret) -> bool {
        // `blake3::Hash` compares in constant time.
        blake3::hash(&sign(secret, self.expires_s, &self.fingerprint)) == blake3::hash(&self.signature)
    }

    pub(crate) fn verify(&self, secret: &Secret, now_s: u64) -> Result<(), InvalidJoinToken> {
        match self.expires_s.checked_sub(now_s) {
            _ if !self.is_signed_with(secret) => Err(InvalidJoinToken::Foreign),
            None | Some(0) => Err(InvalidJoinToken::Expired),
            Some(left_s) if left_s > LIFETIME_S + CLOCK_LEEWAY_S => Err(InvalidJoinToken::Premature),
            Some(_) => Ok(()),
        }
    }
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = [&self.expires_s.to_be_bytes()[3..], &self.fingerprint, &self.signature].concat();
        f.write_str(&URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for JoinToken {
    type Err = InvalidJoinToken;

    fn from_str(text: &str) -> Result<Self, InvalidJoinToken> {
        let parse = || {
            let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
            let (expiry, rest) = bytes.split_first_chunk::<5>()?;
            let (fingerprint, signature) = rest.split_first_chunk()?;
            let expires_s = expiry.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
            Some(Self { expires_s, fingerprint: *fingerprint, signature: signature.try_into().ok()? })
        };
        parse().ok_or(InvalidJoinToken::Malformed)
    }
}

/// Returns the PEM of the authorities that verify a server with these settings. It is empty if the server's certificate
/// is verified by the machines' own authorities. Blocks.
///
/// # Errors
/// Returns a message if a key or file is invalid.
pub fn authorities(tls: &tls::Settings, auth: &token::Settings) -> Result<String, String> {
    match (&tls.certificate, &tls.ca_file) {
        (None, _) => authority_pem(auth).map(Option::unwrap_or_default).map_err(|error| error.to_string()),
        (Some(_), None) => Ok(String::new()),
        (Some(_), Some(file)) => {
            let failed = |error: &dyn fmt::Display| format!("cannot read {}: {error}", file.display());
            let text = fs::read(file).map_err(|error| failed(&error))?;
            // The result is public, and the file may also contain a key.
            let encode = |der: CertificateDer<'_>| {
                let text = base64::engine::general_purpose::STANDARD.encode(der);
                let lines: Vec<_> = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
                format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
            };
            CertificateDer::pem_slice_iter(&text).map(|der| der.map(encode).map_err(|error| failed(&error))).collect()
        }
    }
}

/// Hashes the public keys. The certificates themselves differ between servers, because each signs its own copy.
fn fingerprint(pem: &str) -> Option<[u8; HASH_LEN]> {
    let mut authorities = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
        authorities.add(certificate.ok()?).ok()?;
    }
    let mut hasher = blake3::Hasher::new();
    for authority in &authorities.roots {
        hasher.update(blake3::hash(&authority.subject_public_key_info).as_bytes());
    }
    Some(truncated(&hasher))
}

fn sign(secret: &Secret, expires_s: u64, fingerprint: &[u8]) -> [u8; HASH_LEN] {
    let key = blake3::derive_key(CONTEXT, secret.as_str().as_bytes());
    truncated(blake3::Hasher::new_keyed(&key).update(&expires_s.to_be_bytes()).update(fingerprint))
}

fn truncated(hasher: &blake3::Hasher) -> [u8; HASH_LEN] {
    let mut hash = [0; HASH_LEN];
    hasher.finalize_xof().fill(&mut hash);
    hash
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "a secret of some length";
    const NOW_S: u64 = 1_800_000_000;

    fn authority(secret: &str) -> String {
        authorities(&tls::Settings::default(), &token::Settings::of_secret(secret)).unwrap()
    }

    fn issued() -> JoinToken {
        JoinToken::issue(&Secret::new(SECRET), &authority(SECRET), NOW_S)
    }

    #[test]
    fn a_token_is_valid_for_one_hour_in_its_own_cluster() {
        let (token, secret): (JoinToken, _) = (issued().to_string().parse().unwrap(), Secret::new(SECRET));
        assert_eq!(token.verify(&secret, NOW_S), Ok(()));
        assert_eq!(token.verify(&secret, NOW_S + 3_599), Ok(()));
        assert_eq!(token.verify(&secret, NOW_S + 3_600), Err(InvalidJoinToken::Expired));
        assert_eq!(token.verify(&secret, NOW_S - 61), Err(InvalidJoinToken::Premature));
        assert_eq!(token.verify(&Secret::new("another secret of some length"), NOW_S), Err(InvalidJoinToken::Foreign));
    }

    #[test]
    fn no_changed_or_shortened_token_is_valid() {
        let text = issued().to_string();
        assert_eq!(text.len(), 50);
        for at in 0..text.len() {
            let other = if &text[at..=at] == "A" { "Q" } else { "A" };
            for changed in [format!("{}{other}{}", &text[..at], &text[at + 1..]), text[..at].to_owned()] {
                let verified = changed.parse().and_then(|token: JoinToken| token.verify(&Secret::new(SECRET), NOW_S));
                assert!(verified.is_err(), "{changed}");
            }
        }
    }

    #[test]
    fn only_the_clusters_own_authority_matches() {
        let (own, other) = (authority(SECRET), authority("another secret of some length"));
        assert!(issued().matches_authorities(&own));
        for pem in [other.clone(), format!("{own}{other}"), String::new(), own.replace('A', "!")] {
            assert!(!issued().matches_authorities(&pem), "{pem}");
        }
    }
}
