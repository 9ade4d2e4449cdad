//! Verification keys. Each has a fixed algorithm, which a token cannot override.

use super::{SECRET_LEN_MIN, signer::install_crypto_provider};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, DecodingKey, crypto};
use serde_json::{Value, json};

/// Minimum and maximum size of an RSA key.
const RSA_BITS: (usize, usize) = (2048, 8192);
/// Longest key id, in bytes.
const ID_LEN_MAX: usize = 256;
/// Bytes of an Ed25519 key, and of each coordinate of a P-256 key.
const POINT_LEN: usize = 32;

/// A key cannot be used; the text says why.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidKey(pub(super) String);

impl InvalidKey {
    /// Creates an error with this message.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }
}

/// A key for verifying tokens.
#[derive(Clone)]
pub struct Key {
    /// The `kid`.
    pub(super) id: Option<String>,
    pub(super) algorithm: Algorithm,
    /// The raw public key, for Ed25519.
    ed25519: Option<Vec<u8>>,
    decoding: DecodingKey,
}

impl Key {
    /// The cluster's secret (HS256), of at least [`SECRET_LEN_MIN`] bytes.
    ///
    /// # Errors
    /// Fails if it is shorter.
    pub fn from_secret(secret: &str) -> Result<Self, InvalidKey> {
        if secret.len() < SECRET_LEN_MIN {
            return Err(InvalidKey(format!(
                "the secret has {} bytes and needs at least {SECRET_LEN_MIN}: 'openssl rand -hex 32' generates a good one",
                secret.len()
            )));
        }
        Ok(Self::new(None, Algorithm::HS256, DecodingKey::from_secret(secret.as_bytes())))
    }

    /// An Ed25519 key (EdDSA).
    pub(super) fn from_ed25519(id: Option<String>, public: &[u8]) -> Result<Self, InvalidKey> {
        if public.len() != POINT_LEN {
            return Err(InvalidKey(format!("an Ed25519 key must have {POINT_LEN} bytes, not {}", public.len())));
        }
        let key = Self::new(validate_id(id)?, Algorithm::EdDSA, DecodingKey::from_ed_der(public));
        Ok(Self { ed25519: Some(public.to_vec()), ..key })
    }

    /// A P-256 key (ES256).
    pub(super) fn from_p256(id: Option<String>, x: &[u8], y: &[u8]) -> Result<Self, InvalidKey> {
        if x.len() != POINT_LEN || y.len() != POINT_LEN {
            return Err(InvalidKey(format!("the coordinates of a P-256 key must have {POINT_LEN} bytes each")));
        }
        let point = [&[4], x, y].concat();
        Ok(Self::new(validate_id(id)?, Algorithm::ES256, DecodingKey::from_ec_der(&point)))
    }

    /// An RSA key (RS256) of 2048 to 8192 bits.
    pub(super) fn from_rsa(id: Option<String>, modulus: &[u8], exponent: &[u8]) -> Result<Self, InvalidKey> {
        let first = modulus.iter().position(|&byte| byte != 0).unwrap_or(modulus.len());
        let modulus = modulus.get(first..).unwrap_or_default();
        let bits = modulus.first().map_or(0, |&byte| modulus.len() * 8 - byte.leading_zeros() as usize);
        if !(RSA_BITS.0..=RSA_BITS.1).contains(&bits) {
            return Err(InvalidKey(format!("an RSA key must have {} to {} bits, not {bits}", RSA_BITS.0, RSA_BITS.1)));
        }
        if exponent.last().is_none_or(|last| last % 2 == 0) || exponent == [1] || exponent.len() > 8 {
            return Err(InvalidKey::new(
                "the exponent of an RSA key must be odd, greater than 1 and at most 8 bytes long",
            ));
        }
        Ok(Self::new(validate_id(id)?, Algorithm::RS256, DecodingKey::from_rsa_raw_components(modulus, exponent)))
    }

    fn new(id: Option<String>, algorithm: Algorithm, decoding: DecodingKey) -> Self {
        install_crypto_provider();
        Self { id, algorithm, ed25519: None, decoding }
    }

    /// Returns the raw public key, for Ed25519.
    pub fn ed25519(&self) -> Option<&[u8]> {
        self.ed25519.as_deref()
    }

    pub(super) fn jwk(&self) -> Option<Value> {
        let x = URL_SAFE_NO_PAD.encode(self.ed25519()?);
        Some(json!({ "kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "use": "sig", "kid": self.id, "x": x }))
    }

    pub(super) fn is_derived(&self) -> bool {
        self.id.as_ref().is_some_and(|id| id.starts_with(super::signer::DERIVED))
    }

    /// Verifies a base64url `signature` over `message`.
    pub(super) fn has_signed(&self, message: &str, signature: &str) -> bool {
        crypto::verify(signature, message.as_bytes(), &self.decoding, self.algorithm).unwrap_or(false)
    }
}

fn validate_id(id: Option<String>) -> Result<Option<String>, InvalidKey> {
    match id {
        Some(id) if id.len() > ID_LEN_MAX => Err(InvalidKey(format!("a key id may have at most {ID_LEN_MAX} bytes"))),
        id => Ok(id),
    }
}
