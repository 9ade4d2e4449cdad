//! The tables of unfinished multipart uploads and of folder markers.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{
    NodeId, ShareId, Timestamp,
    internal::{S3File, S3Part},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MultipartRecord {
    /// The key pair that began it, and that alone may continue it.
    pub share: ShareId,
    pub space: String,
    pub file: S3File,
    pub created_at: Timestamp,
    /// The nodes that have been given its parts. The last is to get the next.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
}

/// Returns how the idempotency keys of an upload's parts begin. So they can be found while they are still under way.
/// The key of their concatenation is the upload's id.
pub fn part_key_prefix(upload: &str) -> String {
    format!("{upload}/")
}

table!(
    /// Multipart uploads by id. An id starts with its time, so the oldest come first.
    MultipartUploads, b'%', String => MultipartRecord,
    |id| id.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: MultipartUpload,
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: No("the client begins an unfinished upload again"),
    second_site: OF_THIS_CLUSTER,
    erasure: No("it is no file yet, and ends by itself"),
);
table!(
    /// Parts by upload id and number.
    MultipartParts, b'&', (String, u32) => S3Part,
    |key| [key_encoding::text(&key.0), key.1.to_be_bytes().to_vec()].concat(),
    |bytes| key_encoding::take_text(bytes).and_then(|(id, rest)| Some((id, u32::from_be_bytes(rest.try_into().ok()?)))),
    deleted_with: MultipartUpload,
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: No("the client begins an unfinished upload again"),
    second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
table!(
    /// Empty objects whose keys end with `/`, by space and key, with their times. They are not files of the space.
    FolderMarkers, b'/', (String, String) => Timestamp, |key| key_encoding::texts(&key.0, &key.1), |bytes| key_encoding::take_texts(bytes),
    deleted_with: Space,
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS,
    second_site: Yes,
    erasure: No("a folder can have the files of several patients"),
);
