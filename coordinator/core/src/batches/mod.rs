//! Batches: one pipeline applied to many materials.

pub mod apply;
pub mod input_folder_summary;
pub mod progress;
pub mod records;
pub mod retry;
pub mod selection;
pub mod views;
