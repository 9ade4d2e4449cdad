//! Lists and reads S3 buckets, using Signature Version 4.
//!
//! The few calls are hand-written because libraries reject a whole listing if a key has an empty segment (`a//b`).

use super::{
    ListedObject, encode, encode_path, join,
    remote::{RemoteServer, client, get},
    split_bucket,
};
use anyhow::Context as _;
use aws_lc_rs::{digest, hmac};
use futures_util::{Stream, future::BoxFuture, stream};
use percent_encoding::percent_decode_str;
use reqwest::{
    Client, Request, Url,
    header::{AUTHORIZATION, HeaderMap, HeaderValue},
};
use roxmltree::Document;
use std::{env, sync::Arc};

/// SHA-256 of the empty body of a GET request.
const EMPTY_SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const EXAMPLE: &str = "s3://BUCKET/PREFIX";

/// A bucket and the key prefix to import.
pub(super) struct Bucket {
    pub(super) server: S3,
    pub(super) prefix: String,
}

/// A bucket's server.
pub(super) struct S3 {
    client: Client,
    /// URL of the bucket.
    base: Url,
    region: String,
    /// `None` for anonymous access.
    credentials: Option<S3Credentials>,
}

struct S3Credentials {
    id: String,
    secret: String,
    session: Option<String>,
}

impl Bucket {
    pub(super) fn open(source: &str, endpoint: Option<Url>) -> anyhow::Result<Self> {
        let (bucket, prefix) = split_bucket(source, "s3://", EXAMPLE)?;
        let variable = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let credentials = match (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")) {
            (Some(id), Some(secret)) => Some(S3Credentials { id, secret, session: variable("AWS_SESSION_TOKEN") }),
            _ => None,
        };
        let base = match endpoint {
            Some(endpoint) => join(&endpoint, &encode(bucket))?,
            None => Url::parse(&format!("https://s3.{region}.amazonaws.com/{}", encode(bucket)))?,
        };
        Ok(Self { server: S3 { client: client()?, base, region, credentials }, prefix: prefix.to_owned() })
    }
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

impl S3Credentials {
    /// `now` as in 20130524T000000Z.
    fn sign(&self, request: &mut Request, region: &str, now: &str) -> anyhow::Result<()> {
        let url = request.url().clone();
        let host = url.host_str().context("the address has no host")?;
        let host = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let headers = request.headers_mut();
        headers.insert("x-amz-content-sha256", HeaderValue::from_static(EMPTY_SHA256));
        headers.insert("x-amz-date", HeaderValue::from_str(now)?);
        if let Some(session) = &self.session {
            headers.insert("x-amz-security-token", HeaderValue::from_str(session)?);
        }
        let signed = headers.iter().filter(|(name, _)| name.as_str().starts_with("x-amz-") || *name == "range");
        let mut signed: Vec<_> = signed
            .map(|(name, value)| Ok((name.as_str(), value.to_str()?.trim().to_owned())))
            .collect::<anyhow::Result<_>>()?;
        signed.push(("host", host));
        signed.sort();
        let names = signed.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let lines: String = signed.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        // The query is already sorted and encoded in canonical form.
        let canonical =
            format!("GET\n{}\n{}\n{lines}\n{names}\n{EMPTY_SHA256}", url.path(), url.query().unwrap_or_default());
        let day = now.get(..8).unwrap_or_default();
        let scope = format!("{day}/{region}/s3/aws4_request");
        let hash = hex::encode(digest::digest(&digest::SHA256, canonical.as_bytes()).as_ref());
        let text = format!("AWS4-HMAC-SHA256\n{now}\n{scope}\n{hash}");
        let mut key = format!("AWS4{}", self.secret).into_bytes();
        for part in [day, region, "s3", "aws4_request", &text] {
            key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec();
        }
        let signature = hex::encode(&key);
        let id = &self.id;
        let authorization =
            format!("AWS4-HMAC-SHA256 Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
        headers.insert(AUTHORIZATION, HeaderValue::from_str(&authorization)?);
        Ok(())
    }
}

/// Streams the pages of objects whose keys start with `prefix`.
pub(super) fn list(server: Arc<S3>, prefix: String) -> impl Stream<Item = anyhow::Result<Vec<ListedObject>>> {
    stream::try_unfold(Some(String::new()), move |token| {
        let (server, prefix) = (Arc::clone(&server), prefix.clone());
        async move {
            let Some(token) = token else { return Ok(None) };
            let mut url = server.base.clone();
            let token = if token.is_empty() { token } else { format!("continuation-token={}&", encode(&token)) };
            // Parameters are in canonical order for signing.
            url.set_query(Some(&format!("{token}encoding-type=url&list-type=2&prefix={}", encode(&prefix))));
            let page = get(&*server, &url, 0).await.with_context(|| format!("cannot list {}", server.base))?;
            let (objects, next) = parse_list(&page.text().await?)
                .with_context(|| format!("cannot parse the listing of {}", server.base))?;
            Ok(Some((objects, next)))
        }
    })
}

/// Returns a page's objects and its continuation token.
fn parse_list(text: &str) -> anyhow::Result<(Vec<ListedObject>, Option<String>)> {
    let document = Document::parse(text)?;
    let root = document.root_element();
    anyhow::ensure!(root.tag_name().name() == "ListBucketResult", "not an S3 bucket listing");
    let child = |node: roxmltree::Node<'_, '_>, name: &str| {
        let found = node.children().find(|child| child.tag_name().name() == name);
        found.map(|child| child.text().unwrap_or_default().to_owned())
    };
    let is_encoded = child(root, "EncodingType").is_some_and(|kind| kind == "url");
    let entries = root.children().filter(|node| node.tag_name().name() == "Contents");
    let objects = entries.map(|node| {
        let key = child(node, "Key").context("an entry has no key")?;
        let key = if is_encoded { percent_decode_str(&key.replace('+', " ")).decode_utf8()?.into_owned() } else { key };
        let size = child(node, "Size").and_then(|size| size.parse().ok()).unwrap_or(0);
        let version = child(node, "ETag").unwrap_or_default().trim_matches('"').to_owned();
        Ok(ListedObject { is_marker: key.ends_with('/') && size == 0, key, size, version })
    });
    let objects = objects.collect::<anyhow::Result<_>>()?;
    if child(root, "IsTruncated").is_none_or(|truncated| truncated != "true") {
        return Ok((objects, None));
    }
    let next = child(root, "NextContinuationToken").filter(|token| !token.is_empty()).context(
        "the listing is truncated but has no NextContinuationToken: import the bucket in parts that fit into one \
         response, using s3://BUCKET/PREFIX",
    )?;
    Ok((objects, Some(next)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the examples from Amazon's signature documentation.
    #[test]
    fn requests_are_signed_as_amazon_does() {
        let credentials = S3Credentials {
            id: "AKIAIOSFODNN7EXAMPLE".to_owned(),
            secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned(),
            session: None,
        };
        let signature = |url: &str, range: Option<&'static str>| {
            let mut request = Request::new(reqwest::Method::GET, Url::parse(url).unwrap());
            if let Some(range) = range {
                request.headers_mut().insert("range", HeaderValue::from_static(range));
            }
            credentials.sign(&mut request, "us-east-1", "20130524T000000Z").unwrap();
            let authorization = request.headers()[AUTHORIZATION].to_str().unwrap().to_owned();
            authorization.rsplit('=').next().unwrap().to_owned()
        };
        let get = signature("https://examplebucket.s3.amazonaws.com/test.txt", Some("bytes=0-9"));
        assert_eq!(get, "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
        let list = signature("https://examplebucket.s3.amazonaws.com/?max-keys=2&prefix=J", None);
        assert_eq!(list, "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
    }

    #[test]
    fn a_listing_has_keys_sizes_and_a_continuation_token() {
        let page = r#"<?xml version="1.0"?><ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
            <EncodingType>url</EncodingType><IsTruncated>true</IsTruncated><NextContinuationToken>a=</NextContinuationToken>
            <Contents><Key>P/a+b%2Bc%C3%BC</Key><Size>7</Size><ETag>&quot;12ab&quot;</ETag></Contents>
            <Contents><Key>P/</Key><Size>0</Size><ETag>""</ETag></Contents></ListBucketResult>"#;
        let (objects, next) = parse_list(page).unwrap();
        assert_eq!(
            (objects[0].key.as_str(), objects[0].size, objects[0].version.as_str()),
            ("P/a b+c\u{fc}", 7, "12ab")
        );
        assert!(objects[1].is_marker && !objects[0].is_marker);
        assert_eq!(next.as_deref(), Some("a="));
        assert!(parse_list("<html></html>").is_err());
    }

    #[test]
    fn a_truncated_listing_without_a_token_is_an_error() {
        let page = |rest: &str| parse_list(&format!("<ListBucketResult>{rest}</ListBucketResult>"));
        assert_eq!(page("<IsTruncated>false</IsTruncated>").unwrap(), (Vec::new(), None));
        for token in ["", "<NextContinuationToken></NextContinuationToken>"] {
            let error = page(&format!("<IsTruncated>true</IsTruncated>{token}")).unwrap_err();
            assert!(error.to_string().contains("s3://BUCKET/PREFIX"), "{error}");
        }
    }
}
