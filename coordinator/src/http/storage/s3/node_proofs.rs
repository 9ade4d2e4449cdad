//! A node acts for a key pair only if a holder of the pair has asked it to.

use crate::{
    core::{
        data::{
            commands::{admission::AdmissionCommand, command::Command},
            records::admission::SeenKeyPairs,
            state::reader::TableReader as _,
        },
        laboratory::shares::validity::ValidShare,
    },
    http::{App, access::forbidden},
};
use axum::http::{Extensions, HeaderMap, Method, Request, Uri, header};
use microtome_proto::{
    NodeId, Problem, Timestamp,
    internal::{
        S3Operation,
        node_credentials::{S3Proof, SignedRequest, key_hash},
    },
};
use s3s::{
    Body, S3Request, S3Response, auth::SimpleAuth, route::S3Route, service::S3ServiceBuilder,
    validation::NameValidation,
};

/// As at Amazon.
const CLOCK_SKEW_MAX_MS: u64 = 15 * 60_000;

pub(super) async fn check(
    app: &App,
    node: &NodeId,
    share: &ValidShare,
    operation: &S3Operation,
    proof: S3Proof,
) -> Result<(), Problem> {
    let secret = share.record.s3_secret_key().0;
    if *operation != S3Operation::SecretKey {
        // `blake3::Hash` compares in constant time.
        let is_known = proof
            .secret_hash
            .is_some_and(|shown| blake3::hash(shown.0.as_bytes()) == blake3::hash(key_hash(&secret).as_bytes()));
        return if is_known { Ok(()) } else { Err(forbidden("no client has asked this node with this key pair")) };
    }
    let unsigned = || forbidden("the request is not freshly signed with this key pair");
    let request = proof.request.and_then(rebuild).filter(is_fresh).ok_or_else(unsigned)?;
    let mut service = S3ServiceBuilder::new(SignatureCheck);
    service.set_auth(SimpleAuth::from_single(share.id.as_str(), secret));
    service.set_route(SignatureCheck);
    service.set_validation(SignatureCheck);
    if !service.build().call(request).await.is_ok_and(|response| response.status().is_success()) {
        return Err(unsigned());
    }
    if !app.read_state(|view| view.get_record::<SeenKeyPairs>(node))?.is_some_and(|seen| seen.contains(&share.id)) {
        let command = AdmissionCommand::GiveKeyPair { node: node.clone(), share: share.id.clone() };
        app.group.propose(Command::Admission(Box::new(command))).await?.into_result()?;
    }
    Ok(())
}

fn rebuild(shown: SignedRequest) -> Option<Request<Body>> {
    let mut request = Request::builder().method(shown.method.as_str()).uri(shown.uri.0);
    for (name, value) in shown.headers {
        request = request.header(name, value.0);
    }
    request.body(Body::empty()).ok()
}

/// `s3s` checks the time of all signatures but those of version 2 in a header.
fn is_fresh(request: &Request<Body>) -> bool {
    let headers = request.headers();
    if !headers.get_all(header::AUTHORIZATION).iter().any(|value| value.as_bytes().starts_with(b"AWS ")) {
        return true;
    }
    let date = headers.get("x-amz-date").or(headers.get(header::DATE));
    let signed_at = date.and_then(|date| Timestamp::from_http_date(&date.to_str().ok()?.replace("UTC", "GMT")));
    signed_at.is_some_and(|at| at.offset_from(Timestamp::now()).unsigned_abs() <= CLOCK_SKEW_MAX_MS)
}

/// A service that succeeds for every request with a valid signature, and does nothing.
struct SignatureCheck;

impl s3s::S3 for SignatureCheck {}

impl NameValidation for SignatureCheck {
    fn validate_bucket_name(&self, _: &str) -> bool {
        true
    }
}

#[async_trait::async_trait]
impl S3Route for SignatureCheck {
    fn is_match(&self, _: &Method, _: &Uri, _: &HeaderMap, _: &mut Extensions) -> bool {
        true
    }

    async fn call(&self, request: S3Request<Body>) -> s3s::S3Result<S3Response<Body>> {
        if request.credentials.is_none() {
            return Err(s3s::s3_error!(AccessDenied));
        }
        Ok(S3Response::new(Body::empty()))
    }
}
