//! What sessions, service tokens, links, key pairs and schedules have in common: a parent, and one list.

pub(crate) mod apply;
pub mod leftovers;
mod made_by;
pub mod views;
