//! Changes a file's attributes after its upload, and says [who sees them](visibility).
//!
//! Values are stored as the text that was typed. What that text means is [described](records::PlaceColumns) once for a place.

pub mod apply;
pub mod corrections;
pub mod describing;
pub mod entries;
pub mod records;
mod survey;
pub mod undo;
pub mod visibility;
