//! Notes who still uses tokens of `previous_secret`, so that they get new ones before it is removed.

use crate::tls::authority_fingerprint;
use microtome_proto::{
    Timestamp,
    internal::SecretsInUse,
    token::{ACCESS_TOKEN_S, Bearer, InvalidKey, KeyRing, Settings},
};
use parking_lot::Mutex;

const HOLDERS_MAX: usize = 100;
/// Characters kept of a holder's name.
const NAME_LEN_MAX: usize = 64;

pub(super) struct SecretRotation {
    /// Has only the previous secret.
    previous: Option<KeyRing>,
    in_use: Mutex<SecretsInUse>,
}

impl SecretRotation {
    /// Returns `None` without a secret.
    pub(super) fn new(settings: &Settings) -> Result<Option<Self>, InvalidKey> {
        let Some(current) = settings.secret.as_ref().and_then(authority_fingerprint) else { return Ok(None) };
        let previous = settings.previous_secret.as_ref();
        let in_use = SecretsInUse {
            current,
            previous: previous.and_then(authority_fingerprint),
            signs_tokens: settings.signing_key.is_none(),
            ..SecretsInUse::default()
        };
        let keys = previous.map(|secret| Settings::of_secret(secret.as_str()).own_keys()).transpose()?;
        let ring = settings.ring()?;
        Ok(Some(Self { previous: keys.map(|keys| ring.with_own(keys)), in_use: Mutex::new(in_use) }))
    }

    /// If this is a valid, long-lived token of the previous secret, notes its use and returns its bearer.
    pub(super) fn note_use(&self, token: &str, now_s: u64) -> Option<Bearer> {
        let bearer = self.previous.as_ref()?.check(token, now_s).ok()?;
        if bearer.validity.until_s.saturating_sub(bearer.validity.from_s) <= ACCESS_TOKEN_S {
            return None;
        }
        let name = bearer.name.chars().take(NAME_LEN_MAX).collect();
        let holders = &mut self.in_use.lock().previous_used_by;
        if holders.len() < HOLDERS_MAX || holders.contains_key(&name) {
            holders.insert(name, Timestamp::now());
        }
        Some(bearer)
    }

    pub(super) fn in_use(&self) -> SecretsInUse {
        self.in_use.lock().clone()
    }
}
