//! Recovery from an outdated or lost cluster state.

pub mod apply;
pub mod commands;
