//! Links that open a whole case for somebody without an account.

use crate::{
    MaterialId, ShareId, Timestamp, account::Confidential, annotation::AnnotationChange, link_contents::LinkContents,
    redaction::Redaction,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The longest life of a consultation: 90 days.
pub const CONSULTATION_S_MAX: u64 = 90 * 86_400;
/// The most opinions that one link can send.
pub const OPINIONS_MAX: usize = 20;
/// Ends a link's token that opens only its `slides/` tree. The stored hash covers it, so it cannot be cut off.
pub const VIEW_ONLY: &str = ".view";

/// `POST /v1/cases/{id}/consultations`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateConsultation {
    /// At most 90 days.
    pub expires_in_s: u64,
    /// Whom it is for. It signs their annotations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// Defaults to `identifiers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hide: Option<Redaction>,
    /// At least 6 characters, to be sent another way than the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passcode: Option<Confidential>,
    /// Whether the guest may download the files.
    #[serde(default)]
    pub downloads: bool,
    /// Whether the guest sees the annotations and may add their own.
    #[serde(default)]
    pub annotates: bool,
    /// What the guest is asked: at most 4096 bytes. It is shown as it is, whatever the link hides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<String>,
    /// Whether a guest from whom identifiers are hidden sees the names, comments and authors of others' annotations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub comments: bool,
    /// Plain pictures that the guest sees although something is hidden. Their pixels are given out unchecked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = crate::link_contents::INCLUDED_PICTURES_MAX))]
    pub pictures: Vec<MaterialId>,
}

/// A new consultation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CreatedConsultation {
    /// Its id among the grants.
    pub id: ShareId,
    /// The link, on any coordinator. It is shown only once.
    pub path: Confidential,
    /// When it ends.
    pub expires_at: Timestamp,
    /// What it gives out and leaves out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contents: Option<LinkContents>,
}

/// `POST /v1/consultation/unlock`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnlockConsultation {
    /// The link's URL fragment.
    pub link: Confidential,
    /// If it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passcode: Option<Confidential>,
}

/// A guest's credential.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConsultationKey {
    /// Also the token of the paths under `/t/`.
    pub key: Confidential,
}

/// A case as its guest sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Consultation {
    /// The case's number, unless that is hidden.
    pub name: String,
    /// In the order of their real names.
    pub slides: Vec<ConsultedSlide>,
    /// Whether `files/` is open.
    pub downloads: bool,
    /// Whether annotations are open.
    pub annotates: bool,
    /// When the link ends.
    pub expires_at: Timestamp,
    /// The sender's question.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<String>,
    /// What was sent with this link, oldest first.
    #[serde(default)]
    #[schemars(skip_serializing_if = "crate::optional_in_schema")]
    pub opinions: Vec<String>,
    /// The number of expected slides that have not arrived.
    #[serde(default)]
    #[schemars(skip_serializing_if = "crate::optional_in_schema")]
    pub missing: u64,
    /// The number of the case's files that the guest does not get.
    #[serde(default)]
    #[schemars(skip_serializing_if = "crate::optional_in_schema")]
    pub left_out: u64,
}

/// A slide of a consultation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ConsultedSlide {
    /// An alias, if identifiers are hidden.
    pub id: MaterialId,
    /// Its path under `slides/` and `files/`.
    pub name: String,
    /// Its part and block, such as `A1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// Its stain, if that is a common or an announced one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stain: Option<String>,
    /// Whether the case has a later scan of the same glass slide.
    #[serde(default)]
    #[schemars(skip_serializing_if = "crate::optional_in_schema")]
    pub rescanned: bool,
}

/// `POST /v1/consultation/annotations` and `/v1/consultation/changes`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GuestAnnotations {
    /// The consultation's key.
    pub key: Confidential,
    /// The slide's name.
    pub slide: String,
    /// For reading: the last version that the guest has.
    #[serde(default)]
    pub since: u64,
    /// For changing.
    #[serde(default)]
    pub changes: Vec<AnnotationChange>,
}

/// `POST /v1/consultation/opinions`. A text that the link has just sent is not stored again.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct GuestOpinion {
    /// The consultation's key.
    pub key: Confidential,
    /// Plain text: at most 4096 bytes of UTF-8.
    pub text: String,
}

/// A consultation, as the case's team sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SentConsultation {
    /// Whom it is for.
    pub guest: String,
    /// Who made the link.
    pub sender: String,
    /// The sender's question.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<String>,
    /// Whether the guest has sent an opinion.
    pub answered: bool,
    /// When the link ends.
    pub expires_at: Timestamp,
}
