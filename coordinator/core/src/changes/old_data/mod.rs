//! What only the data of earlier versions needs.
//!
//! Their log entries are applied again after a crash, after damage to the saved state, and by a new coordinator. Each must
//! then give the state that it gave at first, so [`apply`](crate::apply) asks
//! [`since`](crate::data::state::since) which rules were in force. Nothing else does: a coordinator serves
//! nothing before the protocol is that of 0.9.0.
//!
//! When a mechanism is replaced, what the replay still needs of it moves here.

pub mod audit_entries;
pub mod copied_periods;
pub mod hidden;
pub(crate) mod moved_outputs;
pub(crate) mod raising;
pub(crate) mod two_trashes;
