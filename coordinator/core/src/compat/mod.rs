//! What lets coordinators of several versions share one log. The store converts older files itself, in `redb_log` and
//! `saved_state`, because the core does no I/O.

mod command_protocol;
pub mod since;
pub(crate) mod superseded_regions;
