//! The audit log.
//!
//! [`command_events`] says what each command adds, [`log`] chains and stores the entries, and [`files`] moves the
//! oldest ones out of the cluster state.

pub mod accesses;
mod account_events;
pub mod actions;
pub mod apply;
pub mod command_events;
pub mod commands;
mod deletion_events;
pub mod events;
pub mod files;
pub mod filters;
pub mod log;
mod name_index;
mod named_material;
mod names;
pub mod reads;
pub mod records;
pub mod run_inputs;
mod site_events;
pub mod views;
mod whereabouts;
