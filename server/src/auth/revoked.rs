//! The set of revoked tokens and sessions.
//!
//! The cluster state holds the set, with a version and a size limit. A node reports its version in each heartbeat and
//! receives the whole set if it differs. Sessions are included because nodes cannot look them up.
//!
//! Each change clears the token cache. The set is therefore consulted only on a cache miss and adds no cost to the fast
//! path.

use microtome_proto::{SessionId, token::Bearer};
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
    has_sessions: bool,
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
        let has_sessions = tokens.iter().any(|token| token.parse::<SessionId>().is_ok());
        *current = Arc::new(RevokedSet { version, tokens: tokens.into_iter().collect(), has_sessions });
        true
    }

    pub(super) fn has(&self, token: &str) -> bool {
        let current = self.current();
        !current.tokens.is_empty() && current.tokens.contains(&token_hash(token))
    }

    /// Whether the set contains any session ids.
    pub(super) fn has_sessions(&self) -> bool {
        self.current().has_sessions
    }

    pub(super) fn has_session_of(&self, bearer: &Bearer) -> bool {
        bearer.session.as_ref().is_some_and(|session| self.current().tokens.contains(session.as_str()))
    }

    fn current(&self) -> Arc<RevokedSet> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}
