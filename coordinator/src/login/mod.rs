//! The parts of logging in that run outside the state machine: password hashing, rate limiting and token generation.

mod attempts;
mod invitation;
mod passwords;
mod refresh;
mod settings;

pub(crate) use attempts::Attempts;
pub(crate) use invitation::InvitationToken;
pub(crate) use passwords::{Passwords, proof};
pub(crate) use refresh::RefreshToken;
pub use settings::{Accounts, Unused};

/// How long a refresh token lives, in seconds: thirty days from the last refresh.
pub(crate) const REFRESH_S: u64 = 30 * 86_400;
