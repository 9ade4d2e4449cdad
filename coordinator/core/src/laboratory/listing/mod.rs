//! The index by which a list visits only the records that its caller may see.

pub(crate) mod first_use_of_space;
pub mod material_filter;
pub(crate) mod runs_on;
pub mod scope_index;
