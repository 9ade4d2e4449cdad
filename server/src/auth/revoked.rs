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
pub(super) struct Revoked(RwLock<Arc<Known>>);

#[derive(Default)]
struct Known {
    version: u64,
    tokens: HashSet<String>,
    has_sessions: bool,
}

impl Revoked {
    pub(super) fn version(&self) -> u64 {
        self.known().version
    }

    /// Replaces the set if `version` is newer. Returns whether it did.
    pub(super) fn replace(&self, version: u64, tokens: Vec<String>) -> bool {
        let mut known = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if version <= known.version {
            return false;
        }
        let has_sessions = tokens.iter().any(|token| token.parse::<SessionId>().is_ok());
        *known = Arc::new(Known { version, tokens: tokens.into_iter().collect(), has_sessions });
        true
    }

    pub(super) fn has(&self, token: &str) -> bool {
        let known = self.known();
        !known.tokens.is_empty() && known.tokens.contains(&token_hash(token))
    }

    /// Whether the set contains any session ids.
    pub(super) fn has_sessions(&self) -> bool {
        self.known().has_sessions
    }

    pub(super) fn has_session_of(&self, bearer: &Bearer) -> bool {
        bearer.session.as_ref().is_some_and(|session| self.known().tokens.contains(session.as_str()))
    }

    fn known(&self) -> Arc<Known> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}
