//! Removes a node, user, team or case, and what other subjects keep for it or for a space.

pub(crate) mod cases;
pub(crate) mod nodes;
pub(crate) mod schedules;
pub(crate) mod teams;
pub(crate) mod users;
