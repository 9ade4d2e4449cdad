//! Sets attributes, and undoes a sheet.

pub mod apply;
pub(crate) mod undo;
