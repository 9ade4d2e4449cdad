//! Finds the checksum in the headers of a download, and verifies it.

use crate::WrongHash;
use aws_lc_rs::digest;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use md5::{Digest as _, Md5};
use reqwest::header::HeaderMap;

pub(super) fn unquote_etag(etag: &str) -> &str {
    etag.trim_start_matches("W/").trim_matches('"')
}

/// A checksum provided by the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ExpectedChecksum {
    Md5(Vec<u8>),
    Sha256(Vec<u8>),
}

/// Returns the strongest whole-file checksum in the response headers.
pub(super) fn expected_checksum(headers: &HeaderMap, has_md5_etag: bool) -> Option<ExpectedChecksum> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let decode = |text: &str, len: usize| BASE64_STANDARD.decode(text).ok().filter(|bytes| bytes.len() == len);
    // RFC 9530 encloses the value in colons; RFC 3230 does not.
    let listed = |name: &str| {
        let entries = text(name)?.split(',').filter_map(|entry| entry.trim().split_once('='));
        let mut sha256 = entries.filter(|(algorithm, _)| algorithm.eq_ignore_ascii_case("sha-256"));
        decode(sha256.next()?.1.trim_matches(':'), 32)
    };
    let sha256 = text("x-amz-checksum-sha256").and_then(|text| decode(text, 32));
    if let Some(sha256) = sha256.or_else(|| listed("repr-digest")).or_else(|| listed("digest")) {
        return Some(ExpectedChecksum::Sha256(sha256));
    }
    let md5 = text("content-md5").and_then(|text| decode(text, 16));
    let etag = || {
        let etag = text("etag").filter(|_| has_md5_etag).map(unquote_etag).filter(|etag| etag.len() == 32)?;
        u128::from_str_radix(etag, 16).ok().map(|md5| md5.to_be_bytes().to_vec())
    };
    md5.or_else(etag).map(ExpectedChecksum::Md5)
}

/// A running hash and its expected value.
pub(super) struct ChecksumVerifier {
    expected: Vec<u8>,
    hasher: Hasher,
}

#[derive(Clone)]
enum Hasher {
    Md5(Md5),
    Sha256(digest::Context),
}

impl ChecksumVerifier {
    pub(super) fn new(expected_checksum: ExpectedChecksum) -> Self {
        match expected_checksum {
            ExpectedChecksum::Md5(expected) => Self { expected, hasher: Hasher::Md5(Md5::new()) },
            ExpectedChecksum::Sha256(expected) => {
                Self { expected, hasher: Hasher::Sha256(digest::Context::new(&digest::SHA256)) }
            }
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        match &mut self.hasher {
            Hasher::Md5(md5) => md5.update(bytes),
            Hasher::Sha256(sha256) => sha256.update(bytes),
        }
    }

    pub(super) fn check(&self) -> Result<(), WrongHash> {
        let (algorithm, found) = match self.hasher.clone() {
            Hasher::Md5(md5) => ("MD5", md5.finalize().to_vec()),
            Hasher::Sha256(sha256) => ("SHA-256", sha256.finish().as_ref().to_vec()),
        };
        if found == self.expected {
            return Ok(());
        }
        Err(WrongHash { algorithm, expected: hex::encode(&self.expected), found: hex::encode(&found) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use reqwest::header::HeaderValue;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let value = |text: &str| HeaderValue::from_str(text).unwrap();
        pairs.iter().map(|(name, text)| (reqwest::header::HeaderName::from_static(name), value(text))).collect()
    }

    #[test]
    fn the_strongest_whole_file_checksum_is_used() {
        let md5 = || ExpectedChecksum::Md5(Md5::digest(b"a").to_vec());
        let sha256 = || ExpectedChecksum::Sha256(digest::digest(&digest::SHA256, b"a").as_ref().to_vec());
        let etag = ("etag", "\"0cc175b9c0f1b6a831c399e269772661\"");
        assert_eq!(expected_checksum(&headers(&[etag]), true), Some(md5()));
        assert_eq!(expected_checksum(&headers(&[etag]), false), None);
        assert_eq!(expected_checksum(&headers(&[("etag", "\"0cc175b9c0f1b6a831c399e2697726-1\"")]), true), None);
        assert_eq!(expected_checksum(&headers(&[("content-md5", "DMF1ucDxtqgxw5niaXcmYQ==")]), false), Some(md5()));
        let sha = "ypeBEsobvcr6wjGzmiPcTaeG7/gUfE5yuYB3ha/uSLs=";
        assert_eq!(expected_checksum(&headers(&[etag, ("x-amz-checksum-sha256", sha)]), true), Some(sha256()));
        assert_eq!(expected_checksum(&headers(&[("repr-digest", &format!("sha-256=:{sha}:"))]), false), Some(sha256()));
        assert_eq!(expected_checksum(&headers(&[("digest", &format!("SHA-256={sha}"))]), false), Some(sha256()));
        // A checksum over the parts of a multipart object.
        assert_eq!(expected_checksum(&headers(&[("x-amz-checksum-sha256", &format!("{sha}-3"))]), false), None);
        let mut wrong = ChecksumVerifier::new(md5());
        wrong.update(b"b");
        assert_eq!(wrong.check().unwrap_err().algorithm, "MD5");
    }
}
