//! Signs requests with Signature Version 4.

use anyhow::Context as _;
use aws_lc_rs::{digest, hmac};
use reqwest::{
    Request,
    header::{AUTHORIZATION, HeaderValue},
};

/// SHA-256 of the empty body of a GET request.
const EMPTY_SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

#[derive(Clone, PartialEq, Eq)]
pub struct S3Credentials {
    pub id: String,
    pub secret: String,
    /// The token of temporary credentials.
    pub session: Option<String>,
}

impl std::fmt::Debug for S3Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.id)
    }
}

impl S3Credentials {
    /// `now` as in 20130524T000000Z.
    pub(super) fn sign(&self, request: &mut Request, region: &str, now: &str) -> anyhow::Result<()> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use reqwest::Url;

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
}
