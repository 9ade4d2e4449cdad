//! Puts arriving slides into their cases. The leader reads the numbers and the log has its decisions, so a later
//! version may read them differently.

pub mod announcements;
pub mod apply;
mod block_and_stain;
pub mod case_check;
pub mod commands;
pub(crate) mod completeness;
pub mod decision;
pub mod evidence;
pub mod lookup;
pub mod numbers;
mod patients;
pub mod plan;
pub mod preview;
pub mod records;
mod rescans;
pub mod sources;
pub mod views;
