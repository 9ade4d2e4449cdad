//! Caches verified tokens until they expire, so that a tile request needs no signature check. Rejected tokens are not
//! cached.

use super::{Bearer, KeyRing, TokenError};
use std::{
    array,
    collections::HashMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hasher, RandomState},
    sync::{Arc, PoisonError, RwLock},
};

/// Number of independently locked shards.
const SHARDS: usize = 16;
/// Maximum tokens per shard.
const SHARD_MAX: usize = 512;
/// Maximum total length of the tokens in a shard, in bytes.
const SHARD_LEN_MAX: usize = 2 << 20;
/// Number of trailing signature bytes used as the lookup key. A hit is then compared in full.
const TAIL_LEN: usize = 32;

/// A key ring with a cache. Replace the whole checker when the keys change, so that tokens of a removed key are
/// forgotten.
pub struct Checker {
    ring: KeyRing,
    /// Randomly seeded, so that callers cannot force collisions.
    hasher: RandomState,
    shards: [RwLock<CacheShard>; SHARDS],
}

/// Verified tokens and their total length.
#[derive(Default)]
struct CacheShard {
    tokens: HashMap<u64, CachedToken, BuildHasherDefault<IdentityHasher>>,
    len: usize,
}

impl CacheShard {
    fn has_capacity_for(&self, token: &str) -> bool {
        self.tokens.len() < SHARD_MAX && self.len + token.len() <= SHARD_LEN_MAX
    }

    fn retain(&mut self, keep: impl Fn(&CachedToken) -> bool) {
        self.tokens.retain(|_, cached| keep(cached));
        self.len = self.tokens.values().map(|cached| cached.token.len()).sum();
    }
}

struct CachedToken {
    token: Box<str>,
    bearer: Arc<Bearer>,
}

impl Checker {
    /// Creates a checker with an empty cache.
    pub fn new(ring: KeyRing) -> Self {
        Self { ring, hasher: RandomState::new(), shards: array::from_fn(|_| RwLock::default()) }
    }

    /// The keys.
    pub const fn ring(&self) -> &KeyRing {
        &self.ring
    }

    /// Verifies a token at the Unix time `now_s`.
    ///
    /// # Errors
    /// Returns the reason for rejecting it.
    pub fn check(&self, token: &str, now_s: u64) -> Result<Arc<Bearer>, TokenError> {
        if let Some(bearer) = self.lookup(token) {
            bearer.holds(now_s)?;
            return Ok(bearer);
        }
        let bearer = Arc::new(self.ring.check(token, now_s)?);
        self.remember(token, &bearer, now_s);
        Ok(bearer)
    }

    /// Looks a token up in the cache, without verifying a signature.
    pub fn remembered(&self, token: &str, now_s: u64) -> Option<Arc<Bearer>> {
        self.lookup(token).filter(|bearer| bearer.validity.holds(now_s).is_ok() && bearer.holds(now_s).is_ok())
    }

    fn lookup(&self, token: &str) -> Option<Arc<Bearer>> {
        let (hash, shard) = self.locate(token);
        let shard = shard.read().unwrap_or_else(PoisonError::into_inner);
        shard.tokens.get(&hash).filter(|cached| *cached.token == *token).map(|cached| Arc::clone(&cached.bearer))
    }

    /// Caches a token that has been verified elsewhere.
    #[doc(hidden)]
    pub fn remember(&self, token: &str, bearer: &Arc<Bearer>, now_s: u64) {
        let (hash, shard) = self.locate(token);
        let mut shard = shard.write().unwrap_or_else(PoisonError::into_inner);
        if !shard.has_capacity_for(token) {
            shard.retain(|cached| cached.bearer.validity.holds(now_s).is_ok());
        }
        if !shard.has_capacity_for(token) {
            shard.retain(|_| false);
        }
        let before = shard.tokens.insert(hash, CachedToken { token: token.into(), bearer: Arc::clone(bearer) });
        shard.len = shard.len + token.len() - before.map_or(0, |before| before.token.len());
    }

    fn locate(&self, token: &str) -> (u64, &RwLock<CacheShard>) {
        let bytes = token.as_bytes();
        let hash = self.hasher.hash_one(&bytes[bytes.len().saturating_sub(TAIL_LEN)..]);
        (hash, &self.shards[hash as usize % SHARDS])
    }
}

/// Hasher for keys that are already hashes.
#[derive(Default)]
struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        // Never called, because keys are `u64`.
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        self.0 = hasher.finish();
    }

    fn write_u64(&mut self, hash: u64) {
        // The lowest bits already selected the shard.
        self.0 = hash.rotate_right(SHARDS.trailing_zeros());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::token::{Claims, Key, Role, Signer};

    const SECRET: &str = "a secret of some length";
    const NOW: u64 = 4_000_000_000;

    fn checker(secret: &str) -> Checker {
        Checker::new(KeyRing::new(vec![Key::from_secret(secret).unwrap()], []))
    }

    fn token(subject: &str, seconds: u64) -> String {
        Signer::from_secret(SECRET).unwrap().sign(&Claims::new(subject, Role::Administrator, NOW, seconds)).unwrap()
    }

    #[test]
    fn a_verified_token_is_cached_until_it_expires() {
        let checker = checker(SECRET);
        let token = token("somebody", 60);
        assert!(checker.remembered(&token, NOW).is_none());
        let bearer = checker.check(&token, NOW).unwrap();
        assert!(Arc::ptr_eq(&bearer, &checker.check(&token, NOW + 1).unwrap()));
        assert!(Arc::ptr_eq(&bearer, &checker.remembered(&token, NOW + 1).unwrap()));
        assert_eq!(checker.check(&token, NOW + 200), Err(TokenError::Expired(140)));
        assert!(checker.remembered(&token, NOW + 200).is_none());
    }

    #[test]
    fn a_forged_token_neither_hits_nor_enters_the_cache() {
        let checker = checker(SECRET);
        let good = token("somebody", 60);
        checker.check(&good, NOW).unwrap();
        let other = token("somebody else", 60);
        // The same signature with another payload has the same lookup key.
        let (message, _) = other.rsplit_once('.').unwrap();
        let (_, signature) = good.rsplit_once('.').unwrap();
        let forged = format!("{message}.{signature}");
        for _ in 0..2 {
            assert_eq!(checker.check(&forged, NOW), Err(TokenError::Signature));
            assert!(checker.remembered(&forged, NOW).is_none());
        }
        assert!(checker.remembered("", NOW).is_none());
    }

    #[test]
    fn memory_is_bounded_however_many_tokens_there_are() {
        let checker = checker(SECRET);
        for n in 0..2 * SHARDS * SHARD_MAX {
            checker.check(&token(&n.to_string(), 60), NOW).unwrap();
        }
        let kept: usize = checker.shards.iter().map(|shard| shard.read().unwrap().tokens.len()).sum();
        assert!((1..=SHARDS * SHARD_MAX).contains(&kept), "{kept}");
        for n in 0..2 * SHARDS * SHARD_LEN_MAX / 20_000 {
            checker.check(&token(&format!("{n:020000}"), 60), NOW).unwrap();
        }
        for shard in &checker.shards {
            let shard = shard.read().unwrap();
            let len: usize = shard.tokens.values().map(|cached| cached.token.len()).sum();
            assert!(len == shard.len && len <= SHARD_LEN_MAX, "{len} {}", shard.len);
        }
    }
}
