//! The pages of a bucket's listing, in both versions of the protocol.

use crate::transfer::import::encode;
use anyhow::{Context as _, ensure};
use microtome_proto::Timestamp;
use percent_encoding::percent_decode_str;
use roxmltree::{Document, Node};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Object {
    pub key: String,
    pub size: u64,
    /// Without its quotes. It may be empty.
    pub etag: String,
    pub last_modified: Option<Timestamp>,
    /// Whether its storage class may need a request to restore it before it can be read.
    pub is_archival: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub struct ListingPage {
    pub objects: Vec<S3Object>,
    pub next: Option<PagePosition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PagePosition {
    Start,
    Token(String),
    /// After this key, for a server that gives no token.
    After(String),
}

impl PagePosition {
    /// The parameters are in canonical order, for signing.
    pub(super) fn query(&self, prefix: &str, len_max: Option<usize>) -> String {
        let mut parameters = vec!["encoding-type=url".to_owned(), format!("prefix={}", encode(prefix))];
        match self {
            Self::Start => parameters.push("list-type=2".to_owned()),
            Self::Token(token) => {
                parameters.extend(["list-type=2".to_owned(), format!("continuation-token={}", encode(token))]);
            }
            Self::After(key) => parameters.push(format!("marker={}", encode(key))),
        }
        parameters.extend(len_max.map(|len| format!("max-keys={len}")));
        parameters.sort();
        parameters.join("&")
    }
}

fn text_of(node: Node<'_, '_>, name: &str) -> Option<String> {
    let child = node.children().find(|child| child.tag_name().name() == name)?;
    Some(child.text().unwrap_or_default().to_owned())
}

/// Parses the answer to a request for `position`.
pub(super) fn parse(text: &str, position: &PagePosition) -> anyhow::Result<ListingPage> {
    let document = Document::parse(text)?;
    let root = document.root_element();
    ensure!(root.tag_name().name() == "ListBucketResult", "not an S3 bucket listing");
    let is_encoded = text_of(root, "EncodingType").is_some_and(|kind| kind == "url");
    let mut objects = Vec::new();
    for entry in root.children().filter(|node| node.tag_name().name() == "Contents") {
        objects.push(parse_object(entry, is_encoded)?);
    }
    if text_of(root, "IsTruncated").is_none_or(|truncated| truncated != "true") {
        return Ok(ListingPage { objects, next: None });
    }
    let next = match text_of(root, "NextContinuationToken") {
        Some(token) if !token.is_empty() => Some(PagePosition::Token(token)),
        _ => objects.last().map(|last| PagePosition::After(last.key.clone())),
    };
    ensure!(
        next.as_ref().is_some_and(|next| next != position),
        "it is truncated, and the server does not give the rest: name a smaller part, as s3://BUCKET/PREFIX"
    );
    Ok(ListingPage { objects, next })
}

fn parse_object(entry: Node<'_, '_>, is_encoded: bool) -> anyhow::Result<S3Object> {
    let mut key = text_of(entry, "Key").context("an entry has no key")?;
    if is_encoded {
        key = percent_decode_str(&key.replace('+', " ")).decode_utf8()?.into_owned();
    }
    let storage_class = text_of(entry, "StorageClass").unwrap_or_default();
    Ok(S3Object {
        key,
        size: text_of(entry, "Size").and_then(|size| size.parse().ok()).unwrap_or(0),
        etag: text_of(entry, "ETag").unwrap_or_default().trim_matches('"').to_owned(),
        last_modified: text_of(entry, "LastModified").and_then(|time| Timestamp::from_rfc_3339(&time)),
        is_archival: matches!(storage_class.as_str(), "GLACIER" | "DEEP_ARCHIVE"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_has_keys_sizes_and_a_continuation_token() {
        let page = r#"<?xml version="1.0"?><ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
            <EncodingType>url</EncodingType><IsTruncated>true</IsTruncated><NextContinuationToken>a=</NextContinuationToken>
            <Contents><Key>P/a+b%2Bc%C3%BC</Key><Size>7</Size><ETag>&quot;12ab&quot;</ETag>
            <LastModified>2009-10-12T17:50:30.000Z</LastModified><StorageClass>GLACIER</StorageClass></Contents>
            </ListBucketResult>"#;
        let page = parse(page, &PagePosition::Start).unwrap();
        let expected = S3Object {
            key: "P/a b+c\u{fc}".to_owned(),
            size: 7,
            etag: "12ab".to_owned(),
            last_modified: Some(Timestamp::from_millis(1_255_369_830_000)),
            is_archival: true,
        };
        assert_eq!(page, ListingPage { objects: vec![expected], next: Some(PagePosition::Token("a=".to_owned())) });
        assert!(parse("<html></html>", &PagePosition::Start).is_err());
    }

    #[test]
    fn a_truncated_listing_without_a_token_goes_on_after_its_last_key_or_fails() {
        let truncated =
            |rest: &str| format!("<ListBucketResult><IsTruncated>true</IsTruncated>{rest}</ListBucketResult>");
        let page = truncated("<NextContinuationToken/><Contents><Key>a b</Key></Contents>");
        let next = parse(&page, &PagePosition::Start).unwrap().next.unwrap();
        assert_eq!(next.query("a", None), "encoding-type=url&marker=a%20b&prefix=a");
        for error in [parse(&page, &next), parse(&truncated(""), &PagePosition::Start)] {
            assert!(error.unwrap_err().to_string().contains("s3://BUCKET/PREFIX"));
        }
    }
}
