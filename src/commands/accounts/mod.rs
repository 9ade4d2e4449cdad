//! Commands for users, teams, cases and the audit log.

mod audit;
mod audit_verification;
mod cases;
mod login;
mod teams;
mod users;

pub(crate) use audit::{AuditArgs, audit};
pub(crate) use cases::{CasesCommand, run as cases};
pub(crate) use login::{LoginArgs, PasswdArgs, RegisterArgs, log_in, log_out, passwd, register, whoami};
pub(crate) use teams::{TeamsCommand, run as teams};
pub(crate) use users::{UsersCommand, run as users};
