//! What sessions, service tokens, links, key pairs and schedules have in common: a parent, and one list.

pub mod leftovers;
pub mod list;
mod made_by;
