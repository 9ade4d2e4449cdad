//! The trash, through which every removal of a file leads unless it is asked to be final.
//!
//! A file in the trash stays in its table with its replicas, annotations, notes and links. It
//! [counts as deleted](crate::data::records::materials::MaterialRecord::is_deleted) for everything but the upkeep of its copies,
//! so code that has never heard of this module treats it as gone.
//!
//! This module accounts for its room. Files enter it in [`removal`](crate::changes::removal), and leave it in `changes::trash`.

pub mod giving_way;
pub(crate) mod index;
pub(crate) mod kept_cases;
pub(crate) mod plan;
pub mod room;
pub(crate) mod stand_ins;
