//! Decides where replicas belong: one [`rule`], and one account of [`room`]. docs/reference/placement.md describes
//! both.

pub mod absent_receiver;
pub(crate) mod clone_target;
mod explanation;
pub(crate) mod layout;
pub mod node_preference;
pub(crate) mod obstacle;
pub mod population;
pub mod room;
pub(crate) mod rule;
pub mod upload_affinity;
mod upload_check;
pub mod upload_target;
pub(crate) mod views;
