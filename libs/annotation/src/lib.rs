//! Reads the annotation files of other programs, and defines which area an outline encloses.
//!
//! [`plan_import`] reads a whole file and compares it with the stored annotations before anything is changed.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod area;
mod collector;
mod crossing_limit;
mod error;
mod feature;
mod formats;
mod geometry;
mod import_plan;
mod mark;
mod merge;
mod properties;
mod shapes;
mod slide_frame;
mod stored_features;

pub use error::ReadError;
pub use geometry::{Geometry, Point};
pub use import_plan::{ImportPlan, PlannedEdit, SeekRead, StoredAnnotation, plan_import};
pub use mark::{Mark, MarkSize};
pub use shapes::ShapeIndex;
pub use slide_frame::SlideFrame;
pub use stored_features::{ClassMember, member_of_class, prepare_for_export, region_of, repair_stored};
