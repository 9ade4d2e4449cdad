//! Batches: one pipeline applied to many materials.

pub mod apply;
pub mod backlog;
pub mod input_folder_summary;
pub mod inputs_of_runs;
pub mod progress;
pub mod records;
pub mod retry;
pub mod reuse;
pub mod selection;
pub mod steps;
pub mod views;
