//! The crate's error type.

use std::io;

/// An error while reading a slide.
#[derive(Debug, thiserror::Error)]
pub enum SlideError {
    /// The file is not in a recognised image format, or contains no image.
    #[error("not a slide: {0}")]
    NotASlide(String),
    /// The file appears valid but uses an unsupported format or feature.
    #[error("not supported: {0}")]
    Unsupported(String),
    /// The file is inconsistent: truncated, overwritten or crafted.
    #[error("damaged: {0}")]
    Damaged(String),
    /// The ICC profile is invalid or not an RGB profile.
    #[error("the ICC profile cannot be used: {0}")]
    BadProfile(String),
    /// There is no such level, tile or associated image.
    #[error("outside the slide: {0}")]
    Outside(String),
    /// The request exceeds a resource limit.
    #[error("too large: {0}")]
    TooLarge(String),
    /// Reading from the source failed.
    #[error("reading failed: {0}")]
    Io(#[from] io::Error),
}

pub(crate) type Result<T, E = SlideError> = std::result::Result<T, E>;
