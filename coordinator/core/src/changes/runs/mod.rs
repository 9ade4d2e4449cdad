//! The life of a run, from its submission to its results.

pub(crate) mod apply;
pub(crate) mod batch_progress;
pub(crate) mod ending;
pub(crate) mod pausing;
pub(crate) mod pipelines;
mod result_keys;
pub(crate) mod shards;
