//! Authorisation. [`decide`] is the only function that grants access, and follows `docs/reference/access.md`.

pub mod decision;
mod node_work;
pub mod question;
pub(crate) mod result_sources;
mod roles;
pub mod scope;
pub mod subject;
mod ticket_results;

pub use decision::decide;
pub use question::{Action, Decision, Refusal, Resource};
pub use scope::Scope;
pub use subject::Subject;
