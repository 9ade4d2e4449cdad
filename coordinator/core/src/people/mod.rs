//! Accounts, and who may do what.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `admission` | the nodes that have been let in |
//! | `owners` | the user behind a file or a run |
//! | `access` | the one function that grants or refuses a request |
//! | `accounts` | users, sessions, teams, invitations and revoked tokens |

pub mod access;
pub mod accounts;
pub mod admission;
pub mod owners;
