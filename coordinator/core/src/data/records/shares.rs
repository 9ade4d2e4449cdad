//! The table of shares.

use crate::data::{
    encoding::tables::{is_default, table},
    records::accounts::StoredPasswordHash,
};
use microtome_proto::{
    MaterialId, ShareId, Timestamp, UserId,
    account::Confidential,
    material::Owner,
    redaction::Redaction,
    share::{S3Access, ShareTarget},
    token::Parent,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareRecord {
    /// BLAKE3 of a link's token, in hexadecimal. Empty for an S3 key pair.
    pub token_hash: String,
    /// Random. Aliases, ETags and the S3 secret key are derived from it.
    pub seed: Confidential,
    pub hide: Redaction,
    pub s3: Option<S3Access>,
    pub target: ShareTarget,
    pub label: Option<String>,
    /// Whose rights the link uses. `None` for an administrator.
    pub owner: Option<Owner>,
    /// The creator's account, which an administrator from an identity provider has too.
    pub account: Option<UserId>,
    /// The creator's account id, or else their token's subject.
    pub created_by: String,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    pub used_at: Option<Timestamp>,
    /// The credential that made it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Parent,
    /// Set for a consultation and a reader's own link, which need no right to share and are not listed as shares.
    /// Version 0.9.0 also set it for the token of a guest.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_guest_link: bool,
    /// Whether its maker has asked for the attributes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub attributes: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub annotations: bool,
    /// The plain pictures that its maker has included.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pictures: Vec<MaterialId>,
    /// Set for a consultation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consultation: Option<ConsultationTerms>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsultationTerms {
    pub passcode: Option<StoredPasswordHash>,
    pub downloads: bool,
    pub annotates: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<String>,
    /// Whether the texts of annotations are shown although identifiers are hidden.
    #[serde(default, skip_serializing_if = "is_default")]
    pub comments: bool,
}

impl ShareRecord {
    /// Shares from before protocol 8 name only their account.
    pub(crate) fn parent(&self) -> Parent {
        Parent { account: self.account.clone(), ..self.parent.clone() }
    }
}

table!(
    /// Shares by id. Expired ones stay until the next one is created.
    Shares, b'$', ShareId => ShareRecord,
    |id| id.as_str().as_bytes().to_vec(), |bytes| str::from_utf8(bytes).ok()?.parse().ok(),
    deleted_with: Nothing("it is revoked or expires, and gives out nothing without its target"),
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS,
    second_site: Yes,
    erasure: Yes,
);
