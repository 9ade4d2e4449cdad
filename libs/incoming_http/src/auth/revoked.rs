//! The set of revoked tokens, sessions, users and nodes.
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

/// Begins an entry that ends with a time in Unix seconds, and stands for all tokens from before it.
pub const ISSUED_BEFORE: &str = "before:";

#[derive(Default)]
pub(super) struct RevocationList(RwLock<Arc<RevokedSet>>);

#[derive(Default)]
struct RevokedSet {
    version: u64,
    tokens: HashSet<String>,
    has_ids: bool,
    issued_before_s: u64,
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
        let issued_before_s =
            tokens.iter().find_map(|token| token.strip_prefix(ISSUED_BEFORE)?.parse().ok()).unwrap_or(0);
        *current = Arc::new(RevokedSet { version, tokens: tokens.into_iter().collect(), has_ids, issued_before_s });
        true
    }

    pub(super) fn has(&self, token: &str) -> bool {
        let current = self.current();
        !current.tokens.is_empty() && current.tokens.contains(&token_hash(token))
    }

    pub(super) fn has_node(&self, node: &microtome_proto::NodeId) -> bool {
        self.current().tokens.contains(node.as_str())
    }

    /// Returns the time of the restore before which tokens are not accepted, or 0.
    pub(super) fn issued_before_s(&self) -> u64 {
        self.current().issued_before_s
    }

    /// Whether the set contains anything but hashes of tokens.
    pub(super) fn needs_claims(&self) -> bool {
        self.current().has_ids || self.issued_before_s() > 0
    }

    /// Whether the token is from before a restore, or its session is revoked, or the user who made this ticket.
    pub(super) fn has_claims_of(&self, bearer: &Bearer) -> bool {
        let revoked = &self.current().tokens;
        // Logging in again would not help the users of a provider whose tokens have no time of issue.
        let is_exempt = bearer.role == Role::Server || (bearer.person.is_some() && bearer.validity.from_s == 0);
        (bearer.validity.from_s < self.issued_before_s() && !is_exempt)
            || bearer.session.as_ref().is_some_and(|session| revoked.contains(session.as_str()))
            || (bearer.role == Role::Ticket && revoked.contains(super::maker_of(bearer)))
    }

    fn current(&self) -> Arc<RevokedSet> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}
