//! Applies what scans have found, and what people say about it.

pub mod answers;
pub(crate) mod apply;
mod deleted;
mod files;
mod joining;
mod merging;
mod reads;
mod replaced;
