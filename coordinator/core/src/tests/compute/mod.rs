//! Tests of the rules in [`crate::compute`].

pub(crate) mod batch_inputs_and_outputs;
mod columns;
mod fair_queue;
mod filters;
mod large_batches;
mod quick_lanes;
mod result_histories;
mod results;
mod run_placement;
mod runs;
pub(crate) mod runs_batches_and_schedules;
