//! What only the data of versions before 0.9.0 needs.
//!
//! Their log entries are applied again after a crash, after damage to the saved state, and by a new coordinator. Each must
//! then give the state that it gave at first, so [`apply`](crate::apply) asks [`since`] which rules were in force. Nothing
//! else does: a coordinator serves nothing before the protocol is raised.
//!
//! When a mechanism is replaced, what the replay still needs of it moves here.

pub mod audit_entries;
pub(crate) mod moved_outputs;
pub(crate) mod raising;
pub(crate) mod since;
pub(crate) mod superseded_regions;
