//! Verifies tokens against the keys of the cluster and its identity providers.

use super::{
    Bearer, Key, Link, Policy, Purpose, TOKEN_LEN_MAX, TokenError, Validity,
    pass::{AUDIENCE, PASS_PREFIX, Pass, PassClaims},
    role_mapping,
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, dangerous::insecure_decode_claims};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::sync::Arc;

/// Largest Unix time accepted in a claim.
const TIME_S_MAX: f64 = 9e15;

/// All keys of a cluster.
#[derive(Clone, Default)]
pub struct KeyRing {
    own: Vec<Key>,
    providers: Vec<Issuer>,
    /// An additional claim that names the space in the cluster's own tokens.
    space_claim: Option<String>,
}

/// A provider and its keys, once they are known.
#[derive(Clone)]
struct Issuer {
    policy: Arc<Policy>,
    keys: Option<Vec<Key>>,
}

/// The header fields that are used. Duplicates are rejected. Keys supplied by the token (`jwk`, `jku`, `x5c`) are
/// ignored.
#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Older versions of AD FS send only this. They publish the same value as the id of the key.
    x5t: Option<String>,
    crit: Option<Value>,
}

impl KeyRing {
    /// Creates a ring with the cluster's keys. The providers' keys are added later.
    pub fn new(own: Vec<Key>, providers: impl IntoIterator<Item = Policy>) -> Self {
        let unknown = |policy| Issuer { policy: Arc::new(policy), keys: None };
        Self { own, providers: providers.into_iter().map(unknown).collect(), space_claim: None }
    }

    /// Sets an additional claim that names the space in the cluster's own tokens.
    #[must_use]
    pub fn with_space_claim(self, space_claim: Option<String>) -> Self {
        Self { space_claim, ..self }
    }

    /// Returns a copy with the cluster's keys replaced.
    #[must_use]
    pub fn with_own(&self, own: Vec<Key>) -> Self {
        Self { own, ..self.clone() }
    }

    /// Returns a copy with the keys of the provider at `index` replaced.
    #[must_use]
    pub fn with_provider(&self, index: usize, keys: Vec<Key>) -> Self {
        let mut ring = self.clone();
        if let Some(issuer) = ring.providers.get_mut(index) {
            issuer.keys = Some(keys);
        }
        ring
    }

    /// Verifies a token at the Unix time `now_s`.
    ///
    /// # Errors
    /// Returns the reason for rejecting it.
    pub fn check(&self, token: &str, now_s: u64) -> Result<Bearer, TokenError> {
        let (claims, provider) = self.verify(token)?;
        let validity = validity(&claims)?;
        let bearer = match provider {
            None => role_mapping::cluster_bearer(&claims, self.space_claim.as_deref(), validity),
            Some(issuer) => issuer.policy.bearer(&claims, validity),
        };
        // Report expiry in preference to other errors.
        match &bearer {
            Ok(bearer) => bearer.holds(now_s)?,
            Err(_) => validity.holds(now_s)?,
        }
        bearer
    }

    /// Verifies that the cluster issued a link token for `purpose`.
    ///
    /// # Errors
    /// As [`KeyRing::check`], and [`TokenError::Audience`] if the purpose differs.
    pub fn check_link(&self, token: &str, purpose: Purpose, now_s: u64) -> Result<Link, TokenError> {
        let (claims, provider) = self.verify(token)?;
        let link = serde_json::from_value::<Link>(Value::Object(claims)).ok();
        let link = link.filter(|link| provider.is_none() && link.purpose == purpose).ok_or(TokenError::Audience)?;
        Validity { from_s: link.iat, until_s: link.exp }.holds(now_s)?;
        Ok(link)
    }

    /// Verifies that the cluster has signed a pass. Its time is left to the caller.
    #[doc(hidden)]
    pub fn check_pass(&self, token: &str) -> Result<(Pass, Validity), TokenError> {
        let (claims, provider) = self.verify(token.strip_prefix(PASS_PREFIX).ok_or(TokenError::Audience)?)?;
        match serde_json::from_value(Value::Object(claims)) {
            Ok(PassClaims { aud, iat, exp, pass }) if provider.is_none() && aud == AUDIENCE => {
                Ok((pass, Validity { from_s: iat, until_s: exp }))
            }
            _ => Err(TokenError::Audience),
        }
    }

    /// Returns the cluster's Ed25519 keys as a JWKS.
    #[doc(hidden)]
    pub fn public_keys(&self) -> String {
        let keys: Vec<_> = self.own.iter().filter_map(Key::jwk).collect();
        serde_json::json!({ "keys": keys }).to_string()
    }

    /// Verifies the signature. Returns the claims and the provider, or `None` if the cluster signed the token.
    fn verify(&self, token: &str) -> Result<(Map<String, Value>, Option<&Issuer>), TokenError> {
        if token.len() > TOKEN_LEN_MAX {
            return Err(TokenError::TooLong);
        }
        let (message, signature) =
            token.rsplit_once('.').ok_or(TokenError::Malformed("it does not have three parts"))?;
        let (header, _) = message
            .split_once('.')
            .filter(|(_, claims)| !claims.contains('.'))
            .ok_or(TokenError::Malformed("it does not have three parts"))?;
        let header = read_header(header).ok_or(TokenError::Malformed("its header cannot be read"))?;
        if header.crit.is_some() {
            return Err(TokenError::Malformed("its header has unsupported critical extensions"));
        }
        let algorithm = match header.alg.as_str() {
            "HS256" => Algorithm::HS256,
            "EdDSA" | "Ed25519" => Algorithm::EdDSA,
            "RS256" => Algorithm::RS256,
            "ES256" => Algorithm::ES256,
            _ => return Err(TokenError::Algorithm),
        };
        // They name the issuer, whose keys verify them below.
        let claims: Map<String, Value> =
            insecure_decode_claims(token).map_err(|_| TokenError::Malformed("its claims cannot be read"))?;
        let provider = self.provider(&claims);
        let keys = match provider {
            None => &self.own,
            Some((index, issuer)) => issuer.keys.as_ref().ok_or(TokenError::KeysNotThere { provider: index })?,
        };
        let candidates = match candidates(keys, algorithm, header.kid.as_deref()) {
            none if none.is_empty() && header.kid.is_none() => candidates(keys, algorithm, header.x5t.as_deref()),
            found => found,
        };
        if candidates.is_empty() {
            return Err(match provider {
                None if claims.contains_key("iss") => TokenError::UnknownIssuer,
                _ => TokenError::UnknownKey { provider: provider.map(|(index, _)| index) },
            });
        }
        if !candidates.iter().any(|key| key.has_signed(message, signature)) {
            return Err(TokenError::Signature);
        }
        let issuer = provider.map(|(_, issuer)| issuer);
        Ok((claims, issuer))
    }

    /// Finds the provider named as the issuer. All other tokens are checked against the cluster's keys.
    fn provider(&self, claims: &Map<String, Value>) -> Option<(usize, &Issuer)> {
        let named = claims.get("iss")?.as_str()?;
        let plain = |issuer: &str| issuer.strip_suffix('/').unwrap_or(issuer).to_owned();
        let find = |fits: &dyn Fn(&str) -> bool| {
            self.providers.iter().enumerate().find(|(_, issuer)| fits(&issuer.policy.issuer))
        };
        // Providers are inconsistent about the trailing slash.
        find(&|own| own == named).or_else(|| find(&|own| plain(own) == plain(named)))
    }
}

/// Returns the keys that match the algorithm and key id. A token without a key id needs an unambiguous key, except for
/// the cluster's few secrets, which have no ids.
fn candidates<'a>(keys: &'a [Key], algorithm: Algorithm, id: Option<&str>) -> Vec<&'a Key> {
    let of_kind = || keys.iter().filter(|key| key.algorithm == algorithm && (id.is_some() || !key.is_derived()));
    match id {
        Some(id) => of_kind().filter(|key| key.id.as_deref().is_none_or(|own| own == id)).collect(),
        None if algorithm == Algorithm::HS256 || of_kind().count() == 1 => of_kind().collect(),
        None => Vec::new(),
    }
}

fn validity(claims: &Map<String, Value>) -> Result<Validity, TokenError> {
    let time = |name: &str| match claims.get(name) {
        None => Ok(None),
        Some(value) => match value.as_f64() {
            // Fractional seconds are allowed and ignored.
            Some(seconds) if (0.0..TIME_S_MAX).contains(&seconds) => Ok(Some(seconds as u64)),
            _ => Err(TokenError::Malformed("a time claim is not a number of seconds")),
        },
    };
    let until_s = time("exp")?.ok_or(TokenError::Malformed("it has no expiry time (exp)"))?;
    Ok(Validity { from_s: time("iat")?.max(time("nbf")?).unwrap_or(0), until_s })
}

/// `jsonwebtoken`'s own header refuses the algorithm name `Ed25519` of RFC 9864.
fn read_header(part: &str) -> Option<Header> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}
