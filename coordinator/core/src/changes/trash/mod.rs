//! Deletes files and cases, and brings them back.

pub(crate) mod apply;
pub(crate) mod cases;
pub(crate) mod giving_way;
pub(crate) mod stand_ins;
pub(crate) mod swapping;
pub(crate) mod undo;
