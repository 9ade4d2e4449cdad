//! Routes for pipelines, runs, batches and the tables of studies.

pub(super) mod batches;
pub(super) mod pipelines;
pub(super) mod runs;
pub(super) mod studies;
pub(super) mod tes;
