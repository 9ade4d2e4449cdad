//! Parses JSON Web Key Sets (RFC 7517).

use super::{InvalidKey, JWKS_KEYS_MAX, JWKS_LEN_MAX, Key};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::Deserialize;
use serde_json::Value;

/// The usable verification keys of a set.
#[derive(Clone)]
pub struct Jwks {
    /// The usable keys.
    pub keys: Vec<Key>,
    /// Reasons for skipping the other keys, for the log.
    pub left_out: Vec<String>,
}

#[derive(Deserialize)]
struct Set {
    keys: Vec<Value>,
}

#[derive(Deserialize)]
struct Jwk {
    kty: String,
    kid: Option<String>,
    alg: Option<String>,
    #[serde(rename = "use")]
    purpose: Option<String>,
    key_ops: Option<Vec<String>>,
    crv: Option<String>,
    x: Option<String>,
    y: Option<String>,
    n: Option<String>,
    e: Option<String>,
    d: Option<Value>,
}

impl Jwks {
    /// Parses a set. Skips unsupported keys and keys that are not for signatures.
    ///
    /// # Errors
    /// Fails if the set is malformed or contains a private key.
    pub fn read(bytes: &[u8]) -> Result<Self, InvalidKey> {
        if bytes.len() > JWKS_LEN_MAX {
            return Err(InvalidKey(format!("a key set may have at most {JWKS_LEN_MAX} bytes")));
        }
        let set: Set = serde_json::from_slice(bytes)
            .map_err(|_| InvalidKey::new("not a JWKS: expected a JSON object with a list 'keys'"))?;
        if set.keys.len() > JWKS_KEYS_MAX {
            return Err(InvalidKey(format!("a key set may have at most {JWKS_KEYS_MAX} keys, not {}", set.keys.len())));
        }
        let mut read = Self { keys: Vec::new(), left_out: Vec::new() };
        for (index, value) in set.keys.into_iter().enumerate() {
            let jwk = serde_json::from_value::<Jwk>(value).map_err(|_| InvalidKey::new("the key is malformed"));
            if jwk.as_ref().is_ok_and(|jwk| jwk.d.is_some()) {
                return Err(InvalidKey(format!(
                    "key {} of the set is a private key and must not be published",
                    index + 1
                )));
            }
            match jwk.and_then(Jwk::key) {
                Ok(key) if key.id.is_some() && read.keys.iter().any(|known| known.id == key.id) => {
                    read.left_out.push(format!("key {}: duplicate key id", index + 1));
                }
                Ok(key) => read.keys.push(key),
                Err(error) => read.left_out.push(format!("key {}: {error}", index + 1)),
            }
        }
        Ok(read)
    }
}

impl Jwk {
    fn key(self) -> Result<Key, InvalidKey> {
        if self.purpose.is_some_and(|purpose| purpose != "sig") {
            return Err(InvalidKey::new("it is not for signatures"));
        }
        if self.key_ops.is_some_and(|all| all.iter().all(|one| one != "verify")) {
            return Err(InvalidKey::new("it is not for checking signatures"));
        }
        let fits = |algorithm: &str| match self.alg.as_deref() {
            Some(other) if other != algorithm => {
                Err(InvalidKey(format!("only {algorithm} is supported for this key type")))
            }
            _ => Ok(()),
        };
        match (self.kty.as_str(), self.crv.as_deref()) {
            ("RSA", _) => {
                fits("RS256")?;
                Key::from_rsa(self.kid, &bytes(self.n)?, &bytes(self.e)?)
            }
            ("EC", Some("P-256")) => {
                fits("ES256")?;
                Key::from_p256(self.kid, &bytes(self.x)?, &bytes(self.y)?)
            }
            ("OKP", Some("Ed25519")) => {
                // RFC 9864 introduced a separate name for EdDSA on this curve.
                fits(if self.alg.as_deref() == Some("Ed25519") { "Ed25519" } else { "EdDSA" })?;
                Key::from_ed25519(self.kid, &bytes(self.x)?)
            }
            ("oct", _) => Err(InvalidKey::new("a secret is not a public key")),
            _ => Err(InvalidKey::new("only RSA, P-256 and Ed25519 keys are supported")),
        }
    }
}

fn bytes(text: Option<String>) -> Result<Vec<u8>, InvalidKey> {
    let text = text.ok_or_else(|| InvalidKey::new("a key parameter is missing"))?;
    URL_SAFE_NO_PAD.decode(text).map_err(|_| InvalidKey::new("a key parameter is not base64url"))
}
