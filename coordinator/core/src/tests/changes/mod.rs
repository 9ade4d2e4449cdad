//! Tests of the rules in [`crate::changes`].

mod joint_changes;
pub(crate) mod slips;
