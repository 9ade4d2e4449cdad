//! Batches: one pipeline applied to many materials.

pub mod backlog;
pub mod input_folder_summary;
pub mod inputs_of_runs;
pub mod retry;
pub mod reuse;
pub mod selection;
pub mod steps;
