//! Commands for users, teams, cases and the audit log.

mod audit;
mod cases;
mod login;
mod teams;
mod users;

pub(crate) use audit::{Audit, audit};
pub(crate) use cases::{Cases, run as cases};
pub(crate) use login::{Login, Passwd, Register, log_in, log_out, passwd, register, who};
pub(crate) use teams::{Teams, run as teams};
pub(crate) use users::{Users, run as users};
