//! Log entries for S3.

use crate::data::records::s3::MultipartRecord;
use microtome_proto::{
    MaterialId,
    internal::{S3Checksums, S3Part},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum S3Command {
    RecordChecksums {
        material: MaterialId,
        checksums: S3Checksums,
    },
    BeginMultipart {
        upload: String,
        record: MultipartRecord,
    },
    /// Replaces the part with the same number.
    RecordPart {
        upload: String,
        part: S3Part,
    },
    /// Creates or deletes a folder marker.
    MarkFolder {
        space: String,
        key: String,
        exists: bool,
        /// Whether the marker must be there already, or must not.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        existed: Option<bool>,
    },
    /// Also deletes its parts, those under way included, and their concatenation unless that is stored.
    EndMultipart {
        upload: String,
    },
}
