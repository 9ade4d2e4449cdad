//! Users, sessions, teams and cases.

pub mod case_deletion;
pub mod case_numbers;
pub mod cases;
pub mod commands;
pub mod invitations;
pub mod owners;
pub mod portable;
pub mod preconditions;
pub mod provider_login;
pub mod records;
pub mod registration_and_removal;
pub mod registration_and_removal_commands;
pub mod revoked_tokens;
pub mod sessions;
pub(crate) mod shutout;
pub mod teams;
pub mod user_queries;
pub mod users;
pub mod views;
