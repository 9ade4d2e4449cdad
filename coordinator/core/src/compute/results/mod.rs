//! The results of runs: which one is a slide's, whether it still holds, and its ties to the files that it is derived from.

pub mod dependents;
pub(crate) mod figures;
pub(crate) mod of_slide;
pub(crate) mod old_data;
pub(crate) mod outdated;
pub mod regions;
