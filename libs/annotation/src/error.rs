//! The reasons for which a file or a geometry is refused.

use microtome_proto::{
    Code, Problem,
    limits::{ANNOTATIONS_LEN_MAX, ANNOTATIONS_MAX},
};
use std::{fmt::Display, io};

/// Messages of parsers quote their input, which can be of any length.
const REASON_CHARS_MAX: usize = 400;

pub(crate) type Result<T> = std::result::Result<T, ReadError>;

/// Why a file or a geometry is refused.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct ReadError {
    code: Code,
    reason: String,
}

impl ReadError {
    pub(crate) fn new(code: Code, reason: impl Display) -> Self {
        Self { code, reason: reason.to_string().chars().take(REASON_CHARS_MAX).collect() }
    }

    pub(crate) fn invalid(reason: impl Display) -> Self {
        Self::new(Code::BadRequest, reason)
    }

    pub(crate) fn too_large(reason: impl Display) -> Self {
        Self::new(Code::TooLarge, reason)
    }

    pub(crate) fn slide_is_full() -> Self {
        let limit = format!("{ANNOTATIONS_MAX} annotations or {} MiB of GeoJSON", ANNOTATIONS_LEN_MAX >> 20);
        Self::too_large(format!("the slide would have more than {limit}: upload them as a file instead"))
    }

    pub(crate) fn in_object(self, number: u64) -> Self {
        Self::new(self.code, format!("at object {number}, {self}"))
    }
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        Self::invalid(format!("it is damaged or cut short ({error})"))
    }
}

impl From<serde_json::Error> for ReadError {
    fn from(error: serde_json::Error) -> Self {
        // The position is not that in the file.
        let reason = error.to_string();
        Self::invalid(format!("it is not valid GeoJSON ({})", reason.split(" at line ").next().unwrap_or_default()))
    }
}

impl From<ReadError> for Problem {
    fn from(error: ReadError) -> Self {
        let way_out = match error.code {
            Code::Conflict => "Nothing was stored. To replace them, use --replace, or replace=true in the API.",
            _ => "Nothing was stored. Correct the file, or export it again.",
        };
        Self { way_out: way_out.to_owned(), ..Self::new(error.code, error.reason) }
    }
}
