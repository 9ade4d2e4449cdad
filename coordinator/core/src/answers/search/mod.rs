//! Searches materials and cases, and presents what was found.

pub mod cases;
pub mod materials;
