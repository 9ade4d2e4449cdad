//! How a node gets and uses its own credential.

use super::{Register, Registered, SecretsInUse};
use crate::{MaterialId, account::Confidential, token::Transfer};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A node has this label while it runs with `--without-authentication`.
pub const UNPROTECTED_LABEL: &str = "without-authentication";
/// A node has this label if it runs in a coordinator's process, where it cannot be kept from the secret.
pub const BESIDE_COORDINATOR_LABEL: &str = "beside-coordinator";

/// The registration of a node in a cluster with authentication.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AdmissionRequest {
    /// As without authentication.
    pub registration: Register,
    /// Its keys.
    pub keys: CredentialRequest,
    /// For a node whose key the cluster does not know.
    pub admission_key: Option<Confidential>,
    /// In place of an admission key, a server token that the node has signed with the secret.
    pub server_token: Option<Confidential>,
    /// Admits nobody, but shows a coordinator without a state that there has been a cluster.
    pub last_pass: Option<Confidential>,
    /// The ids of the secrets in its configuration.
    pub secret_ids: BTreeSet<String>,
    /// Those of the secrets and keys that it has had, which a restored state may not know.
    pub former_ids: BTreeSet<String>,
    /// Further names for its certificate. Only a node with the secret is believed.
    pub hosts: BTreeSet<String>,
    /// The spaces of its DICOM senders.
    pub dicom_spaces: BTreeSet<String>,
}

/// Asks for a new pass and certificate.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CredentialRequest {
    /// Random, and kept in the data folder. The cluster state has its hash.
    pub node_key: Confidential,
    /// A public P-256 key. `None` if the operator supplies the certificate.
    pub certificate_key: Option<Vec<u8>>,
}

/// The response to [`AdmissionRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Admitted {
    /// As without authentication.
    pub registered: Registered,
    /// Its credential.
    pub credential: NodeCredential,
    /// Always false. Nodes of version 0.9.0 require the field.
    pub has_earlier_nodes: bool,
}

/// All that a node needs in place of the secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCredential {
    /// For calls to coordinators.
    pub pass: Confidential,
    /// Its certificate chain in PEM.
    pub certificate: Option<String>,
    /// The cluster's certificate authorities in PEM.
    pub authorities: String,
    /// The JWKS that verifies the cluster's tokens.
    pub public_keys: String,
    /// The public names of the secrets that these come from.
    pub secrets: Option<SecretsInUse>,
    /// See [`super::HeartbeatResponse::keys_digest`].
    pub keys_digest: String,
}

/// The base URLs of the cluster's servers, as one node sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerUrls {
    /// Its own and those of the coordinators, which pass requests on.
    pub leading_here: Vec<String>,
    pub of_other_nodes: Vec<String>,
}

/// What a heartbeat says about the node's disks and calls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeNews {
    pub has_sick_disk: bool,
    /// Whether all its data folders have vanished. It then counts as down.
    pub has_lost_its_disks: bool,
    /// On a node with several disks, the size of the largest file that one of them has room for.
    pub file_size_max: Option<u64>,
    /// Bytes that have to be freed for the work that waits on the node.
    pub room_lacking: u64,
    pub wants_urls: bool,
    /// Present if callers have just had to wait for a connection. The leader's own calls then fail too.
    pub connection_limit: Option<super::ConnectionLimit>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed_calls: Vec<super::calls::FailedCall>,
}

/// Where a running node stands with its cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// It has had no answer yet.
    #[default]
    Unknown,
    /// It needs a new admission key.
    Refused,
    /// It belongs to the cluster.
    Registered,
}

/// Asks for a ticket to another node.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TicketRequest {
    /// The material.
    pub material: MaterialId,
    /// What the node is going to do with it.
    pub transfer: Transfer,
}

/// Shows that a holder of the key pair has asked the node for an [`S3Call`](super::S3Call).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct S3Proof {
    /// To get the secret key.
    pub request: Option<SignedRequest>,
    /// For all other operations, the [`key_hash`] of the secret key.
    pub secret_hash: Option<Confidential>,
}

/// The head of a client's S3 request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRequest {
    /// Its method.
    pub method: String,
    /// Its path and query.
    pub uri: Confidential,
    /// Its headers, including `Host`.
    pub headers: Vec<(String, Confidential)>,
}

/// Returns the BLAKE3 of a random key, in hexadecimal.
pub fn key_hash(key: &str) -> String {
    blake3::hash(key.as_bytes()).to_hex().to_string()
}
