//! The audit log.
//!
//! [`command_events`] says what each command adds, [`log`] chains and stores the entries, and
//! [`files`](crate::changes::audit::files) moves the oldest ones out of the cluster state.

mod account_events;
pub mod actions;
pub(crate) mod audit_file;
pub mod command_events;
mod deletion_events;
pub mod events;
pub mod filters;
pub mod log;
mod name_index;
mod named_material;
pub(crate) mod names;
pub mod reads;
pub(crate) mod recording;
pub mod run_inputs;
mod site_events;
mod whereabouts;
