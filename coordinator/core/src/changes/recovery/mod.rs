//! Brings the state up to date with what the nodes hold.

pub(crate) mod apply;
mod described_cases;
pub(crate) mod newer_descriptions;
