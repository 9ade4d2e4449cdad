//! Finds the accession numbers in a text that look like those of a rule's examples.

pub mod ambiguity;
mod barcode_layout;
mod dates;
mod pattern;
pub mod reader;
pub(crate) mod runs;
mod shape;
#[cfg(test)]
mod tests;

pub use ambiguity::check_new_examples;
pub use reader::{Fit, NumberReader, Reading};
