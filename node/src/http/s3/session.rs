//! Calls the leader on behalf of a key pair, and translates errors for S3 clients.

use crate::node::Node;
use axum::http::{Extensions, HeaderName, HeaderValue, StatusCode};
use microtome_incoming_http::ClientIp;
use microtome_proto::{
    Code, Problem, ShareId, Timestamp,
    account::Confidential,
    internal::{
        S3Call, S3Operation, S3Refusal, S3Upload,
        node_credentials::{S3Proof, SignedRequest, key_hash},
    },
};
use moka::future::Cache;
use s3s::{
    S3Error, S3ErrorCode, S3Request, S3Result,
    auth::{S3Auth, SecretKey},
    s3_error,
};
use serde::de::DeserializeOwned;
use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

const CALL_TIMEOUT: Duration = Duration::from_secs(20);
const SECRET_KEYS_MAX: u64 = 10_000;
/// The starts of headers that ask for what is not supported, each with the values that ask for nothing.
const UNSUPPORTED_HEADERS: [(&str, &[&str]); 13] = [
    ("x-amz-acl", &["private", "bucket-owner-full-control", "bucket-owner-read"]),
    ("x-amz-bucket-object-lock-", &["false"]),
    ("x-amz-copy-source-server-side-encryption", &[]),
    ("x-amz-expected-bucket-owner", &[]),
    ("x-amz-grant-", &[]),
    ("x-amz-if-match-", &[]),
    ("x-amz-object-lock-", &[]),
    ("x-amz-server-side-encryption", &[]),
    ("x-amz-source-expected-bucket-owner", &[]),
    ("x-amz-storage-class", &["standard"]),
    ("x-amz-tagging", &["copy", "replace"]),
    ("x-amz-website-", &[]),
    ("x-amz-write-offset-bytes", &[]),
];

/// A signed request for one bucket.
#[derive(Clone)]
pub(super) struct Session {
    pub(super) node: Arc<Node>,
    share: ShareId,
    proof: S3Proof,
    pub(super) client: Extensions,
    pub(super) bucket: String,
}

impl Session {
    pub(super) fn new<T>(node: &Arc<Node>, request: &S3Request<T>, bucket: &str) -> S3Result<Self> {
        let is_unsupported = |(name, value): &(&HeaderName, &HeaderValue)| {
            let is_value = |text: &&str| value.as_bytes().eq_ignore_ascii_case(text.as_bytes());
            !value.is_empty()
                && UNSUPPORTED_HEADERS
                    .iter()
                    .any(|(start, harmless)| name.as_str().starts_with(start) && !harmless.iter().any(is_value))
        };
        if let Some((name, _)) = request.headers.iter().find(is_unsupported) {
            return Err(s3_error!(NotImplemented, "the header '{name}' is not supported: send the request without it"));
        }
        if request.uri.query().is_some_and(|query| {
            query.split('&').any(|pair| pair.starts_with("versionId=") && pair != "versionId=null")
        }) {
            return Err(s3_error!(NoSuchVersion, "objects have no versions"));
        }
        let share = request.credentials.as_ref().and_then(|credentials| credentials.access_key.parse().ok());
        let share = share.ok_or_else(|| refusal(S3Refusal::InvalidAccessKeyId))?;
        let secret_hash =
            request.credentials.as_ref().map(|credentials| Confidential(key_hash(credentials.secret_key.expose())));
        Ok(Self {
            node: Arc::clone(node),
            share,
            proof: S3Proof { request: None, secret_hash },
            client: request.extensions.clone(),
            bucket: bucket.to_owned(),
        })
    }

    pub(super) async fn call<T: DeserializeOwned>(&self, operation: S3Operation) -> S3Result<T> {
        let call = self.call_for(operation);
        self.node.store.client.with_deadline(CALL_TIMEOUT).s3(&call).await.map_err(error)?.map_err(refusal)
    }

    /// Like [`Self::call`], in one request for several operations without a result. They run in no particular order.
    pub(super) async fn call_together(&self, operations: Vec<S3Operation>) -> S3Result<()> {
        let calls = operations.into_iter().map(|operation| self.call_for(operation)).collect();
        let client = self.node.store.client.with_deadline(CALL_TIMEOUT);
        for result in client.s3_combined::<()>(calls).await.map_err(error)? {
            result.map_err(error)?.map_err(refusal)?;
        }
        Ok(())
    }

    /// Like [`Self::call`], in one request with other new uploads.
    pub(super) async fn create_upload(&self, operation: S3Operation) -> S3Result<S3Upload> {
        let (call, client) = (self.call_for(operation), &self.node.store.client.with_deadline(CALL_TIMEOUT));
        let alone = async { client.s3(&call).await.map_err(Problem::from) };
        let combined = |calls: Vec<_>| async move {
            let count = calls.len();
            match client.s3_combined(calls).await.map_err(Problem::from) {
                Err(problem) if problem.code == Code::TooLarge => None,
                results => Some(results.unwrap_or_else(|problem| vec![Err(problem); count])),
            }
        };
        self.node.s3_upload_combiner.call(call.clone(), alone, combined).await.map_err(error)?.map_err(refusal)
    }

    fn call_for(&self, operation: S3Operation) -> S3Call {
        let address = self.client.get().map(|ClientIp(ip)| ip.to_string()).unwrap_or_default();
        S3Call { share: self.share.clone(), address, bucket: self.bucket.clone(), operation, proof: self.proof.clone() }
    }
}

tokio::task_local! {
    /// The request that is being served. `s3s` names only the access key when it asks for a secret.
    pub(super) static REQUEST: http::request::Parts;
}

fn signed_head(request: &http::request::Parts) -> SignedRequest {
    let text = |value: &HeaderValue| Confidential(String::from_utf8_lossy(value.as_bytes()).into_owned());
    let mut headers: Vec<_> = request.headers.iter().map(|(name, value)| (name.to_string(), text(value))).collect();
    // HTTP/2 has the host in the URI.
    if let Some(host) = request.uri.authority()
        && !request.headers.contains_key("host")
    {
        headers.push(("host".to_owned(), Confidential(host.to_string())));
    }
    SignedRequest { method: request.method.to_string(), uri: Confidential(request.uri.to_string()), headers }
}

/// The leader gives a secret only for a fresh request that is signed with it.
///
/// A key pair's secret never changes, and the leader checks for each operation that the pair still works.
pub(super) struct SecretKeys {
    node: Arc<Node>,
    cache: Cache<ShareId, SecretKey>,
}

impl SecretKeys {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self { node, cache: Cache::new(SECRET_KEYS_MAX) }
    }
}

#[async_trait::async_trait]
impl S3Auth for SecretKeys {
    async fn get_secret_key(&self, access_key: &str) -> S3Result<SecretKey> {
        let share: ShareId = access_key.parse().map_err(|_| refusal(S3Refusal::InvalidAccessKeyId))?;
        if let Some(secret) = self.cache.get(&share).await {
            return Ok(secret);
        }
        let proof = S3Proof { request: REQUEST.try_with(signed_head).ok(), secret_hash: None };
        let session =
            Session { node: Arc::clone(&self.node), share, proof, client: Extensions::new(), bucket: String::new() };
        let secret = match session.call::<String>(S3Operation::SecretKey).await {
            Err(refused) if *refused.code() == S3ErrorCode::AccessDenied => {
                return Err(s3_error!(SignatureDoesNotMatch));
            }
            secret => SecretKey::from(secret?),
        };
        self.cache.insert(session.share, secret.clone()).await;
        Ok(secret)
    }
}

fn refusal(refusal: S3Refusal) -> S3Error {
    match refusal {
        S3Refusal::BucketNotEmpty => s3_error!(BucketNotEmpty, "the space still has files, which may be in the trash"),
        S3Refusal::InvalidAccessKeyId => {
            s3_error!(
                InvalidAccessKeyId,
                "the key pair has expired, was revoked or is mistyped: create one with 'microtome shares add-key'"
            )
        }
        S3Refusal::InvalidPart => s3_error!(InvalidPart, "a listed part has not been uploaded, or has another ETag"),
        S3Refusal::InvalidPartOrder => s3_error!(InvalidPartOrder, "the parts must be listed in ascending order"),
        S3Refusal::NoSuchBucket => s3_error!(NoSuchBucket, "the key pair has no bucket of this name"),
        S3Refusal::NoSuchKey => s3_error!(NoSuchKey, "the bucket has no object with this key"),
        S3Refusal::NoSuchUpload => {
            s3_error!(NoSuchUpload, "the multipart upload has ended, or belongs to another key pair")
        }
    }
}

pub(super) fn error(problem: impl Into<Problem>) -> S3Error {
    let problem = problem.into();
    let code = match (problem.code, problem.status) {
        (Code::Restoring, _) => S3ErrorCode::InvalidObjectState,
        (Code::PreconditionFailed, _) => S3ErrorCode::PreconditionFailed,
        (Code::TooLarge, _) => S3ErrorCode::EntityTooLarge,
        (Code::TooManyRequests, _) => S3ErrorCode::SlowDown,
        (Code::OnHold, _) | (_, 403) => S3ErrorCode::AccessDenied,
        (Code::NoSpace | Code::QuotaExceeded, _) => S3ErrorCode::Custom("QuotaExceeded".into()),
        (_, 400..500) => S3ErrorCode::InvalidRequest,
        (_, 503) => S3ErrorCode::ServiceUnavailable,
        _ => S3ErrorCode::InternalError,
    };
    let is_custom = matches!(code, S3ErrorCode::Custom(_));
    let mut error = S3Error::with_message(code, problem.detail);
    if is_custom {
        // Clients would repeat the upload after a 507.
        error.set_status_code(StatusCode::FORBIDDEN);
    }
    error
}

/// Cuts a time to whole seconds, as in HTTP's dates, so that listings and headers agree.
pub(super) fn time(at: Timestamp) -> s3s::dto::Timestamp {
    (SystemTime::UNIX_EPOCH + Duration::from_secs(at.as_millis().unsigned_abs() / 1000)).into()
}
