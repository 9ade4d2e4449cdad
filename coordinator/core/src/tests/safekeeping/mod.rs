//! Tests of the rules in [`crate::safekeeping`].

mod archives_and_holds;
pub(crate) mod audit;
mod expiry;
pub(crate) mod recovery;
