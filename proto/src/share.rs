//! Shares: links and S3 key pairs, which give programs access to files without a login.

use crate::{
    CaseId, MaterialId, ShareId, Timestamp, account::Confidential, link_contents::LinkContents, redaction::Redaction,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The space, case or material of a share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ShareTarget {
    /// The files of a space, including later ones.
    Space(String),
    /// The files of a case, including later ones.
    Case(CaseId),
    /// One material.
    Material(MaterialId),
    /// Every space that the creator may read. Only for S3 key pairs.
    AllSpaces,
}

/// What an S3 key pair allows, as far as its creator may do it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum S3Access {
    /// Listing and reading.
    Read,
    /// Also writing and deleting.
    Write,
}

impl fmt::Display for ShareTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Space(name) => write!(f, "space {name}"),
            Self::Case(id) => id.fmt(f),
            Self::Material(id) => id.fmt(f),
            Self::AllSpaces => f.write_str("all spaces"),
        }
    }
}

/// The body of `POST /v1/shares`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateShare {
    /// The space, case or material.
    pub target: ShareTarget,
    /// Lifetime in seconds.
    #[schemars(range(min = 1, max = crate::limits::LIFE_S_MAX))]
    pub expires_in_s: u64,
    /// The purpose or recipient of the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = crate::limits::NAME_LEN_MAX))]
    pub label: Option<String>,
    /// Defaults to `identifiers` for a link, and to `nothing` for a key pair. The space's policy applies if it is stricter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hide: Option<Redaction>,
    /// Creates an S3 key pair instead of a link. The target must be a space, or all spaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Access>,
    /// Also gives out attributes: a key pair in headers, and a link at `FILE.attributes.json`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub attributes: bool,
    /// Lets the readers of a link see annotations. If identifiers are hidden, they get only outlines and classes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub annotations: bool,
    /// Plain pictures that a link shows although it hides something. Their pixels are given out unchecked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = crate::link_contents::INCLUDED_PICTURES_MAX))]
    pub pictures: Vec<MaterialId>,
}

/// A share, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Share {
    /// Also the name under which the audit log shows its downloads.
    pub id: ShareId,
    /// The space, case or material.
    pub target: ShareTarget,
    /// The purpose or recipient of the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// What is hidden now, including by the space's policy.
    pub hide: Redaction,
    /// Set for an S3 key pair, whose access key is the id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Access>,
    /// Whether its readers get the files' attributes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub attributes: bool,
    /// Whether its readers see annotations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub annotations: bool,
    /// The plain pictures that its creator has included.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pictures: Vec<MaterialId>,
    /// The creator's name. Empty if tokens are not checked.
    pub created_by: String,
    /// When it was created.
    pub created_at: Timestamp,
    /// When the link stops working.
    pub expires_at: Timestamp,
    /// The last use, to within a minute. Absent if it was never used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
}

/// A new share with its secret, which is returned only once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CreatedShare {
    /// The share.
    #[serde(flatten)]
    pub share: Share,
    /// The path of a link, valid on every server. It contains the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<Confidential>,
    /// The secret key of an S3 key pair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_key: Option<Confidential>,
    /// What a link gives out and leaves out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contents: Option<LinkContents>,
}

/// Returns the bucket under which a key pair for one space has it. S3 clients accept only few characters.
pub fn bucket_name(space: &str) -> String {
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
    let name: String = space.chars().map(plain).take(63).collect();
    match name.trim_matches('-') {
        "" => "space".to_owned(),
        short if short.len() < 3 => format!("space-{short}"),
        name => name.to_owned(),
    }
}
