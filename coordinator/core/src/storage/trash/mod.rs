//! The trash, through which every removal of a file leads unless it is asked to be final.
//!
//! A file in the trash stays in its table with its replicas, annotations, notes and links. It
//! [counts as deleted](crate::materials::records::MaterialRecord::is_deleted) for everything but the upkeep of its copies,
//! so code that has never heard of this module treats it as gone.

pub mod apply;
pub(crate) mod cases;
pub mod commands;
pub(crate) mod evidence;
pub mod giving_way;
pub(crate) mod plan;
pub mod records;
pub mod removing;
pub mod room;
pub(crate) mod stand_ins;
mod swapping;
pub(crate) mod undo;
pub mod views;
