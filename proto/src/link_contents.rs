//! What a link or consultation gives out and what it leaves out, for its maker.

use crate::{MaterialId, redaction::Redaction, share::ShareTarget};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What links and consultations hide unless they are told otherwise.
pub const HIDDEN_BY_DEFAULT: Redaction = Redaction::Identifiers;
/// The most pictures that one link can include.
pub const INCLUDED_PICTURES_MAX: usize = 100;
/// The most files that are named as left out.
pub const LEFT_OUT_NAMES_MAX: usize = 1_000;

/// The body of `POST /v1/link/preview`: a link that has yet to be made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PreviewLink {
    /// The space, case or material.
    pub target: ShareTarget,
    /// Defaults to `identifiers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hide: Option<Redaction>,
    /// The plain pictures to include.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = INCLUDED_PICTURES_MAX))]
    pub pictures: Vec<MaterialId>,
    /// Whether it is a consultation. The target must then be a case.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub consultation: bool,
}

/// What a link has now. Files that arrive later follow the same rules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LinkContents {
    /// What is hidden, including by the space's policy.
    pub hide: Redaction,
    /// The number of files that it gives out.
    pub files: u64,
    /// The number of files that it leaves out.
    pub left_out: u64,
    /// Up to 1,000 of those, by reason and name. Files that the maker may not read are only counted.
    pub left_out_files: Vec<LeftOutFile>,
}

/// A file that a link does not give out.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct LeftOutFile {
    /// Why.
    pub reason: LeftOutReason,
    /// Its path in a space, or else its name.
    pub name: String,
    /// Its id.
    pub material: MaterialId,
    /// Whether the maker may name it in `pictures`.
    pub may_include: bool,
}

/// Why a link leaves out a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LeftOutReason {
    /// It is a slide that names another case or patient.
    OtherPatient,
    /// It is a plain picture, which may be a photograph of a label.
    Picture,
    /// No node has read it yet. It appears if it turns out to be a slide.
    NotReadYet,
    /// It is no slide, or cannot be read as one.
    NotASlide,
    /// The maker may not give it out.
    NotAllowed,
    /// The link lists only the newest 10,000 files by name.
    TooMany,
}

impl fmt::Display for LeftOutFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match self.reason {
            LeftOutReason::OtherPatient => "names another case or patient",
            LeftOutReason::Picture => "is a plain picture, which may show a label",
            LeftOutReason::NotReadYet => "is not yet known to be a slide",
            LeftOutReason::NotASlide => "is not a readable slide",
            LeftOutReason::NotAllowed => "is not yours to give out",
            LeftOutReason::TooMany => "is older than the files that one link can list",
        };
        write!(f, "{} {why}", self.name)
    }
}
