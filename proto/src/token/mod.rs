//! JSON Web Tokens, signed with the cluster's secret (HS256), with its key (EdDSA) or by an identity provider (RS256,
//! ES256, EdDSA).
//!
//! This module does no I/O; callers pass in the time. [`KeyRing`] verifies a token, [`Checker`]
//! caches the result, and [`Bearer::may`] gives its scope. Each key has one fixed algorithm. A token's issuer, key
//! id and algorithm only select among the keys, which prevents algorithm confusion.
//!
//! Tile URLs carry their token in the query, so that is a [`Ticket`]: it covers one material and ends within minutes.
//!
//! A cluster without a secret or key checks no tokens and listens only on loopback.

mod email_link;
mod error;
mod grantor;
mod jwks;
mod pass;
mod provider_accounts;
mod role_mapping;
mod scope;
mod settings;
mod signer;
#[cfg(test)]
mod tests;
mod ticket;
mod verification_cache;
mod verification_key;
mod verified_identity;
mod verifier;

pub use email_link::{Link, Purpose};
pub use error::TokenError;
pub use grantor::{Grantor, Parent};
pub use jwks::Jwks;
#[doc(hidden)]
pub use pass::{PASS_PREFIX, PASS_S, Pass, Transfer, origin};
pub use provider_accounts::Person;
pub use role_mapping::{Policy, find_claim};
pub use scope::{Allowed, Denied, admits_wrong_clocks, material_read, may_be_anonymous};
pub use settings::{KeysAt, Provider, Secret, Settings};
pub use signer::{Claims, Signer};
pub use ticket::{CreateToken, IssuedTicket, Right, Ticket};
pub use verification_cache::Checker;
pub use verification_key::{InvalidKey, Key};
pub use verified_identity::{Bearer, Role, Validity};
pub use verifier::KeyRing;

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Shortest secret accepted, in bytes.
pub const SECRET_LEN_MIN: usize = 16;
/// Longest token accepted, in bytes. Identity providers may list hundreds of groups and roles.
pub const TOKEN_LEN_MAX: usize = 32 << 10;
/// Tolerated clock skew, in seconds.
pub const LEEWAY_S: u64 = 30;
/// Tolerated clock skew for registration and heartbeats, from which a node learns the correct time.
pub const SERVER_LEEWAY_S: u64 = 86_400;
/// Lifetime of a user's access token, in seconds.
pub const ACCESS_TOKEN_S: u64 = 900;
/// Default lifetime of a ticket that reads, in seconds.
pub const TICKET_S: u64 = 300;
/// Maximum lifetime of a ticket that reads, in seconds.
pub const TICKET_S_MAX: u64 = 900;
/// Maximum size of a key set, in bytes.
pub const JWKS_LEN_MAX: usize = 256 << 10;
/// Maximum keys in a key set.
pub const JWKS_KEYS_MAX: usize = 64;

/// A newly issued token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IssuedToken {
    /// The token.
    pub token: String,
    /// When it expires.
    pub expires_at: Timestamp,
}

/// Returns the current Unix time in seconds.
pub fn now_s() -> u64 {
    u64::try_from(Timestamp::now().as_millis() / 1000).unwrap_or(0)
}

/// Deprecated name of [`TokenError`]. A re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use TokenError as Refused;
