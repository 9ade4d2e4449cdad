//! Authentication settings.

use super::{InvalidKey, Key, KeyRing, Policy, Signer};
use http::Uri;
use std::{fmt, net::IpAddr, path::PathBuf};

/// A string that is redacted in debug output.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a string.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

/// Authentication settings, the same on every server. By default, tokens are not checked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// The cluster's secret (HS256).
    pub secret: Option<Secret>,
    /// A second accepted secret, for rotation.
    pub previous_secret: Option<Secret>,
    /// An Ed25519 key (PKCS#8 in PEM). If set, it signs tokens instead of the secret.
    pub signing_key: Option<Secret>,
    /// A JWKS file with further cluster keys, reloaded on change.
    pub verifying_keys: Option<PathBuf>,
    /// Identity providers.
    pub providers: Vec<Provider>,
    /// Another claim that names the space, in the cluster's own tokens.
    pub space_claim: Option<String>,
}

/// An identity provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provider {
    /// Requirements and role mapping for its tokens.
    pub policy: Policy,
    /// Where its keys are.
    pub keys: KeysAt,
}

/// Where a provider's keys are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeysAt {
    /// Fetched periodically over `https`, or `http` on loopback.
    Url(String),
    /// Reloaded on change.
    File(PathBuf),
}

impl KeysAt {
    /// Parses a key URL. It must use TLS or loopback, because an attacker who alters the keys can impersonate anyone.
    ///
    /// # Errors
    /// Fails for any other URL.
    pub fn url(text: &str) -> Result<Uri, InvalidKey> {
        let uri = text.parse::<Uri>().ok().filter(|uri| uri.authority().is_some_and(|own| !own.as_str().contains('@')));
        let host = uri.as_ref().and_then(Uri::host).unwrap_or_default();
        let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
        let is_loopback = host == "localhost" || address.is_ok_and(|address| address.is_loopback());
        match uri {
            Some(uri) if uri.scheme_str() == Some("https") => Ok(uri),
            Some(uri) if uri.scheme_str() == Some("http") && is_loopback => Ok(uri),
            _ => Err(InvalidKey(format!(
                "'{text}' is not a valid key URL: use https://HOST/PATH (http on loopback only)"
            ))),
        }
    }
}

impl Settings {
    /// Creates settings with only a secret.
    pub fn of_secret(secret: &str) -> Self {
        Self { secret: Some(Secret::new(secret)), ..Self::default() }
    }

    /// Whether tokens are checked.
    pub const fn is_on(&self) -> bool {
        self.secret.is_some() || self.signing_key.is_some()
    }

    /// Returns the signer of the cluster's tokens, if authentication is on.
    ///
    /// # Errors
    /// Fails if the key or secret is invalid.
    pub fn signer(&self) -> Result<Option<Signer>, InvalidKey> {
        match (&self.signing_key, &self.secret) {
            (Some(key), _) => Signer::from_pem(key.as_str()).map(Some),
            (None, Some(secret)) => Signer::from_secret(secret.as_str()).map(Some),
            (None, None) => Ok(None),
        }
    }

    /// Returns a signer with a public key for the signing key, the secret and the previous secret. The first one signs.
    #[doc(hidden)]
    pub fn public_signers(&self) -> Result<Vec<Signer>, InvalidKey> {
        let derived =
            self.secret.iter().chain(&self.previous_secret).map(|secret| Signer::derived_from(secret.as_str()));
        self.signing_key.iter().map(|key| Signer::from_pem(key.as_str())).chain(derived).collect()
    }

    /// Returns public names for what these settings can sign with.
    #[doc(hidden)]
    pub fn secret_ids(&self) -> std::collections::BTreeSet<String> {
        self.public_signers().into_iter().flatten().filter_map(|signer| signer.key().id).collect()
    }

    /// Returns what keys for other purposes are derived from. The first signs, and all verify.
    #[doc(hidden)]
    pub fn secrets(&self) -> impl Iterator<Item = &Secret> {
        self.secret.iter().chain(&self.signing_key).chain(&self.previous_secret)
    }

    /// Returns the cluster's keys, except those in [`Settings::verifying_keys`].
    ///
    /// # Errors
    /// Fails if one is invalid.
    pub fn own_keys(&self) -> Result<Vec<Key>, InvalidKey> {
        let mut keys = Vec::new();
        for secret in self.secret.iter().chain(&self.previous_secret) {
            keys.push(Key::from_secret(secret.as_str())?);
        }
        keys.extend(self.public_signers()?.iter().map(Signer::key));
        Ok(keys)
    }

    /// Returns a ring with the keys that are available without I/O.
    ///
    /// # Errors
    /// As [`Settings::check`].
    pub fn ring(&self) -> Result<KeyRing, InvalidKey> {
        self.check()?;
        let ring = KeyRing::new(self.own_keys()?, self.providers.iter().map(|provider| provider.policy.clone()));
        Ok(ring.with_space_claim(self.space_claim.clone()))
    }

    /// Validates the settings.
    ///
    /// # Errors
    /// Returns the problem and its fix.
    pub fn check(&self) -> Result<(), InvalidKey> {
        self.own_keys()?;
        for provider in &self.providers {
            if let KeysAt::Url(url) = &provider.keys {
                KeysAt::url(url)?;
            }
        }
        let more = self.previous_secret.is_some() || self.verifying_keys.is_some() || !self.providers.is_empty();
        if more && !self.is_on() {
            return Err(InvalidKey::new(
                "servers have to sign their requests to each other: set 'secret' or 'signing_key_file' under [auth], too",
            ));
        }
        Ok(())
    }
}
