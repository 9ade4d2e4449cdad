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
mod affinity;
pub mod apply;
pub mod audit;
pub mod balance;
pub mod batches;
pub mod calendar;
pub mod command;
pub mod departure;
mod draft;
pub mod form;
pub mod founding;
pub mod input_folder;
pub mod joins;
pub mod keys;
pub mod observed;
pub mod operate;
pub mod orders;
mod pace;
pub mod pipelines;
pub mod placement;
pub mod plan;
pub mod preference;
pub mod present;
pub mod roster;
pub mod same;
pub mod schedules;
pub mod settle;
mod standing;
pub mod tables;
pub mod uses;
pub mod view;

#[cfg(test)]
mod tests;
