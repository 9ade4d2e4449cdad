//! The error of all analyses.

use microtome_slide::SlideError;
use std::io;

/// Why an analysis failed.
#[derive(Debug, thiserror::Error)]
pub enum AnalysisError {
    /// The caller cancelled the analysis.
    #[error("stopped")]
    Stopped,
    /// The slide cannot be read.
    #[error(transparent)]
    Slide(#[from] SlideError),
    /// The files cannot be written.
    #[error("the outputs cannot be written: {0}")]
    Write(#[from] io::Error),
    /// The partial results are incomplete, or belong to another analysis or slide.
    #[error("the partial results cannot be merged: {0}")]
    Parts(String),
}
