//! Tests of the rules in [`crate::people`].

pub(crate) mod accounts;
