//! Stores a material or a run. Results follow their inputs and runs follow their results, so these call each other.

pub(crate) mod material;
pub(crate) mod material_indexes;
pub(crate) mod need;
pub(crate) mod old_data;
pub mod results;
pub(crate) mod run;
