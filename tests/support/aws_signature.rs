//! Signs S3 requests, independently of the code under test.

use aws_lc_rs::{digest, hmac};
use microtome_proto::Timestamp;
use reqwest::Request;

/// Encodes a query's value as AWS signatures require it.
pub fn encoded(value: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    percent_encoding::utf8_percent_encode(value, RESERVED).to_string()
}

/// Adds an AWS signature of version 4, which does not cover the body.
pub fn signed(request: Request, id: &str, key: &str) -> Request {
    signed_at(request, id, key, Timestamp::now())
}

/// [`signed`], for a server whose clock shows another time.
pub fn signed_at(mut request: Request, id: &str, key: &str, time: Timestamp) -> Request {
    const HEADERS: &str = "host;x-amz-content-sha256;x-amz-date";
    const PAYLOAD: &str = "UNSIGNED-PAYLOAD";
    let time = format!("{}Z", time.to_string()[..19].replace(['-', ':'], ""));
    let scope = format!("{}/us-east-1/s3/aws4_request", &time[..8]);
    let (method, url) = (request.method(), request.url());
    let mut query: Vec<_> = url.query_pairs().map(|(name, value)| format!("{name}={}", encoded(&value))).collect();
    query.sort();
    let headers = format!("host:{}\nx-amz-content-sha256:{PAYLOAD}\nx-amz-date:{time}\n", url.authority());
    let canonical = [method.as_str(), url.path(), &query.join("&"), &headers, HEADERS, PAYLOAD].join("\n");
    let hash = hex::encode(digest::digest(&digest::SHA256, canonical.as_bytes()));
    let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{hash}");
    let signature = scope.split('/').chain([text.as_str()]).fold(format!("AWS4{key}").into_bytes(), |key, part| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec()
    });
    let signature = hex::encode(signature);
    let value = format!("AWS4-HMAC-SHA256 Credential={id}/{scope}, SignedHeaders={HEADERS}, Signature={signature}");
    for (name, value) in [("x-amz-content-sha256", PAYLOAD), ("x-amz-date", &time), ("authorization", &value)] {
        request.headers_mut().insert(name, value.parse().unwrap());
    }
    request
}
