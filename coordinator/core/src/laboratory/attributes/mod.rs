//! A file's attributes: how they are stored, how they are read, and [who sees them](visibility).

pub(crate) mod columns;
pub(crate) mod earlier_values;
pub mod entries;
pub(crate) mod survey;
pub(crate) mod values;
pub mod visibility;
