//! The one list of what the scans of a source have left out or doubt, and people's answers to it.

use crate::{MaterialId, limits::SOURCE_ANSWERS_MAX};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A file or folder that a scan has left out or doubts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Finding {
    /// Names it in an answer.
    pub id: String,
    /// Its path in the source.
    pub path: String,
    /// What kind of finding it is.
    pub kind: FindingKind,
    /// Why it is in this list.
    pub reason: String,
    /// Its material, if it is listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub material: Option<MaterialId>,
    /// The slide that it may be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<MaterialId>,
    /// The answers that it takes.
    pub answers: Vec<FindingAnswer>,
}

/// The kinds of findings, the most urgent first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FindingKind {
    /// A person must say whether it is a known slide.
    #[default]
    Question,
    /// It cannot be read.
    Unreadable,
    /// It is still being written.
    Waiting,
    /// It is left out, but may be a slide.
    Overlooked,
    /// Its files are listed one by one, although they look like the parts of a slide.
    Ungrouped,
    /// Its material was deleted.
    Deleted,
    /// A person has answered "ignore".
    Ignored,
    /// It is hidden, temporary, empty or excluded.
    LeftOut,
}

impl FindingKind {
    /// Its name for people.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Question => "question",
            Self::Unreadable => "unreadable",
            Self::Waiting => "arriving",
            Self::Overlooked | Self::LeftOut => "left out",
            Self::Ungrouped => "ungrouped",
            Self::Deleted => "deleted",
            Self::Ignored => "ignored",
        }
    }
}

/// What a person says about a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FindingAnswer {
    /// It is the same slide as the earlier one, and gets its work.
    Same,
    /// It is a slide of its own.
    New,
    /// Its path is left out from now on.
    Ignore,
}

/// `POST /v1/sources/{space}/answers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AnswerFindings {
    /// The ids of the findings.
    #[schemars(length(max = SOURCE_ANSWERS_MAX))]
    pub ids: Vec<String>,
    /// The answer to all of them.
    pub answer: FindingAnswer,
}

impl AnswerFindings {
    /// Gives these findings one answer.
    pub const fn new(ids: Vec<String>, answer: FindingAnswer) -> Self {
        Self { ids, answer }
    }
}

/// What has become of an answer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct AnsweredFindings {
    /// The number of findings that have taken it.
    pub answered: u64,
    /// For the ids of the others, the reason.
    pub refused: std::collections::BTreeMap<String, String>,
}
