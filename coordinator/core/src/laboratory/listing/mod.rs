//! Paginated lists, limited to the records that a caller may see.

pub mod material_filter;
pub mod pagination;
pub mod records;
pub mod scope_index;
pub mod views;
