//! The tus 1.0.0 protocol's vocabulary: header names, and the headers `Upload-Metadata`, `Upload-Checksum` and
//! `Upload-Concat`.
//!
//! Source: <https://tus.io/protocols/resumable-upload>.

mod concat;

pub use concat::{Concat, InvalidConcat, PARTIAL, is_final, without_queries};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{HeaderMap, header};
use std::{collections::BTreeMap, str::FromStr};

/// The supported version.
pub const VERSION: &str = "1.0.0";
/// The supported extensions.
pub const EXTENSIONS: &str = "creation,creation-with-upload,creation-defer-length,expiration,checksum,checksum-trailer,\
                              termination,concatenation";
/// Media type of a PATCH's body.
pub const PATCH_TYPE: &str = "application/offset+octet-stream";
/// The header with the protocol's version, on every request and response.
pub const RESUMABLE: &str = "tus-resumable";
/// The header that lists the supported versions.
pub const TUS_VERSION: &str = "tus-version";
/// The header that lists the supported extensions.
pub const EXTENSION: &str = "tus-extension";
/// The header with the largest upload accepted, in bytes.
pub const MAX_SIZE: &str = "tus-max-size";
/// The header with the number of bytes that the server holds durably.
pub const OFFSET: &str = "upload-offset";
/// The header with the upload's whole length in bytes.
pub const LENGTH: &str = "upload-length";
/// The header that defers the length to a later request.
pub const DEFER_LENGTH: &str = "upload-defer-length";
/// The header with the expiry time of an inactive upload.
pub const EXPIRES: &str = "upload-expires";
/// The header that marks a partial or concatenated upload.
pub const CONCAT: &str = "upload-concat";
/// The header with the upload's metadata.
pub const METADATA: &str = "upload-metadata";
/// The header that lists the algorithms of [`CHECKSUM`].
pub const CHECKSUM_ALGORITHM: &str = "tus-checksum-algorithm";
/// The header, or trailer, with the checksum of one request's bytes.
pub const CHECKSUM: &str = "upload-checksum";
/// The header with the real method, for clients behind proxies that block it.
pub const METHOD_OVERRIDE: &str = "x-http-method-override";
/// Not part of tus. The answer that acknowledges an upload says with it whether the file has `1` or `2` copies.
pub const COPIES: &str = "microtome-copies";

/// Returns the headers of an OPTIONS response.
pub fn abilities() -> [(&'static str, String); 4] {
    let algorithms: Vec<_> = Algorithm::ALL.iter().map(|algorithm| algorithm.name()).collect();
    [
        (TUS_VERSION, VERSION.to_owned()),
        (EXTENSION, EXTENSIONS.to_owned()),
        (MAX_SIZE, crate::limits::MATERIAL_SIZE_MAX.to_string()),
        (CHECKSUM_ALGORITHM, algorithms.join(",")),
    ]
}

/// An algorithm of the checksum extension.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    /// SHA-1, which the protocol demands. It guards against faults, not against attackers.
    Sha1,
    /// SHA-256.
    Sha256,
    /// BLAKE3.
    Blake3,
}

impl Algorithm {
    /// All algorithms.
    pub const ALL: &[Self] = &[Self::Sha1, Self::Sha256, Self::Blake3];

    /// Returns the name used in headers.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sha1 => "sha1",
            Self::Sha256 => "sha256",
            Self::Blake3 => "blake3",
        }
    }

    /// Returns the digest length in bytes.
    pub const fn digest_len(self) -> usize {
        match self {
            Self::Sha1 => 20,
            Self::Sha256 | Self::Blake3 => 32,
        }
    }
}

/// The declared checksum of a request body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checksum {
    /// The algorithm.
    pub algorithm: Algorithm,
    /// The digest, of [`Algorithm::digest_len`] bytes.
    pub digest: Vec<u8>,
}

/// Whether a request declares a checksum trailer.
pub fn has_checksum_trailer(headers: &HeaderMap) -> bool {
    let trailers = headers.get_all(header::TRAILER).iter().filter_map(|names| names.to_str().ok());
    trailers.flat_map(|names| names.split(',')).any(|name| name.trim().eq_ignore_ascii_case(CHECKSUM))
}

/// The checksum header is malformed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidChecksum {
    /// It names none of [`Algorithm::ALL`].
    #[error("the algorithm '{0}' in Upload-Checksum is not supported: use sha1, sha256 or blake3")]
    Algorithm(String),
    /// The digest is not base64 or has the wrong length.
    #[error("Upload-Checksum must be '{0}', a space and a base64 digest of {1} bytes")]
    Digest(&'static str, usize),
}

impl FromStr for Checksum {
    type Err = InvalidChecksum;

    fn from_str(text: &str) -> Result<Self, InvalidChecksum> {
        let (name, digest) = text.trim().split_once(' ').unwrap_or((text.trim(), ""));
        let algorithm = Algorithm::ALL.iter().copied().find(|algorithm| algorithm.name().eq_ignore_ascii_case(name));
        let algorithm = algorithm.ok_or_else(|| InvalidChecksum::Algorithm(name.chars().take(20).collect()))?;
        let digest = STANDARD.decode(digest.trim()).ok().filter(|digest| digest.len() == algorithm.digest_len());
        let invalid = InvalidChecksum::Digest(algorithm.name(), algorithm.digest_len());
        Ok(Self { algorithm, digest: digest.ok_or(invalid)? })
    }
}

/// The metadata header is malformed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidMetadata {
    /// It is longer than [`crate::limits::UPLOAD_METADATA_LEN_MAX`].
    #[error("Upload-Metadata is longer than {} bytes", crate::limits::UPLOAD_METADATA_LEN_MAX)]
    TooLong,
    /// A key is empty, not ASCII or given twice.
    #[error("Upload-Metadata has an empty, duplicate or non-ASCII key")]
    Key,
    /// A value is not base64.
    #[error("the value of '{0}' in Upload-Metadata is not base64")]
    Value(String),
}

/// Parses `Upload-Metadata`: comma-separated pairs of a key and an optional base64 value.
///
/// A value may be any bytes. What is not UTF-8 is read as Windows-1252, which has a character for each byte.
///
/// # Errors
/// Returns [`InvalidMetadata`] if it is malformed.
pub fn parse_metadata(header: &str) -> Result<BTreeMap<String, String>, InvalidMetadata> {
    if header.len() > crate::limits::UPLOAD_METADATA_LEN_MAX {
        return Err(InvalidMetadata::TooLong);
    }
    let mut pairs = BTreeMap::new();
    for pair in header.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once(' ').unwrap_or((pair, ""));
        if key.is_empty() || !key.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(InvalidMetadata::Key);
        }
        let bytes = STANDARD.decode(value.trim()).map_err(|_| InvalidMetadata::Value(key.to_owned()))?;
        if pairs.insert(key.to_owned(), microtome_text::decode_part(&bytes).into_owned()).is_some() {
            return Err(InvalidMetadata::Key);
        }
    }
    Ok(pairs)
}

/// Writes `Upload-Metadata`; the reverse of [`parse_metadata`].
pub fn format_metadata<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let pairs = pairs.into_iter().map(|(key, value)| format!("{key} {}", STANDARD.encode(value)));
    pairs.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_round_trips() {
        let header = format_metadata([("filename", "Präparat 7.svs"), ("private", "")]);
        let pairs = parse_metadata(&header).unwrap();
        assert_eq!(pairs["filename"], "Präparat 7.svs");
        assert_eq!(pairs["private"], "");
    }

    #[test]
    fn a_value_may_be_any_bytes_and_loses_none() {
        let digest = Vec::from_iter(0..=u8::MAX);
        let header = format!("filename {},digest {}", STANDARD.encode(b"Pr\xe4parat.svs"), STANDARD.encode(&digest));
        let pairs = parse_metadata(&header).unwrap();
        assert_eq!(pairs["filename"], "Präparat.svs");
        assert_eq!(encoding_rs::WINDOWS_1252.encode(&pairs["digest"]).0, digest);
    }

    #[test]
    fn checksums_from_outside_are_checked() {
        let checksum: Checksum = "sha1 Kq5sNclPz7QV2+lfQIuc6R7oRu0=".parse().unwrap();
        assert_eq!((checksum.algorithm, checksum.digest.len()), (Algorithm::Sha1, 20));
        let blake3 = format!("BLAKE3 {}", STANDARD.encode([7; 32]));
        assert_eq!(blake3.parse::<Checksum>().unwrap().digest, [7; 32]);
        for text in ["", "md5 1B2M2Y8AsgTpgAmY7PhCfg==", "crc32 AAAAAA=="] {
            assert!(matches!(text.parse::<Checksum>(), Err(InvalidChecksum::Algorithm(_))), "{text}");
        }
        for text in ["sha1", "sha1 !!", "sha1 AAAA", "sha256 Kq5sNclPz7QV2+lfQIuc6R7oRu0="] {
            assert!(matches!(text.parse::<Checksum>(), Err(InvalidChecksum::Digest(..))), "{text}");
        }
    }

    #[test]
    fn metadata_from_outside_is_checked() {
        assert_eq!(parse_metadata("filename !!!"), Err(InvalidMetadata::Value("filename".into())));
        assert_eq!(parse_metadata("a YQ==,a YQ=="), Err(InvalidMetadata::Key));
        assert_eq!(parse_metadata(&"a".repeat(9000)), Err(InvalidMetadata::TooLong));
    }
}
