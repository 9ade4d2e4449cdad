//! Expiry of materials by age and by idle time. It leads into the trash, and also ends a file's time there.
//!
//! The planner proposes an expiry, and `apply` checks again that it is due. An extension, a read or a run that is
//! committed in between therefore keeps the material.

pub mod idle_expiry;
pub mod lifetime;
pub mod place_periods;
pub mod plan;
