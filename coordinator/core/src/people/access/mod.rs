//! Authorisation. [`decide`] is the only function that grants access, and follows `docs/reference/access.md`.

mod decision;
mod node_work;
mod question;
mod roles;
mod scope;
mod subject;
mod ticket_results;

pub use decision::decide;
pub use question::{Action, Decision, Place, Refusal, Resource};
pub use scope::Scope;
pub use subject::Subject;
