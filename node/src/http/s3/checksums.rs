//! Computes the checksums of a request's body, and compares them with those that its client sends.

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512};
use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, HeaderName, HeaderValue},
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use crc_fast::{CrcAlgorithm, Digest, checksum_combine};
use http_body_util::BodyExt as _;
use microtome_proto::internal::{S3Checksums, S3ListedPart};
use parking_lot::Mutex;
use s3s::{
    S3Result, TrailingHeaders,
    crypto::{Checksum as _, Md5},
    s3_error,
};
use std::sync::Arc;

pub(super) const PREFIX: &str = "x-amz-checksum-";

pub(super) enum Hasher {
    /// With the length of the checksum.
    Crc(CrcAlgorithm, Box<Digest>, usize),
    Sha(Box<Context>),
    Md5(Md5),
}

impl Hasher {
    /// Takes the name of an algorithm or of its header.
    pub(super) fn new(name: &str) -> S3Result<Self> {
        let crc = |algorithm, len| Self::Crc(algorithm, Digest::new(algorithm).into(), len);
        let sha = |algorithm| Self::Sha(Context::new(algorithm).into());
        Ok(match name.to_lowercase().trim_start_matches(PREFIX) {
            "crc32" => crc(CrcAlgorithm::Crc32IsoHdlc, 4),
            "crc32c" => crc(CrcAlgorithm::Crc32Iscsi, 4),
            "crc64nvme" => crc(CrcAlgorithm::Crc64Nvme, 8),
            "md5" => Self::Md5(Md5::new()),
            "sha1" => sha(&SHA1_FOR_LEGACY_USE_ONLY),
            "sha256" => sha(&SHA256),
            "sha512" => sha(&SHA512),
            other => {
                return Err(s3_error!(
                    NotImplemented,
                    "the checksum '{other:.40}' cannot be verified: use a CRC, SHA or MD5"
                ));
            }
        })
    }

    fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Crc(_, crc, _) => crc.update(bytes),
            Self::Sha(sha) => sha.update(bytes),
            Self::Md5(md5) => md5.update(bytes),
        }
    }

    fn finish(self) -> String {
        match self {
            Self::Crc(_, crc, len) => encode_crc(crc.finalize(), len),
            Self::Sha(sha) => BASE64_STANDARD.encode(sha.finish()),
            Self::Md5(md5) => BASE64_STANDARD.encode(md5.finalize()),
        }
    }
}

fn encode_crc(crc: u64, len: usize) -> String {
    BASE64_STANDARD.encode(&crc.to_be_bytes()[8 - len..])
}

/// Returns the name of the header or trailer that has a request's checksum.
fn sent_name(headers: &HeaderMap) -> S3Result<Option<String>> {
    let trailers = headers.get("x-amz-trailer").and_then(|names| names.to_str().ok()).unwrap_or_default().split(',');
    let mut names: Vec<_> =
        headers.keys().map(HeaderName::as_str).chain(trailers).map(|name| name.trim().to_lowercase()).collect();
    names.retain(|name| name.strip_prefix(PREFIX).is_some_and(|rest| !matches!(rest, "algorithm" | "mode" | "type")));
    names.dedup();
    if names.len() > 1 {
        Err(s3_error!(InvalidRequest, "a request takes only one {PREFIX} header"))
    } else {
        Ok(names.pop())
    }
}

pub(super) struct Verifier {
    /// `None` only if there is another `checksum`.
    md5: Option<Md5>,
    checksum: Option<(String, Hasher)>,
    headers: HeaderMap,
    trailers: Option<TrailingHeaders>,
}

impl Default for Verifier {
    fn default() -> Self {
        Self { md5: Some(Md5::new()), checksum: None, headers: HeaderMap::new(), trailers: None }
    }
}

impl Verifier {
    pub(super) fn new(headers: &HeaderMap, trailers: Option<TrailingHeaders>) -> S3Result<Self> {
        if headers.get("content-md5").is_some_and(|md5| !BASE64_STANDARD.decode(md5).is_ok_and(|md5| md5.len() == 16)) {
            return Err(s3_error!(InvalidDigest, "Content-MD5 must be 16 bytes in Base64"));
        }
        let checksum = sent_name(headers)?.map(|name| Hasher::new(&name).map(|hasher| (name, hasher))).transpose()?;
        Ok(Self { md5: Some(Md5::new()), checksum, headers: headers.clone(), trailers })
    }

    /// Like [`Self::new`], for a part. MD5 is by far the slowest sum, and a client that sends another has no use for it.
    pub(super) fn of_part(headers: &HeaderMap, trailers: Option<TrailingHeaders>) -> S3Result<Self> {
        let mut verifier = Self::new(headers, trailers)?;
        if verifier.checksum.is_some() && !headers.contains_key("content-md5") {
            verifier.md5 = None;
        }
        Ok(verifier)
    }

    /// Returns the length of the data in a chunked body. Over HTTPS, Amazon's clients send no `Content-Length`.
    pub(super) fn decoded_length(&self) -> Option<u64> {
        self.headers.get("x-amz-decoded-content-length")?.to_str().ok()?.parse().ok()
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        if let Some(md5) = &mut self.md5 {
            md5.update(bytes);
        }
        if let Some((_, hasher)) = &mut self.checksum {
            hasher.update(bytes);
        }
    }

    /// Call it after the end of the body, when the trailers have arrived.
    pub(super) fn finish(mut self) -> S3Result<S3Checksums> {
        self.headers.extend(self.trailers.and_then(|trailers| trailers.take()).unwrap_or_default());
        let md5 = self.md5.map(Md5::finalize);
        let header = self.checksum.map(|(name, hasher)| (name, hasher.finish()));
        if sent_name(&self.headers)?.is_some() && header.is_none() {
            return Err(s3_error!(InvalidRequest, "a checksum in a trailer must be announced in x-amz-trailer"));
        }
        let mut content_md5 = None;
        if self.headers.contains_key("content-md5") {
            content_md5 = md5.map(|md5| ("content-md5".to_owned(), BASE64_STANDARD.encode(md5)));
        }
        match header
            .iter()
            .chain(&content_md5)
            .find(|(name, sum)| self.headers.get(name).is_none_or(|sent| sent != sum))
        {
            Some((name, sum)) => Err(s3_error!(
                BadDigest,
                "the data has the {name} {sum}, which differs from the one sent: upload it again"
            )),
            None => Ok(S3Checksums { md5: md5.map_or_else(|| etag_of(header.as_ref()), hex::encode), header }),
        }
    }
}

/// Stands in for an MD5. It ends like the ETag of a multipart upload, so that no client takes it for one.
fn etag_of(checksum: Option<&(String, String)>) -> String {
    let sum = checksum.map(|(_, sum)| sum.as_str()).unwrap_or_default();
    format!("{:.32}-1", blake3::hash(sum.as_bytes()).to_hex())
}

/// Verifies a body that the library reads, such as a list of objects to delete.
#[derive(Clone)]
pub(super) struct SharedVerifier(Arc<Mutex<S3Result<Verifier>>>);

impl SharedVerifier {
    /// Adds one to the request's extensions.
    pub(super) fn attach(mut request: Request) -> Request {
        let shared = Self(Arc::new(Verifier::new(request.headers(), None).into()));
        request.extensions_mut().insert(shared.clone());
        request.map(|body| {
            Body::new(body.map_frame(move |frame| {
                if let (Ok(verifier), Some(bytes)) = (&mut *shared.0.lock(), frame.data_ref()) {
                    verifier.update(bytes);
                }
                frame
            }))
        })
    }

    pub(super) fn finish(&self) -> S3Result<()> {
        std::mem::replace(&mut *self.0.lock(), Ok(Verifier::default()))?.finish().map(drop)
    }
}

/// Checks the checksum of a multipart object, which is that of its bytes or that of its parts' checksums.
pub(super) fn verify_whole(headers: &HeaderMap, parts: &[&S3ListedPart]) -> S3Result<()> {
    let Some(name) = sent_name(headers)? else { return Ok(()) };
    let (mut composite, mut crc) = (Hasher::new(&name)?, 0);
    for S3ListedPart { part, checksums } in parts {
        let sum = checksums.as_ref().and_then(|sums| sums.header.as_ref()).filter(|(own, _)| *own == name);
        let sum = sum.and_then(|(_, sum)| BASE64_STANDARD.decode(sum).ok());
        let sum = sum.ok_or_else(|| {
            s3_error!(InvalidRequest, "{name} cannot be verified, because part {} was sent without it", part.number)
        })?;
        composite.update(&sum);
        if let Hasher::Crc(algorithm, ..) = composite {
            crc = checksum_combine(
                algorithm,
                crc,
                sum.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)),
                part.size,
            );
        }
    }
    let of_bytes = if let Hasher::Crc(_, _, len) = composite { Some(encode_crc(crc, len)) } else { None };
    let composite = composite.finish();
    let mut right = of_bytes.into_iter().chain([format!("{composite}-{}", parts.len()), composite]);
    if right.any(|sum| headers.get(&name).is_some_and(|sent| *sent == sum)) {
        Ok(())
    } else {
        Err(s3_error!(BadDigest, "the parts do not have the {name} that was sent: upload them again"))
    }
}

pub(super) fn to_headers(checksum: Option<(String, String)>) -> HeaderMap {
    checksum
        .and_then(|(name, sum)| HeaderName::try_from(name).ok().zip(HeaderValue::try_from(sum).ok()))
        .into_iter()
        .collect()
}
