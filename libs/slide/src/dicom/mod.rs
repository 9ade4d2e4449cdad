//! Reads the structure of DICOM files and messages (PS3.5 and PS3.10).
//!
//! The general DICOM libraries load a file's pixel data, whereas slides need only its offsets.

mod codec;
mod elements;
pub(crate) mod instance;

pub use codec::transfer_syntaxes;
pub use elements::{EXPLICIT_SYNTAX, Element, ElementReader, IMPLICIT_SYNTAX, PixelData, Tag, text};
pub use instance::{Instance, SLIDE_CLASS, first_texts, is_slide_image, series_of};
