//! What the erasure of a patient's data takes, and what it cannot reach. `changes::erasure` carries it out.
//!
//! An erasure is a deletion for good, which also takes the texts that a deletion leaves behind.
//!
//! Each table [declares](crate::data::encoding::participation::Participation::erasure) what becomes of its records.

mod patients;
pub mod receipt;
pub mod scope;

/// Takes the place of a name.
pub(crate) const ERASED: &str = "erased";
