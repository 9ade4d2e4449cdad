//! Computes an upload's MD5 and checksum, and compares them with those that its client sends.

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use microtome_proto::internal::S3Checksums;
use s3s::{
    S3Request, S3Result, TrailingHeaders,
    checksum::ChecksumHasher,
    crypto::{Checksum as _, Crc32, Crc32c, Crc64Nvme, Md5, Sha1, Sha256},
    s3_error,
};

const PREFIX: &str = "x-amz-checksum-";
const ALGORITHMS: [&str; 5] = ["crc32", "crc32c", "crc64nvme", "sha1", "sha256"];

pub(super) struct Verifier {
    md5: Md5,
    hasher: ChecksumHasher,
    /// The name of the header or trailer that has the checksum.
    name: Option<String>,
    headers: HeaderMap,
    trailers: Option<TrailingHeaders>,
}

impl Default for Verifier {
    fn default() -> Self {
        Self {
            md5: Md5::new(),
            hasher: ChecksumHasher::default(),
            name: None,
            headers: HeaderMap::new(),
            trailers: None,
        }
    }
}

impl Verifier {
    pub(super) fn of<T>(request: &S3Request<T>) -> Self {
        let headers = request.headers.clone();
        let trailer = headers.get("x-amz-trailer").and_then(|name| name.to_str().ok()).unwrap_or_default().trim();
        let is_sent = |name: &str| headers.contains_key(name) || trailer.eq_ignore_ascii_case(name);
        let algorithm = ALGORITHMS.into_iter().find(|algorithm| is_sent(&format!("{PREFIX}{algorithm}")));
        let hasher = ChecksumHasher {
            crc32: (algorithm == Some("crc32")).then(Crc32::new),
            crc32c: (algorithm == Some("crc32c")).then(Crc32c::new),
            crc64nvme: (algorithm == Some("crc64nvme")).then(Crc64Nvme::new),
            sha1: (algorithm == Some("sha1")).then(Sha1::new),
            sha256: (algorithm == Some("sha256")).then(Sha256::new),
        };
        let name = algorithm.map(|algorithm| format!("{PREFIX}{algorithm}"));
        Self { md5: Md5::new(), hasher, name, headers, trailers: request.trailing_headers.clone() }
    }

    /// Returns the length of the data in a chunked body. Over HTTPS, Amazon's clients send no `Content-Length`.
    pub(super) fn decoded_length(&self) -> Option<u64> {
        self.headers.get("x-amz-decoded-content-length")?.to_str().ok()?.parse().ok()
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.md5.update(bytes);
        self.hasher.update(bytes);
    }

    /// Call it after the end of the body, when the trailers have arrived.
    pub(super) fn finish(mut self) -> S3Result<S3Checksums> {
        self.headers.extend(self.trailers.and_then(|trailers| trailers.take()).unwrap_or_default());
        let (md5, sums) = (self.md5.finalize(), self.hasher.finalize());
        let sum = sums.checksum_crc32.or(sums.checksum_crc32c).or(sums.checksum_crc64nvme).or(sums.checksum_sha1);
        let header = self.name.zip(sum.or(sums.checksum_sha256));
        let content_md5 =
            self.headers.contains_key("content-md5").then(|| ("content-md5".to_owned(), BASE64_STANDARD.encode(md5)));
        match header
            .iter()
            .chain(&content_md5)
            .find(|(name, sum)| self.headers.get(name).is_none_or(|sent| sent != sum))
        {
            Some((name, sum)) => Err(s3_error!(
                BadDigest,
                "the data has the {name} {sum}, which differs from the one sent: upload it again"
            )),
            None => Ok(S3Checksums { md5: hex::encode(md5), header }),
        }
    }
}

pub(super) fn to_headers(checksum: Option<(String, String)>) -> HeaderMap {
    checksum
        .and_then(|(name, sum)| HeaderName::try_from(name).ok().zip(HeaderValue::try_from(sum).ok()))
        .into_iter()
        .collect()
}
