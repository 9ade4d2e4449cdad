//! The coordinator's decision logic. Pure: no clock, randomness, I/O, async or HTTP.
//!
//! It has two inputs. The *cluster state* ([`state_reader`], [`tables`]) is replicated and changes only through
//! [`apply::apply`], a function of the state and one [`command::Proposal`] from the log. The [`observations`] are the
//! leader's in-memory heartbeat data and are never stored. Everything else is derived from these two:
//!
//! - the commands that the leader proposes automatically ([`plan`]) and the orders for each node ([`orders`]);
//! - inventory reconciliation ([`inventory`]) and expiry of unused materials ([`idle_expiry`]);
//! - placement of data ([`placement`], [`concatenation`], [`balance`]);
//! - operations on nodes ([`node_operations`], [`removal_preview`]);
//! - authorisation ([`access`]) and audit log entries ([`audit_event`]);
//! - pipeline lookup ([`pipelines`]), batch inputs ([`batches`]) and schedule times ([`cron`]);
//! - API responses ([`present`]).

pub mod access;
pub mod apply;
pub mod audit_event;
pub mod balance;
pub mod batches;
mod clone_rate;
pub mod command;
pub mod concatenation;
pub mod cron;
pub mod dedup;
pub mod founding;
pub mod idle_expiry;
pub mod input_folder;
pub mod inventory;
pub mod key_encoding;
pub mod material_spec;
pub mod node_operations;
pub mod node_preference;
pub mod node_status;
pub mod observations;
pub mod orders;
pub mod parameter_schema;
pub mod pipelines;
pub mod placement;
pub mod plan;
pub mod present;
pub mod removal_preview;
mod replica_summary;
pub mod schedules;
pub mod state_reader;
pub mod tables;
mod transaction;
mod upload_affinity;

#[cfg(test)]
mod tests;
