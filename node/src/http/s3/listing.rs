//! Both versions of ListObjects.

use super::{
    session::{Session, time},
    xml,
};
use microtome_proto::{
    internal::{S3Listing, S3Operation},
    limits::PAGE_ITEMS_MAX,
    text::percent_encoded,
};
use s3s::{
    S3Result,
    dto::{
        CommonPrefix, ETag, EncodingType, ListObjectsInput, ListObjectsOutput, ListObjectsV2Input, ListObjectsV2Output,
        Object, ObjectStorageClass,
    },
    s3_error,
};

struct Page {
    objects: Vec<Object>,
    prefixes: Vec<CommonPrefix>,
    next: Option<String>,
    limit: i32,
}

impl Session {
    pub(super) async fn list_v1(&self, input: ListObjectsInput) -> S3Result<ListObjectsOutput> {
        let encode = encoder(input.encoding_type.as_ref());
        let (prefix, marker) = (input.prefix.unwrap_or_default(), input.marker.unwrap_or_default());
        let page = self.page(&prefix, input.delimiter.clone(), marker.clone(), input.max_keys, encode).await?;
        Ok(ListObjectsOutput {
            name: Some(input.bucket),
            prefix: Some(encode(prefix)),
            marker: Some(encode(marker)),
            delimiter: input.delimiter.filter(|delimiter| !delimiter.is_empty()),
            encoding_type: input.encoding_type,
            max_keys: Some(page.limit),
            is_truncated: Some(page.next.is_some()),
            next_marker: page.next.map(encode).map(writable_marker),
            contents: Some(page.objects),
            common_prefixes: Some(page.prefixes),
            ..ListObjectsOutput::default()
        })
    }

    pub(super) async fn list_v2(&self, input: ListObjectsV2Input) -> S3Result<ListObjectsV2Output> {
        let (encode, prefix) = (encoder(input.encoding_type.as_ref()), input.prefix.unwrap_or_default());
        let after = match input.continuation_token.as_ref().filter(|token| !token.is_empty()) {
            Some(token) => hex::decode(token).ok().and_then(|name| String::from_utf8(name).ok()),
            None => Some(input.start_after.clone().unwrap_or_default()),
        };
        let after =
            after.ok_or_else(|| s3_error!(InvalidArgument, "the continuation token does not come from a listing"))?;
        let page = self.page(&prefix, input.delimiter.clone(), after, input.max_keys, encode).await?;
        Ok(ListObjectsV2Output {
            name: Some(input.bucket),
            prefix: Some(encode(prefix)),
            start_after: input.start_after.map(encode),
            continuation_token: input.continuation_token,
            delimiter: input.delimiter.filter(|delimiter| !delimiter.is_empty()),
            encoding_type: input.encoding_type,
            max_keys: Some(page.limit),
            key_count: Some((page.objects.len() + page.prefixes.len()) as i32),
            is_truncated: Some(page.next.is_some()),
            next_continuation_token: page.next.map(hex::encode),
            contents: Some(page.objects),
            common_prefixes: Some(page.prefixes),
            ..ListObjectsV2Output::default()
        })
    }

    async fn page(
        &self,
        prefix: &str,
        delimiter: Option<String>,
        after: String,
        limit: Option<i32>,
        encode: fn(String) -> String,
    ) -> S3Result<Page> {
        let limit = limit.unwrap_or(i32::MAX).clamp(0, PAGE_ITEMS_MAX as i32);
        let (prefix, delimiter) = (prefix.to_owned(), delimiter.filter(|delimiter| !delimiter.is_empty()));
        let listing: S3Listing = match limit.unsigned_abs() {
            0 => self.call::<()>(S3Operation::HeadBucket).await.map(|()| S3Listing::default())?,
            limit => self.call(S3Operation::List { prefix, delimiter, after, limit }).await?,
        };
        let mut page = Page { objects: Vec::new(), prefixes: Vec::new(), next: listing.next, limit };
        for (name, object) in listing.entries {
            match object {
                None => page.prefixes.push(CommonPrefix { prefix: Some(encode(name)) }),
                Some(object) => page.objects.push(Object {
                    key: Some(encode(name)),
                    size: Some(object.size as i64),
                    e_tag: Some(ETag::Strong(object.etag)),
                    last_modified: Some(time(object.shared.created_at)),
                    storage_class: Some(ObjectStorageClass::from_static(ObjectStorageClass::STANDARD)),
                    ..Object::default()
                }),
            }
        }
        Ok(page)
    }
}

/// Moves a marker behind the keys that XML cannot name. With a replacement character it would sort before them, and the
/// client would get the same page for ever. Keys have no control characters, so these are U+FFFE and U+FFFF.
fn writable_marker(marker: String) -> String {
    match marker.split_once(xml::is_forbidden) {
        Some((start, _)) => format!("{start}\u{10000}"),
        None => marker,
    }
}

pub(super) fn encoder(encoding: Option<&EncodingType>) -> fn(String) -> String {
    if encoding.is_some() { |name| percent_encoded(&name).replace("%2F", "/") } else { |name| name }
}
