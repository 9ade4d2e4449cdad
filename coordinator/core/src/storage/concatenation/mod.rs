//! Materials that are concatenated from partial uploads.
//!
//! A part is a hidden material with one replica. One log entry creates the final material and claims its parts, which
//! stay until it is verified or deleted. Unlike an upload, a concatenation can move to another node.
//!
//! This module plans. The commands are applied in `changes::uploads::concatenation`.

pub mod node_choice;
pub mod plan;
