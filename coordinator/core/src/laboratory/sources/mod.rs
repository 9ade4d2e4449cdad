//! Serves the files of a folder or bucket where they are.
//!
//! Such a file is a material with a population of 0. Any node that reaches the source reads it, so raising the population is
//! an ordinary clone from one of them. One of these nodes, the keeper, scans and hashes. No scan deletes a material with work.

mod audience;
pub(crate) mod detaching;
pub mod findings;
pub(crate) mod index;
pub mod roots;
pub(crate) mod work;
