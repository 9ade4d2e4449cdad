//! The tables of admission.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{NodeId, ShareId, admission::AdmissionKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialRecord {
    /// Of the key in the node's data folder.
    pub key_hash: String,
    /// The id of the key that has admitted it. `None` for the secret.
    pub admission_key: Option<String>,
    /// The ids of the cluster's secrets that it has ever shown.
    pub secret_ids: BTreeSet<String>,
    /// Those that it says it has had. That is enough for a warning, but not for trust.
    pub reported_secret_ids: BTreeSet<String>,
    /// Whether its configuration had a secret at its last start.
    pub holds_secret: bool,
    /// The names in its certificate, besides that of its URL.
    pub hosts: BTreeSet<String>,
    /// The spaces for which it may receive DICOM.
    pub dicom_spaces: BTreeSet<String>,
}

table!(
    /// A node of an earlier version has none.
    NodeCredentials, 0x8a, NodeId => CredentialRecord,
    |id| key_encoding::node(id),
    |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    deleted_with: Nothing("it says what a removed node took with it"),
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: No("an administrator admits the nodes again"),
    second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

table!(
    /// The S3 key pairs whose secrets a node was given.
    SeenKeyPairs, 0x8b, NodeId => BTreeSet<ShareId>,
    |id| key_encoding::node(id),
    |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    deleted_with: Nothing("it says what a removed node took with it"),
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: No("an administrator admits the nodes again"),
    second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

table!(
    /// Keys by id, without their text. One that was made offline appears with its first use.
    AdmissionKeys, 0x8c, String => AdmissionKey,
    |id| id.as_bytes().to_vec(),
    |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("an expired one goes when the next is created"),
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: No("an administrator admits the nodes again"),
    second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
