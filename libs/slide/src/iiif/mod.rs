//! The IIIF Image API, versions 3 and 2, at compliance level 2. Contains no HTTP code.
//!
//! URL segments are parsed into a [`Request`], which is resolved against a slide into a [`Plan`]: region, output size
//! and rotation. A plan either maps to a stored tile or is rendered. [`info`](info()) generates `info.json`. See
//! iiif.io/api/image/3.0 and 2.1 for the specifications.

mod draw;
mod info;
mod number;
mod plan;
mod region;
mod request;
mod rotation;
mod size;

pub use info::info;
pub use plan::Plan;
pub use request::{Format, Quality, Request};
pub use rotation::Rotation;

/// A version of the Image API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Version {
    /// 2.1, a superset of 2.0.
    V2,
    /// 3.0.
    V3,
}

impl Version {
    /// Returns the URL of this version's level 2 profile.
    pub const fn profile(self) -> &'static str {
        match self {
            Self::V2 => "http://iiif.io/api/image/2/level2.json",
            Self::V3 => "http://iiif.io/api/image/3/level2.json",
        }
    }

    /// The JSON-LD context of this version.
    pub const fn context(self) -> &'static str {
        match self {
            Self::V2 => "http://iiif.io/api/image/2/context.json",
            Self::V3 => "http://iiif.io/api/image/3/context.json",
        }
    }
}

/// The reason why a request is rejected before any pixel is read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// Malformed, unsupported, outside the slide or over a limit (HTTP 400).
    #[error("{0}")]
    Bad(String),
    /// Valid but not implemented (HTTP 501).
    #[error("{0}")]
    NotImplemented(String),
}

fn bad_request<T>(why: impl Into<String>) -> Result<T, Refused> {
    Err(Refused::Bad(why.into()))
}
