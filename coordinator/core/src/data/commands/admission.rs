//! Log entries of admission.

use crate::data::records::admission::CredentialRecord;
use microtome_proto::{NodeId, ShareId, admission::AdmissionKey};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum AdmissionCommand {
    CreateKey {
        key: AdmissionKey,
    },
    EndKey {
        id: String,
    },
    /// Follows the node's registration in the same entry. Without a key, the node has shown the secret.
    Admit {
        instance: String,
        credential: CredentialRecord,
        key: Option<AdmissionKey>,
    },
    /// `None` if the node has registered without authentication.
    SetCredential {
        node: NodeId,
        credential: Option<CredentialRecord>,
    },
    /// A join token is exchanged for the secret.
    GiveSecret {
        key: AdmissionKey,
    },
    GiveKeyPair {
        node: NodeId,
        share: ShareId,
    },
}
