//! Tests of the rules in [`crate::data`].

mod limits;
mod stored_format;
mod upgrade;
