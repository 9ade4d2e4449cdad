//! Puts arriving slides into their cases. The leader reads the numbers and the log has its decisions, so a later
//! version may read them differently.

pub mod apply;
pub mod commands;
pub mod evidence;
pub mod lookup;
pub mod number_pattern;
pub mod plan;
pub mod records;
pub mod views;
