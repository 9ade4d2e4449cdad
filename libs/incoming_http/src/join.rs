//! Admission keys, with which a node gets its credential, and join tokens, which also let a coordinator have the secret.
//!
//! 1. The new server fetches the cluster's certificate authorities over plain HTTP ([`AUTHORITIES_PATH`]) and compares
//!    them with the fingerprint in the token.
//! 2. It sends the token over TLS, trusting only those authorities. An impostor fails the handshake and
//!    receives nothing.
//! 3. The coordinator verifies the token and responds with a [`JoinGrant`], or with a node's credential.
//!
//! A token is authenticated with a key derived from the secret, so it can be made before the cluster exists.
//! The cluster state records its use and its end. It does not contain the secret, and cannot be used as an access token.

use crate::tls::{authority_pem, node_certificates::roots, to_pem};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use microtome_proto::{
    CoordinatorId,
    admission::Admits,
    tls,
    token::{self, Secret},
};
use rustls::pki_types::{CertificateDer, pem::PemObject as _};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, fs, str::FromStr};

/// `GET`: the result of [`authorities`].
pub const AUTHORITIES_PATH: &str = "/internal/v1/join/authorities";
/// `POST` of a [`JoinRequest`], over TLS only.
pub const JOIN_PATH: &str = "/internal/v1/join";
/// Lifetime of a join token, in seconds.
pub const LIFETIME_S: u64 = 3_600;

/// Tolerated lead of the issuer's clock, in seconds.
const CLOCK_LEEWAY_S: u64 = 60;
/// Key derivation context, which separates this use of the secret from others.
const CONTEXT: &str = "microtome 2026-12-25 join token";
/// Length of the truncated hashes, in bytes.
const HASH_LEN: usize = 16;

/// Permits servers to join until it expires. The text of a join token has 50 characters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct JoinToken {
    /// Seconds since 1970. Five bytes are sent.
    expires_s: u64,
    fingerprint: [u8; HASH_LEN],
    signature: [u8; HASH_LEN],
    /// `None` for a join token.
    for_nodes: Option<NodeTerms>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct NodeTerms {
    is_reusable: bool,
    issued_s: u64,
    /// Makes keys of the same second differ.
    nonce: [u8; 8],
}

impl NodeTerms {
    fn to_bytes(self) -> Vec<u8> {
        [&[u8::from(self.is_reusable)][..], &self.issued_s.to_be_bytes(), &self.nonce].concat()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let [flag @ (0 | 1), rest @ ..] = bytes else { return None };
        let (issued, nonce) = rest.split_first_chunk()?;
        Some(Self { is_reusable: *flag == 1, issued_s: u64::from_be_bytes(*issued), nonce: nonce.try_into().ok()? })
    }
}

/// Why a token is not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidJoinToken {
    /// The text is not a token.
    #[error("the key or join token is incomplete or mistyped")]
    Malformed,
    /// The signature is wrong.
    #[error("the key or join token was not issued by this cluster, or is older than its secret")]
    Foreign,
    /// Its time has passed.
    #[error("the key or join token has expired")]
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
    /// What the server needs.
    pub wants: Wants,
}

/// What a joining server asks for besides the configuration.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Wants {
    /// For a coordinator.
    Secret,
    /// For a node.
    AdmissionKey,
    /// It has yet to decide which it will be.
    Nothing,
}

/// The settings and secrets with which a new server joins.
#[derive(Serialize, Deserialize)]
pub struct JoinGrant {
    /// The cluster's secret.
    pub secret: Option<String>,
    /// A key for one node.
    pub admission_key: Option<String>,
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
        Self::signed(secret, authorities, now_s + LIFETIME_S, None)
    }

    /// Creates a key that admits only nodes.
    pub fn for_nodes(secret: &Secret, authorities: &str, is_reusable: bool, now_s: u64, seconds: u64) -> Self {
        Self::signed(
            secret,
            authorities,
            now_s + seconds,
            Some(NodeTerms { is_reusable, issued_s: now_s, nonce: rand::random() }),
        )
    }

    fn signed(secret: &Secret, authorities: &str, expires_s: u64, for_nodes: Option<NodeTerms>) -> Self {
        let unsigned = Self {
            expires_s,
            fingerprint: fingerprint(authorities).unwrap_or_default(),
            signature: [0; HASH_LEN],
            for_nodes,
        };
        Self { signature: unsigned.signature_by(secret), ..unsigned }
    }

    fn signature_by(&self, secret: &Secret) -> [u8; HASH_LEN] {
        let key = blake3::derive_key(CONTEXT, secret.as_str().as_bytes());
        truncated(
            blake3::Hasher::new_keyed(&key)
                .update(&self.expires_s.to_be_bytes())
                .update(&self.fingerprint)
                .update(&self.terms()),
        )
    }

    fn terms(&self) -> Vec<u8> {
        self.for_nodes.map(NodeTerms::to_bytes).unwrap_or_default()
    }

    /// Its public name.
    pub fn id(&self) -> String {
        format!("key-{:.12}", blake3::hash(&self.signature).to_hex())
    }

    /// Whom it lets in.
    pub const fn admits(&self) -> Admits {
        match self.for_nodes {
            None => Admits::Servers,
            Some(NodeTerms { is_reusable: true, .. }) => Admits::Nodes,
            Some(_) => Admits::OneNode,
        }
    }

    /// The time of issue, in seconds since 1970.
    pub fn issued_s(&self) -> u64 {
        self.for_nodes.map_or(self.expires_s.saturating_sub(LIFETIME_S), |terms| terms.issued_s)
    }

    /// Returns those authorities in `pem` that the token names: all, or one if a rotation has added another since.
    pub fn named_authorities(&self, pem: &str) -> Option<String> {
        let single = CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok).map(|der| to_pem(&der));
        [pem.to_owned()].into_iter().chain(single).find(|some| self.matches_authorities(some))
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
        blake3::hash(&self.signature_by(secret)) == blake3::hash(&self.signature)
    }

    /// Checks the signature and the time.
    ///
    /// # Errors
    /// Says which is wrong.
    pub fn verify(&self, secret: &Secret, now_s: u64) -> Result<(), InvalidJoinToken> {
        match self.expires_s.checked_sub(now_s) {
            _ if !self.is_signed_with(secret) => Err(InvalidJoinToken::Foreign),
            None | Some(0) => Err(InvalidJoinToken::Expired),
            Some(left_s) if self.for_nodes.is_none() && left_s > LIFETIME_S + CLOCK_LEEWAY_S => {
                Err(InvalidJoinToken::Premature)
            }
            Some(_) => Ok(()),
        }
    }
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = [&self.expires_s.to_be_bytes()[3..], &self.fingerprint, &self.signature, &self.terms()].concat();
        f.write_str(&URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for JoinToken {
    type Err = InvalidJoinToken;

    fn from_str(text: &str) -> Result<Self, InvalidJoinToken> {
        let parse = || {
            let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
            let (expiry, rest) = bytes.split_first_chunk::<5>()?;
            let (fingerprint, rest) = rest.split_first_chunk()?;
            let (signature, rest) = rest.split_first_chunk()?;
            let for_nodes = if rest.is_empty() { None } else { Some(NodeTerms::from_bytes(rest)?) };
            let expires_s = expiry.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
            Some(Self { expires_s, fingerprint: *fingerprint, signature: *signature, for_nodes })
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

            CertificateDer::pem_slice_iter(&text)
                .map(|der| der.map(|der| to_pem(&der)).map_err(|error| failed(&error)))
                .collect()
        }
    }
}

/// Hashes the public keys. The certificates themselves differ between servers, because each signs its own copy.
fn fingerprint(pem: &str) -> Option<[u8; HASH_LEN]> {
    let authorities = roots(pem).ok()?;
    let mut hasher = blake3::Hasher::new();
    for authority in &authorities.roots {
        hasher.update(blake3::hash(&authority.subject_public_key_info).as_bytes());
    }
    Some(truncated(&hasher))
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
