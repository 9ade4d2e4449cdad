//! Serves the files of a folder or bucket where they are.
//!
//! Such a file is a material with a population of 0. Any node that reaches the source reads it, so raising the population is
//! an ordinary clone from one of them. One of these nodes, the keeper, scans and hashes. No scan deletes a material with work.

pub mod answers;
pub mod apply;
mod audience;
pub mod commands;
mod deleted;
pub(crate) mod evidence;
mod files;
pub mod findings;
pub(crate) mod index;
mod joining;
mod merging;
pub mod readers;
mod reads;
pub mod records;
mod replaced;
pub mod roots;
pub mod upkeep;
pub mod views;
pub(crate) mod work;
