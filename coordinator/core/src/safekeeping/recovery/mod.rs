//! Recovery from an outdated or lost cluster state.
//!
//! Each replica has its material's description beside it, from which the record can be recreated. Nodes remember
//! the newest change that they have heard of. A state that lacks it has gone back, raises its counters, and awaits a review.

pub mod described_cases;
pub mod descriptions;
pub mod inventory;
pub(crate) mod lost_cases;
pub mod review;
