//! Passes: the tokens that nodes hold or see. Each is of use in one place, so a node cannot turn one against the cluster.
//!
//! A pass has an audience, for which every release refuses it as an access token.

use crate::{MaterialId, NodeId, redaction::Redaction};
use http::Method;
use serde::{Deserialize, Serialize};

/// Precedes the JSON Web Token.
pub const PASS_PREFIX: &str = "pass~";
/// Lifetime of a node's pass and of a ticket, in seconds. The slowest transfer must fit.
pub const PASS_S: u64 = 86_400;
pub(super) const AUDIENCE: &str = "microtome servers";

/// What a coordinator has signed for a call between servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Pass {
    /// A node calls coordinators, for as long as they know it by this key.
    Node { node: NodeId, key_hash: String },
    /// A coordinator calls the node at this [`origin`].
    Coordinator { to: String },
    /// A node calls other nodes about one material.
    Ticket { node: NodeId, material: MaterialId, transfer: Transfer },
}

/// What a ticket allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Transfer {
    /// Reading the stored bytes.
    Fetch,
    /// Reading them as a key pair with this policy gets them.
    FetchShared(Redaction),
    /// Reading only the hashes of a file in a source.
    FetchHashes,
    /// Sending or cancelling the upload.
    Send,
}

#[derive(Serialize, Deserialize)]
pub(super) struct PassClaims {
    pub(super) aud: String,
    pub(super) iat: u64,
    pub(super) exp: u64,
    pub(super) pass: Pass,
}

impl Pass {
    /// Whether the pass is meant for this route of a coordinator, which then decides on the resource.
    pub fn covers_on_coordinator(&self, method: &Method, path: &str) -> bool {
        let Self::Node { node, .. } = self else { return false };
        match (method.as_str(), &segments(path)[..]) {
            (_, ["internal", "v1", "nodes", id, _, ..]) => *id == node.as_str(),
            (_, ["internal", "v1", "materials" | "s3" | "shares" | "accesses", ..])
            | (
                "GET",
                ["v1", "cluster" | "nodes"]
                | ["v1", "materials" | "pipelines", _]
                | ["v1", "materials", _, "file" | "files"]
                | ["v1", "spaces", _, "files" | "arrivals"],
            )
            | ("POST", ["v1", "materials"])
            | ("DELETE", ["v1", "materials", _]) => true,
            _ => false,
        }
    }

    /// Whether the pass allows this request to the node at `url`.
    pub fn covers_on_node(&self, url: &str, method: &Method, path: &str) -> bool {
        match self {
            Self::Node { .. } => false,
            Self::Coordinator { to } => to == origin(url),
            Self::Ticket { material, transfer, .. } => transfer.material_of(method, path) == Some(material.as_str()),
        }
    }

    /// Returns the node that it was issued to.
    pub const fn node(&self) -> Option<&NodeId> {
        match self {
            Self::Node { node, .. } | Self::Ticket { node, .. } => Some(node),
            Self::Coordinator { .. } => None,
        }
    }
}

impl Transfer {
    /// Returns the material that a request names, if the request belongs to such a transfer.
    fn material_of<'a>(self, method: &Method, path: &'a str) -> Option<&'a str> {
        match (self, method.as_str(), &segments(path)[..]) {
            (Self::Fetch, "GET", ["internal", "v1", "blobs", id, "data" | "leaves" | "arriving"])
            | (Self::Fetch, "GET", ["v1", "materials", id, "file" | "files"])
            | (Self::Fetch, "POST", ["internal", "v1", "blobs", id, "verify"])
            | (Self::FetchHashes, "GET", ["internal", "v1", "blobs", id, "hashes"])
            | (Self::Send, "HEAD" | "PATCH" | "DELETE", ["v1", "uploads", id]) => Some(id),
            (Self::FetchShared(policy), "GET", ["internal", "v1", "blobs", id, "shared", hide])
                if *hide == policy.to_string() =>
            {
                Some(id)
            }
            _ => None,
        }
    }
}

/// Returns the host and port of a URL. The scheme does not count, because a server has both on one port.
pub fn origin(url: &str) -> &str {
    url.split('/').nth(2).unwrap_or(url)
}

fn segments(path: &str) -> Vec<&str> {
    path.split('/').skip(1).collect()
}
