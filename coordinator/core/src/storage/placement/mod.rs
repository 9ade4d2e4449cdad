//! Decides where replicas belong: one [`rule`], and one account of [`room`]. docs/reference/placement.md describes
//! both.
//!
//! Previews and the reasons for a wait call the planner's own functions, so they cannot differ from what it does.

pub mod absent_receiver;
pub(crate) mod clone_target;
pub mod node_preference;
pub(crate) mod obstacle;
pub mod room;
pub(crate) mod rule;
pub(crate) mod stand_in_room;
pub mod upload_affinity;
mod upload_check;
pub mod upload_target;
