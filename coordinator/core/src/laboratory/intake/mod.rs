//! Puts arriving slides into their cases. The leader reads the numbers and the log has its decisions, so a later
//! version may read them differently.

pub mod announcements;
mod block_and_stain;
pub mod case_check;
pub mod case_files;
pub(crate) mod completeness;
pub mod decision;
pub(crate) mod index;
pub mod lookup;
pub mod numbers;
mod patients;
pub mod plan;
pub mod progress;
mod rescans;
pub mod sources;
