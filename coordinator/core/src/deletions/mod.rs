//! The one way to delete. With `keep_deleted`, it leads through the trash.
//!
//! A kept file stays in its table with its replicas, annotations and notes. It
//! [counts as deleted](crate::materials::records::MaterialRecord::is_deleted) for everything but the upkeep of its copies,
//! so code that has never heard of this module treats it as gone.

pub mod apply;
pub(crate) mod cases;
pub mod commands;
pub(crate) mod evidence;
pub(crate) mod plan;
pub mod records;
pub mod room;
pub(crate) mod undo;
pub mod views;
