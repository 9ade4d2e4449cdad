//! What a node asks the leader while it serves an S3 request. The node has checked the signature, and the leader checks
//! the rights.

use super::SharedMaterial;
use crate::{MaterialId, ShareId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The body of `POST /internal/v1/s3`. The response is the operation's result or an [`S3Refusal`], as a `Result`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Call {
    /// The access key.
    pub share: ShareId,
    /// The client's IP address, for the audit log.
    pub address: String,
    /// Empty for operations without one.
    pub bucket: String,
    /// What to do.
    pub operation: S3Operation,
    /// Shows that a holder of the key pair has asked the node.
    #[serde(flatten)]
    pub proof: super::node_credentials::S3Proof,
}

/// Each variant names its result, unless that is null.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the fields have S3's names")]
pub enum S3Operation {
    /// The secret key. Comes before the signature is checked.
    SecretKey,
    /// A list of [`S3Bucket`].
    ListBuckets,
    HeadBucket,
    CreateBucket,
    DeleteBucket,
    /// An [`S3Listing`] of the names that sort after `after`.
    List {
        prefix: String,
        delimiter: Option<String>,
        after: String,
        limit: u32,
    },
    /// An [`S3Object`]. With `restore`, fails for an archived one and starts its restore.
    Find {
        key: String,
        restore: bool,
    },
    Delete {
        key: String,
    },
    /// Stores an empty object whose key ends with `/`.
    MarkFolder {
        key: String,
    },
    /// An [`S3Upload`]. For a folder marker it is a conditional [`Self::MarkFolder`].
    CreateUpload {
        file: S3File,
        condition: Option<S3Condition>,
        size: u64,
        /// Those of a small object, which is read first. They replace [`Self::RecordChecksums`].
        checksums: Option<S3Checksums>,
    },
    /// Comes before the upload's last bytes, so that the object has its ETag as soon as it is visible.
    RecordChecksums {
        material: MaterialId,
        checksums: S3Checksums,
    },
    /// The ETag of a complete upload, or null if it is still incomplete after some seconds.
    Wait {
        material: MaterialId,
    },
    /// The upload id.
    BeginMultipart {
        file: S3File,
    },
    /// A list of [`S3MultipartUpload`].
    ListMultiparts,
    /// An [`S3Upload`].
    CreatePart {
        upload: String,
        size: u64,
    },
    RecordPart {
        upload: String,
        part: S3Part,
    },
    /// A list of [`S3ListedPart`].
    ListParts {
        upload: String,
    },
    /// The id of the material that the parts with these numbers and ETags are concatenated to.
    Concatenate {
        upload: String,
        parts: Vec<(u32, String)>,
        condition: Option<S3Condition>,
    },
    /// Deletes the upload and its unused parts.
    EndMultipart {
        upload: String,
    },
}

/// An S3 error code for which the API has no [`Code`](crate::Code).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the variants have S3's names")]
pub enum S3Refusal {
    BucketNotEmpty,
    InvalidAccessKeyId,
    InvalidPart,
    InvalidPartOrder,
    NoSuchBucket,
    NoSuchKey,
    NoSuchUpload,
}

/// A space.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Bucket {
    /// The bucket's name.
    pub name: String,
    /// When the space was configured, or else the key pair was created.
    pub created_at: Timestamp,
}

/// What an uploader says about a new object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3File {
    /// Its key.
    pub key: String,
    /// Derived from the key if absent.
    pub media_type: Option<String>,
    /// The `x-amz-meta-` headers.
    pub metadata: BTreeMap<String, String>,
}

/// The precondition of a write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum S3Condition {
    /// The key must be free.
    Absent,
    /// The key must have an object, with this ETag if one is given.
    Present(Option<String>),
}

/// The checksums of a single-request upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Checksums {
    /// In hexadecimal.
    pub md5: String,
    /// The name and value of the client's `x-amz-checksum-` header.
    pub header: Option<(String, String)>,
}

/// A stored file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Object {
    /// Its key, media type and metadata.
    pub file: S3File,
    /// Bytes.
    pub size: u64,
    /// Without quotes.
    pub etag: String,
    /// See [`S3Checksums::header`].
    pub checksum: Option<(String, String)>,
    /// The material and its policy.
    pub shared: SharedMaterial,
    /// For the nodes that have it.
    #[serde(default)]
    pub ticket: Option<crate::account::Confidential>,
    /// Where it begins in its material, if it is one file of a slide.
    #[serde(default)]
    pub offset: u64,
    /// Whether its file has been moved out of the space.
    #[serde(default)]
    pub has_left: bool,
}

/// A page of a bucket's keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Listing {
    /// Objects by key, and common prefixes without one.
    pub entries: BTreeMap<String, Option<S3Object>>,
    /// The `after` of the next page.
    pub next: Option<String>,
}

/// A new material that waits for its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Upload {
    /// Its id.
    pub material: MaterialId,
    /// Its tus URL.
    pub url: String,
    /// For the node that has or receives the object.
    #[serde(default)]
    pub ticket: Option<crate::account::Confidential>,
}

/// An unfinished multipart upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3MultipartUpload {
    /// The upload id.
    pub upload: String,
    /// The object's key.
    pub key: String,
    /// When it began.
    pub created_at: Timestamp,
}

/// A complete part of a multipart upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Part {
    /// From 1.
    pub number: u32,
    /// The partial upload that holds it.
    pub material: MaterialId,
    /// Bytes.
    pub size: u64,
    /// Its ETag.
    pub md5: String,
    /// When it arrived.
    pub created_at: Timestamp,
}

/// A part with what was verified of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3ListedPart {
    /// The part.
    #[serde(flatten)]
    pub part: S3Part,
    /// Those that the client has sent.
    pub checksums: Option<S3Checksums>,
}
