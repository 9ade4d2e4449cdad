//! Lists and reads S3 buckets, for imports and for sources.
//!
//! The few calls are hand-written because libraries reject a whole listing if a key has an empty segment (`a//b`).

mod listing;
mod signature;

pub use listing::{ListingPage, PagePosition, S3Object};
pub use signature::S3Credentials;

use super::{
    ListedObject, encode, encode_path, join,
    remote::{ATTEMPTS_MAX, Refusal, RemoteServer, client, get_range, transport_error},
    split_bucket,
};
use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures_util::{Stream, future::BoxFuture, stream};
use reqwest::{
    Client, Request, StatusCode, Url,
    header::{CONTENT_RANGE, ETAG, HeaderMap, HeaderName, HeaderValue, LAST_MODIFIED},
};
use std::{env, io, ops::Range, sync::Arc};

const EXAMPLE: &str = "s3://BUCKET/PREFIX";
/// Somebody may be waiting for a tile.
const QUICK_ATTEMPTS: u32 = 3;

/// A bucket and the key prefix to import.
pub(super) struct Bucket {
    pub(super) server: S3,
    pub(super) prefix: String,
}

/// A bucket's server.
#[derive(Debug)]
pub struct S3 {
    client: Client,
    /// URL of the bucket.
    base: Url,
    region: String,
    /// `None` for anonymous access.
    credentials: Option<S3Credentials>,
    attempts_max: u32,
}

/// Some bytes of an object, and what the server says about all of it.
#[derive(Debug)]
pub struct ObjectPart {
    pub bytes: Bytes,
    pub object_size: u64,
    /// Without its quotes. It may be empty.
    pub etag: String,
    /// As the server has written it.
    pub last_modified: String,
}

impl Bucket {
    pub(super) fn open(source: &str, endpoint: Option<&Url>) -> anyhow::Result<Self> {
        let (bucket, prefix) = split_bucket(source, "s3://", EXAMPLE)?;
        let variable = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let credentials = match (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")) {
            (Some(id), Some(secret)) => Some(S3Credentials { id, secret, session: variable("AWS_SESSION_TOKEN") }),
            _ => None,
        };
        let server = S3::new(bucket, endpoint.map(Url::as_str), &region, credentials)?;
        Ok(Self { server: S3 { attempts_max: ATTEMPTS_MAX, ..server }, prefix: prefix.to_owned() })
    }
}

impl S3 {
    /// Without an endpoint, the bucket is Amazon's.
    pub fn new(
        bucket: &str,
        endpoint: Option<&str>,
        region: &str,
        credentials: Option<S3Credentials>,
    ) -> anyhow::Result<Self> {
        let amazon = format!("https://s3.{region}.amazonaws.com");
        let base = join(&Url::parse(endpoint.unwrap_or(&amazon))?, &encode(bucket))?;
        Ok(Self { client: client()?, base, region: region.to_owned(), credentials, attempts_max: QUICK_ATTEMPTS })
    }

    pub const fn credentials(&self) -> Option<&S3Credentials> {
        self.credentials.as_ref()
    }

    /// Lists objects whose keys begin with `prefix`, in the order of their keys.
    pub async fn page(
        &self,
        prefix: &str,
        position: &PagePosition,
        len_max: Option<usize>,
    ) -> anyhow::Result<ListingPage> {
        let mut url = self.base.clone();
        url.set_query(Some(&position.query(prefix, len_max)));
        let response = get_range(self, &url, None, self.attempts_max).await;
        let response = response.with_context(|| format!("cannot list {}", self.base))?;
        let text = response.text().await.map_err(transport_error)?;
        listing::parse(&text, position).with_context(|| format!("cannot use the listing of {}", self.base))
    }

    /// Returns fewer bytes if the object ends within the range.
    pub async fn read(&self, key: &str, range: Range<u64>) -> anyhow::Result<ObjectPart> {
        let wanted = format!("bytes={}-{}", range.start, range.end - 1);
        let response = get_range(self, &self.address(key)?, Some(&wanted), self.attempts_max).await?;
        let header = |name: HeaderName| {
            let value = response.headers().get(name).and_then(|value| value.to_str().ok());
            value.unwrap_or_default().trim_matches('"').to_owned()
        };
        // Some servers send the range with the status 200, so only this header tells.
        let (first, object_size) = match parse_content_range(&header(CONTENT_RANGE)) {
            Some(stated) => stated,
            None => (0, response.content_length().unwrap_or(u64::MAX)),
        };
        let len = object_size.min(range.end).saturating_sub(range.start);
        ensure!(
            first == range.start && response.content_length().is_none_or(|stated| stated == len),
            "the server ignores requests for a range of bytes, so slides cannot be read from it: import them instead"
        );
        let etag = header(ETAG);
        let last_modified = header(LAST_MODIFIED);
        let mut response = response;
        let mut bytes = Vec::with_capacity(len as usize);
        while let Some(chunk) = response.chunk().await.map_err(transport_error)? {
            bytes.extend_from_slice(&chunk);
            ensure!(bytes.len() as u64 <= len, "the server has sent more than the range that was asked for");
        }
        ensure!(bytes.len() as u64 == len, "the server has sent less than the range that was asked for");
        Ok(ObjectPart { bytes: bytes.into(), object_size, etag, last_modified })
    }

    /// Words an error for an operator, whose settings are in a configuration file.
    pub fn explain(&self, error: &anyhow::Error) -> io::Error {
        let Some(refusal) = error.downcast_ref::<Refusal>() else {
            let cause = format!("{error:#}");
            if cause.contains("certificate") {
                return io::Error::other(format!(
                    "{cause}: name the file with its authority in the node's SSL_CERT_FILE"
                ));
            }
            return io::Error::other(cause);
        };
        let answer = refusal.answer();
        let code = refusal.document.as_ref().map_or("", |(code, _)| code);
        match refusal.status {
            _ if code == "InvalidObjectState" => io::Error::other(
                "it is in an archival storage class, such as Glacier: restore the object in the bucket",
            ),
            StatusCode::NOT_FOUND if code != "NoSuchBucket" => io::Error::new(io::ErrorKind::NotFound, answer),
            StatusCode::RANGE_NOT_SATISFIABLE => io::Error::new(io::ErrorKind::UnexpectedEof, answer),
            _ => io::Error::other(format!("{answer}{}", self.advice_on(refusal))),
        }
    }

    fn advice_on(&self, refusal: &Refusal) -> String {
        if let Some(region) = refusal.region.as_ref().filter(|region| **region != self.region) {
            format!(": set region = \"{region}\"")
        } else if !refusal.is_about_credentials() {
            String::new()
        } else if self.credentials.is_some() {
            ": check the key and its rights, or leave it out for a public bucket".to_owned()
        } else {
            ": the bucket is not public, so set 'access_key_id' and 'secret_key_file'".to_owned()
        }
    }
}

/// Returns the first byte and the whole size, from a value such as `bytes 0-9/100`.
fn parse_content_range(value: &str) -> Option<(u64, u64)> {
    let (range, size) = value.strip_prefix("bytes ")?.split_once('/')?;
    Some((range.split_once('-')?.0.parse().ok()?, size.parse().ok()?))
}

impl RemoteServer for S3 {
    fn client(&self) -> &Client {
        &self.client
    }

    fn address(&self, key: &str) -> anyhow::Result<Url> {
        join(&self.base, &encode_path(key))
    }

    fn sign<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, anyhow::Result<()>> {
        Box::pin(async {
            if let Some(credentials) = &self.credentials {
                request.headers_mut().insert("x-amz-checksum-mode", HeaderValue::from_static("ENABLED"));
                let now = microtome_proto::Timestamp::now().to_string();
                let now: String = now.chars().filter(char::is_ascii_alphanumeric).take(15).collect();
                credentials.sign(request, &self.region, &format!("{now}Z"))?;
            }
            Ok(())
        })
    }

    /// The ETag is not an MD5 for multipart uploads (it then contains a dash) or with SSE-C or SSE-KMS encryption.
    fn has_md5_etag(&self, headers: &HeaderMap) -> bool {
        let encryption = headers.get("x-amz-server-side-encryption");
        encryption.is_none_or(|kind| kind == "AES256")
            && !headers.contains_key("x-amz-server-side-encryption-customer-algorithm")
    }
}

/// Streams the pages of objects whose keys start with `prefix`.
pub(super) fn list(server: Arc<S3>, prefix: String) -> impl Stream<Item = anyhow::Result<Vec<ListedObject>>> {
    stream::try_unfold(Some(PagePosition::Start), move |position| {
        let server = Arc::clone(&server);
        let prefix = prefix.clone();
        async move {
            let Some(position) = position else { return Ok(None) };
            let page = server.page(&prefix, &position, None).await?;
            let objects = page.objects.into_iter().map(|S3Object { key, size, etag, .. }| ListedObject {
                is_marker: key.ends_with('/') && size == 0,
                key,
                size,
                version: etag,
            });
            Ok(Some((objects.collect(), page.next)))
        }
    })
}
