//! The paths of share links, and how nodes ask a coordinator what one leads to.

use crate::{Code, MaterialId, Problem, ShareId, account::Confidential, text::percent_encoded};
use serde::{Deserialize, Serialize};

/// The route of share links on all servers.
pub const SHARE_ROUTE: &str = "/t/{token}/{*rest}";

/// A file or folder behind a share link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedPath {
    /// The link's token.
    pub token: Confidential,
    /// The decoded path below `files/`. That of a folder is empty or ends with a slash.
    pub path: String,
    /// Whether the request is for the file's reference file instead of its bytes.
    pub is_references: bool,
}

impl SharedPath {
    /// Interprets the parameters of [`SHARE_ROUTE`].
    ///
    /// # Errors
    /// `not_found` if `rest` is neither below `files` nor a JSON file below `refs`.
    pub fn parse(token: String, rest: &str) -> Result<Self, Problem> {
        let references = rest.strip_prefix("refs/").and_then(|path| path.strip_suffix(".json"));
        let path = references.or(rest.strip_prefix("files/")).or((rest == "files").then_some(""));
        let path = path.ok_or_else(|| Problem::new(Code::NotFound, "a link has files/PATH and refs/PATH.json"))?;
        Ok(Self { token: Confidential(token), path: path.to_owned(), is_references: references.is_some() })
    }

    /// Returns the URL path of the file or folder.
    pub fn url_path(&self) -> String {
        let segments: Vec<_> = self.path.split('/').map(percent_encoded).collect();
        format!("/t/{}/files/{}", self.token.0, segments.join("/"))
    }

    /// Returns the error for a path that leads nowhere.
    pub fn not_found(&self) -> Problem {
        Problem::new(Code::NotFound, format!("the link has no file or folder '{:.200}'", self.path))
    }
}

/// The material that a [`SharedPath`] leads to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedMaterial {
    /// The share that allows reading it.
    pub share: ShareId,
    /// The material.
    pub material: MaterialId,
    /// For a slide of several files, the rest of the path. It may be empty.
    pub inner_path: Option<String>,
}
