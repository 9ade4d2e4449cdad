//! Tests of the rules in [`crate::answers`].

pub(crate) mod alerts;
mod api_views;
mod lasting_faults;
