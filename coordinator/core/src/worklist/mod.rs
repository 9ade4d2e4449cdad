//! The daily work on cases: assignments, notes and their notices, and the slides that each person has seen.

pub(crate) mod apply;
pub mod commands;
pub mod progress;
pub mod records;
pub mod views;
