//! Erases files and cases, and their traces in runs.

pub(crate) mod apply;
mod runs;
