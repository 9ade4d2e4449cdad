//! Signing tokens.

use super::{
    Grantor, InvalidKey, Key, Link, Role, Ticket,
    grantor::ByClaim,
    pass::{AUDIENCE, PASS_PREFIX, Pass, PassClaims},
};
use crate::SessionId;
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use jsonwebtoken::{
    Algorithm, EncodingKey, Header,
    crypto::aws_lc,
    jwk::{
        AlgorithmParameters, CommonParameters, EllipticCurve, Jwk, OctetKeyPairParameters, OctetKeyPairType,
        ThumbprintHash,
    },
};
use serde::Serialize;
use serde_json::{Value, json};

/// Begins the id of a key that is derived from a secret.
pub(super) const DERIVED: &str = "s.";
/// PKCS#8 encoding of an Ed25519 key, without its 32 bytes (RFC 8410, 7).
const PKCS8_BEGIN: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];
const PEM_BEGIN: &str = "-----BEGIN PRIVATE KEY-----";
const PEM_END: &str = "-----END PRIVATE KEY-----";

/// The claims of a token issued by the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Claims {
    /// The bearer's name, for the log.
    pub sub: String,
    /// The role.
    pub role: Role,
    /// Issued at, seconds since 1970.
    pub iat: u64,
    /// Not valid after, seconds since 1970.
    pub exp: u64,
    /// For a ticket, what it passes on.
    #[serde(flatten, serialize_with = "super::ticket::as_claims::serialize")]
    pub ticket: Option<Ticket>,
    /// For an uploader or member, the space that it writes to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// For a user, the session.
    #[serde(rename = "sid", skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionId>,
}

impl Claims {
    /// Claims that are valid for `seconds` from `now_s` (seconds since 1970).
    pub fn new(subject: &str, role: Role, now_s: u64, seconds: u64) -> Self {
        let exp = now_s.saturating_add(seconds);
        Self { sub: subject.to_owned(), role, iat: now_s, exp, ticket: None, space: None, session: None }
    }
}

/// Signs the cluster's tokens with its signing key, or else its secret.
#[derive(Clone)]
pub struct Signer {
    encoding: EncodingKey,
    header: Header,
    key: Key,
}

impl Signer {
    /// Creates an HS256 signer.
    ///
    /// # Errors
    /// Fails if the secret is too short.
    pub fn from_secret(secret: &str) -> Result<Self, InvalidKey> {
        let key = Key::from_secret(secret)?;
        let encoding = EncodingKey::from_secret(secret.as_bytes());
        Ok(Self { encoding, header: Header::new(Algorithm::HS256), key })
    }

    /// Creates an EdDSA signer from PKCS#8 in PEM, as written by `openssl genpkey -algorithm ed25519`. The key id is
    /// the thumbprint (RFC 7638).
    ///
    /// # Errors
    /// Fails if it is not an Ed25519 key in that format.
    pub fn from_pem(pem: &str) -> Result<Self, InvalidKey> {
        let wrong = || {
            InvalidKey::new(
                "not an Ed25519 key in PKCS#8 PEM format (BEGIN PRIVATE KEY): generate one with 'openssl genpkey \
                 -algorithm ed25519'",
            )
        };
        let body = pem.split_once(PEM_BEGIN).and_then(|(_, rest)| rest.split_once(PEM_END)).ok_or_else(wrong)?.0;
        let body: String = body.split_ascii_whitespace().collect();
        let der = STANDARD.decode(body).map_err(|_| wrong())?;
        Self::from_pkcs8(&der, "").ok_or_else(wrong)
    }

    /// Derives an Ed25519 key, so that all coordinators have the same one, and nodes need only its public half.
    pub(super) fn derived_from(secret: &str) -> Result<Self, InvalidKey> {
        let seed = blake3::derive_key("microtome 2026-12-31 signing key", secret.as_bytes());
        Self::from_pkcs8(&[&PKCS8_BEGIN[..], &seed].concat(), DERIVED)
            .ok_or_else(|| InvalidKey::new("cannot derive a key from the secret"))
    }

    fn from_pkcs8(der: &[u8], id_prefix: &str) -> Option<Self> {
        install_crypto_provider();
        let utils = &aws_lc::DEFAULT_PROVIDER.key_utils;
        let public = (utils.ed_pub_components_from_private_key)(der, &EllipticCurve::Ed25519).ok()?;
        let mut id = thumbprint(&public)?;
        if !id_prefix.is_empty() {
            // It is part of every tile's URL.
            id = format!("{id_prefix}{id:.8}");
        }
        let header = Header { kid: Some(id.clone()), ..Header::new(Algorithm::EdDSA) };
        let key = Key::from_ed25519(Some(id), &public).ok()?;
        Some(Self { encoding: EncodingKey::from_ed_der(der), header, key })
    }

    /// Signs a pass that is valid for `seconds` from `now_s`.
    #[doc(hidden)]
    pub fn sign_pass(&self, pass: Pass, now_s: u64, seconds: u64) -> Result<String, InvalidKey> {
        let token = self.encode(&PassClaims { aud: AUDIENCE.to_owned(), iat: now_s, exp: now_s + seconds, pass })?;
        Ok(format!("{PASS_PREFIX}{token}"))
    }

    /// Signs an access token.
    ///
    /// # Errors
    /// Fails if the claims cannot be signed.
    pub fn sign(&self, claims: &Claims) -> Result<String, InvalidKey> {
        self.encode(claims)
    }

    /// Signs a ticket that uses its maker's rights.
    ///
    /// # Errors
    /// As [`Signer::sign`].
    pub fn sign_grant(&self, claims: &Claims, by: &Grantor) -> Result<String, InvalidKey> {
        let suits_older_servers = claims.ticket.as_ref().is_none_or(Ticket::suits_older_servers);
        let by = if suits_older_servers { ByClaim::long(by) } else { ByClaim::short(by) };
        let mut claims = json!(claims);
        claims["by"] = json!(by);
        // `typ` is optional (RFC 7519, 5.1), and would lengthen every tile's address.
        self.encode_with(&Header { typ: None, ..self.header.clone() }, &claims)
    }

    /// Signs the token of a link that is sent by e-mail.
    ///
    /// # Errors
    /// As [`Signer::sign`].
    pub fn sign_link(&self, link: &Link) -> Result<String, InvalidKey> {
        self.encode(link)
    }

    fn encode(&self, claims: &impl Serialize) -> Result<String, InvalidKey> {
        self.encode_with(&self.header, claims)
    }

    fn encode_with(&self, header: &Header, claims: &impl Serialize) -> Result<String, InvalidKey> {
        jsonwebtoken::encode(header, claims, &self.encoding)
            .map_err(|error| InvalidKey(format!("the token cannot be signed: {error}")))
    }

    /// Returns the matching verification key.
    pub fn key(&self) -> Key {
        self.key.clone()
    }

    /// Returns the public key as a JWKS, or `None` for a secret.
    pub fn jwks(&self) -> Option<Value> {
        Some(json!({ "keys": [self.key.jwk()?] }))
    }
}

fn thumbprint(public: &[u8]) -> Option<String> {
    let pair = OctetKeyPairParameters {
        key_type: OctetKeyPairType::OctetKeyPair,
        curve: EllipticCurve::Ed25519,
        x: URL_SAFE_NO_PAD.encode(public),
    };
    let jwk = Jwk { common: CommonParameters::default(), algorithm: AlgorithmParameters::OctetKeyPair(pair) };
    jwk.thumbprint(ThumbprintHash::SHA256).ok()
}

/// Selects the cryptography backend of `jsonwebtoken`.
pub(super) fn install_crypto_provider() {
    let _ = aws_lc::DEFAULT_PROVIDER.install_default();
}
