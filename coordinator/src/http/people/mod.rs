//! Routes for logins, users, teams and what they have granted.

pub(super) mod accounts;
pub(super) mod grants;
pub(super) mod teams;
pub(super) mod users;
