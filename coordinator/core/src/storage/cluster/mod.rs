//! The cluster's origin, counters and settings, and its role towards another one.

pub mod create_or_restore;
pub mod id_allocation;
pub mod lookup;
pub mod role;
