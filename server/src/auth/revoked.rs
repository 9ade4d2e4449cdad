//! The set of revoked tokens, sessions and users.
//!
//! The cluster state holds the set, with a version and a size limit. A node reports its version in each heartbeat and
//! receives the whole set if it differs. Sessions and users are included because nodes cannot look them up.
//!
//! Each change clears the token cache. The set is therefore consulted only on a cache miss and adds no cost to the fast
//! path.

use microtome_proto::{
    SessionId, UserId,
    token::{Bearer, Role},
};
use std::{
    collections::HashSet,
    sync::{Arc, PoisonError, RwLock},
};

/// Returns the hexadecimal BLAKE3 of a token's header and payload. The signature is excluded, because every ES256
/// signature has a second valid form.
pub fn token_hash(token: &str) -> String {
    let signed = token.rsplit_once('.').map_or(token, |(signed, _)| signed);
    blake3::hash(signed.as_bytes()).to_hex().to_string()
}

#[derive(Default)]
pub(super) struct RevocationList(RwLock<Arc<RevokedSet>>);

#[derive(Default)]
struct RevokedSet {
    version: u64,
    tokens: HashSet<String>,
    has_ids: bool,
}

impl RevocationList {
    pub(super) fn version(&self) -> u64 {
        self.current().version
    }

    /// Replaces the set if `version` is newer. Returns whether it did.
    pub(super) fn replace(&self, version: u64, tokens: Vec<String>) -> bool {
        let mut current = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if version <= current.version {
            return false;
        }
        let has_ids = tokens.iter().any(|token| token.parse::<SessionId>().is_ok() || token.parse::<UserId>().is_ok());
        *current = Arc::new(RevokedSet { version, tokens: tokens.into_iter().collect(), has_ids });
        true
    }

    pub(super) fn has(&self, token: &str) -> bool {
        let current = self.current();
        !current.tokens.is_empty() && current.tokens.contains(&token_hash(token))
    }

    /// Whether the set contains any ids of sessions or users.
    pub(super) fn has_ids(&self) -> bool {
        self.current().has_ids
    }

    /// Whether the token's session is revoked, or the user who created this material token.
    pub(super) fn has_id_of(&self, bearer: &Bearer) -> bool {
        let revoked = &self.current().tokens;
        bearer.session.as_ref().is_some_and(|session| revoked.contains(session.as_str()))
            || (bearer.role == Role::Viewer && revoked.contains(&bearer.name))
    }

    fn current(&self) -> Arc<RevokedSet> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}
