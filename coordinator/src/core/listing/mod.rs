//! Paginated lists, limited to the records that a caller may see.

pub mod index;
pub mod pagination;
pub mod records;
pub mod views;
