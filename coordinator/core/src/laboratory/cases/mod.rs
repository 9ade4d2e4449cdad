//! A team's cases.

pub(crate) mod apply;
pub mod numbers;
pub(crate) mod plan;
pub(crate) mod portable;
pub(crate) mod spelling;
