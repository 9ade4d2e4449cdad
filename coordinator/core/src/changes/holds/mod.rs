//! Spreads the holds of places to their files.

pub(crate) mod claims;
pub(crate) mod places;
