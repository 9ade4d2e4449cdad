//! Users, sessions and teams.

pub(crate) mod grant_ending;
pub mod invitations;
mod lookup;
pub mod preconditions;
pub mod provider_login;
pub mod registration_and_removal;
pub mod revoked_tokens;
pub mod sessions;
pub(crate) mod shutout;
pub mod teams;
pub mod users;
