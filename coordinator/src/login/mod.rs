//! The parts of logging in that run outside the state machine: password hashing, rate limiting and token generation.
//!
//! The log and the state contain only hashes of passwords and tokens. A login or reset link names the password hash
//! that it was made for, so `apply` rejects it after a password change. Failed attempts are counted in the leader's
//! memory.

mod accounts_config;
mod invitation_token;
pub(crate) mod openid_connect;
mod passwords;
pub(crate) mod provider_requests;
mod rate_limit;
mod refresh_token;
pub(crate) mod rotated_tokens;

pub use accounts_config::{AccountSettings, UnusedAccountPolicy};
pub(crate) use invitation_token::InvitationToken;
pub(crate) use passwords::{Passwords, password_digest};
pub(crate) use rate_limit::{AttemptLimiter, BlockedAddress};
pub(crate) use refresh_token::{Confirmation, RefreshToken};

/// How long a refresh token lives, in seconds: thirty days from the last refresh.
pub(crate) const REFRESH_S: u64 = 30 * 86_400;
