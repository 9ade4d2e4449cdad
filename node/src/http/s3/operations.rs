//! The S3 operations that are supported. All others get `NotImplemented`.

use super::{
    checksums::{Hasher, SharedVerifier, Verifier, to_headers},
    session::{Session, time},
    write::{Content, condition, new_file},
};
use crate::node::Node;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Timestamp,
    internal::{S3Bucket, S3File, S3Operation},
    limits::PAGE_ITEMS_MAX,
};
use s3s::{S3, S3Request, S3Response, S3Result, dto, s3_error};
use std::sync::Arc;

/// Requests may be signed for any region.
const REGION: &str = "us-east-1";
const CONCURRENT_DELETIONS: usize = 16;

pub(super) struct Operations(pub(super) Arc<Node>);

type Reply<T> = S3Result<S3Response<T>>;

fn reply<T>(output: T) -> Reply<T> {
    Ok(S3Response::new(output))
}

fn empty<T: Default>((): ()) -> Reply<T> {
    reply(T::default())
}

#[async_trait::async_trait]
impl S3 for Operations {
    async fn list_buckets(&self, request: S3Request<dto::ListBucketsInput>) -> Reply<dto::ListBucketsOutput> {
        let session = Session::new(&self.0, &request, "")?;
        let buckets: Vec<S3Bucket> = session.call(S3Operation::ListBuckets).await?;
        let listed = |bucket: S3Bucket| dto::Bucket {
            name: Some(bucket.name),
            creation_date: Some(time(bucket.created_at)),
            bucket_region: None,
        };
        reply(dto::ListBucketsOutput { buckets: Some(buckets.into_iter().map(listed).collect()), ..Default::default() })
    }

    async fn head_bucket(&self, request: S3Request<dto::HeadBucketInput>) -> Reply<dto::HeadBucketOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.call::<()>(S3Operation::HeadBucket).await?;
        reply(dto::HeadBucketOutput { bucket_region: Some(REGION.to_owned()), ..Default::default() })
    }

    async fn get_bucket_location(
        &self,
        request: S3Request<dto::GetBucketLocationInput>,
    ) -> Reply<dto::GetBucketLocationOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.call(S3Operation::HeadBucket).await.and_then(empty)
    }

    async fn get_bucket_versioning(
        &self,
        request: S3Request<dto::GetBucketVersioningInput>,
    ) -> Reply<dto::GetBucketVersioningOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.call(S3Operation::HeadBucket).await.and_then(empty)
    }

    async fn create_bucket(&self, request: S3Request<dto::CreateBucketInput>) -> Reply<dto::CreateBucketOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.call(S3Operation::CreateBucket).await.and_then(empty)
    }

    async fn delete_bucket(&self, request: S3Request<dto::DeleteBucketInput>) -> Reply<dto::DeleteBucketOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.call(S3Operation::DeleteBucket).await.and_then(empty)
    }

    async fn list_objects(&self, request: S3Request<dto::ListObjectsInput>) -> Reply<dto::ListObjectsOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        reply(session.list_v1(request.input).await?)
    }

    async fn list_objects_v2(&self, request: S3Request<dto::ListObjectsV2Input>) -> Reply<dto::ListObjectsV2Output> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        reply(session.list_v2(request.input).await?)
    }

    async fn get_object(&self, request: S3Request<dto::GetObjectInput>) -> Reply<dto::GetObjectOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.get(request.input).await
    }

    async fn head_object(&self, request: S3Request<dto::HeadObjectInput>) -> Reply<dto::HeadObjectOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.head(request.input).await
    }

    async fn get_object_tagging(
        &self,
        request: S3Request<dto::GetObjectTaggingInput>,
    ) -> Reply<dto::GetObjectTaggingOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        // Amazon's command line asks for the tags before a multipart copy.
        session.find(request.input.key, false, Default::default()).await.map(drop).and_then(empty)
    }

    async fn put_object(&self, request: S3Request<dto::PutObjectInput>) -> Reply<dto::PutObjectOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        let (verifier, input) = (Verifier::new(&request.headers, request.trailing_headers)?, request.input);
        let content = Content::of_request(input.body, input.content_length, verifier)?;
        let file = new_file(input.key, input.content_type, input.metadata);
        let stored = session.put(file, condition(input.if_match, input.if_none_match)?, content).await?;
        let headers = stored.headers();
        let output =
            dto::PutObjectOutput { e_tag: Some(dto::ETag::Strong(stored.checksums.md5)), ..Default::default() };
        Ok(S3Response::with_headers(output, headers))
    }

    async fn copy_object(&self, request: S3Request<dto::CopyObjectInput>) -> Reply<dto::CopyObjectOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        // The library does not parse these for a copy.
        let [if_match, if_none_match] = ["if-match", "if-none-match"].map(|name| {
            let parsed = request.headers.get(name).map(|value| dto::ETagCondition::parse_http_header(value.as_bytes()));
            parsed.transpose().map_err(|_| s3_error!(InvalidArgument, "{name} must be one ETag or *"))
        });
        let condition = condition(if_match?, if_none_match?)?;
        let input = request.input;
        let conditions = (
            input.copy_source_if_match,
            input.copy_source_if_none_match,
            input.copy_source_if_modified_since,
            input.copy_source_if_unmodified_since,
        );
        let copied = |etag| {
            let result = dto::CopyObjectResult {
                e_tag: Some(dto::ETag::Strong(etag)),
                last_modified: Some(time(Timestamp::now())),
                ..Default::default()
            };
            dto::CopyObjectOutput { copy_object_result: Some(result), ..Default::default() }
        };
        // rclone sets a file's time in this way, and ends every sync with an error if it cannot.
        if let dto::CopySource::Bucket { bucket, key, version_id: None } = &input.copy_source
            && **bucket == input.bucket
            && **key == input.key
            && condition.is_none()
            && let Ok(object) = session.find(input.key.clone(), false, conditions.clone()).await
            && object.has_left
        {
            return reply(copied(object.etag));
        }
        let (source, content) = session.copy_source(input.copy_source, None, conditions).await?;
        let file = if input
            .metadata_directive
            .is_some_and(|directive| directive.as_str() == dto::MetadataDirective::REPLACE)
        {
            new_file(input.key, input.content_type, input.metadata)
        } else {
            S3File { key: input.key, ..source.file }
        };
        let stored = session.put(file, condition, content).await?;
        let headers = stored.headers();
        Ok(S3Response::with_headers(copied(stored.checksums.md5), headers))
    }

    async fn delete_object(&self, request: S3Request<dto::DeleteObjectInput>) -> Reply<dto::DeleteObjectOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        if request.input.if_match.is_some() {
            return Err(s3_error!(NotImplemented, "a deletion cannot have a condition"));
        }
        session.call(S3Operation::Delete { key: request.input.key }).await.and_then(empty)
    }

    async fn delete_objects(&self, request: S3Request<dto::DeleteObjectsInput>) -> Reply<dto::DeleteObjectsOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        let dto::Delete { objects, quiet } = request.input.delete;
        if objects.len() > PAGE_ITEMS_MAX as usize {
            return Err(s3_error!(MalformedXML, "one request deletes at most {PAGE_ITEMS_MAX} objects"));
        }
        session.call::<()>(S3Operation::HeadBucket).await?;
        if let Some(verifier) = request.extensions.get::<SharedVerifier>() {
            verifier.finish()?;
        }
        let session = &session;
        let delete = |object: dto::ObjectIdentifier| async move {
            let result = if object.e_tag.is_some() || object.size.is_some() || object.last_modified_time.is_some() {
                Err(s3_error!(NotImplemented, "a deletion cannot have a condition"))
            } else if object.version_id.is_some_and(|version| version != "null") {
                Err(s3_error!(NoSuchVersion, "objects have no versions"))
            } else {
                session.call::<()>(S3Operation::Delete { key: object.key.clone() }).await
            };
            (Some(object.key), result)
        };
        let deletions: Vec<_> = objects.into_iter().map(delete).collect();
        let (mut deleted, mut errors) = (Vec::new(), Vec::new());
        for (key, result) in stream::iter(deletions).buffered(CONCURRENT_DELETIONS).collect::<Vec<_>>().await {
            match result {
                Ok(()) => {
                    deleted.extend((quiet != Some(true)).then_some(dto::DeletedObject { key, ..Default::default() }));
                }
                Err(error) => {
                    let (code, message) = (Some(error.code().as_str().to_owned()), error.message().map(str::to_owned));
                    errors.push(dto::Error { key, code, message, version_id: None });
                }
            }
        }
        reply(dto::DeleteObjectsOutput { deleted: Some(deleted), errors: Some(errors), ..Default::default() })
    }

    async fn create_multipart_upload(
        &self,
        request: S3Request<dto::CreateMultipartUploadInput>,
    ) -> Reply<dto::CreateMultipartUploadOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        let input = request.input;
        input.checksum_algorithm.as_ref().map(|name| Hasher::new(name.as_str())).transpose()?;
        let file = new_file(input.key.clone(), input.content_type, input.metadata);
        let upload_id = Some(session.call(S3Operation::BeginMultipart { file }).await?);
        reply(dto::CreateMultipartUploadOutput {
            checksum_algorithm: input.checksum_algorithm,
            bucket: Some(input.bucket),
            key: Some(input.key),
            upload_id,
            ..Default::default()
        })
    }

    async fn upload_part(&self, request: S3Request<dto::UploadPartInput>) -> Reply<dto::UploadPartOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        let verifier = Verifier::of_part(&request.headers, request.trailing_headers)?;
        let input = request.input;
        let content = Content::of_request(input.body, input.content_length, verifier)?;
        let stored = session.put_part(input.upload_id, input.part_number, content).await?;
        let output = dto::UploadPartOutput { e_tag: Some(dto::ETag::Strong(stored.md5)), ..Default::default() };
        Ok(S3Response::with_headers(output, to_headers(stored.header)))
    }

    async fn upload_part_copy(&self, request: S3Request<dto::UploadPartCopyInput>) -> Reply<dto::UploadPartCopyOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        let input = request.input;
        let range = input.copy_source_range.map(|range| dto::Range::parse(&range)).transpose();
        let range = range.map_err(|_| s3_error!(InvalidArgument, "the range of a copy must be bytes=FIRST-LAST"))?;
        let conditions = (
            input.copy_source_if_match,
            input.copy_source_if_none_match,
            input.copy_source_if_modified_since,
            input.copy_source_if_unmodified_since,
        );
        let (_, content) = session.copy_source(input.copy_source, range, conditions).await?;
        let e_tag = Some(dto::ETag::Strong(session.put_part(input.upload_id, input.part_number, content).await?.md5));
        let result = dto::CopyPartResult { e_tag, last_modified: Some(time(Timestamp::now())), ..Default::default() };
        reply(dto::UploadPartCopyOutput { copy_part_result: Some(result), ..Default::default() })
    }

    async fn complete_multipart_upload(
        &self,
        request: S3Request<dto::CompleteMultipartUploadInput>,
    ) -> Reply<dto::CompleteMultipartUploadOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.complete(request.input, &request.headers).await
    }

    async fn abort_multipart_upload(
        &self,
        request: S3Request<dto::AbortMultipartUploadInput>,
    ) -> Reply<dto::AbortMultipartUploadOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        session.call(S3Operation::EndMultipart { upload: request.input.upload_id }).await.and_then(empty)
    }

    async fn list_parts(&self, request: S3Request<dto::ListPartsInput>) -> Reply<dto::ListPartsOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        reply(session.list_parts(request.input).await?)
    }

    async fn list_multipart_uploads(
        &self,
        request: S3Request<dto::ListMultipartUploadsInput>,
    ) -> Reply<dto::ListMultipartUploadsOutput> {
        let session = Session::new(&self.0, &request, &request.input.bucket)?;
        reply(session.list_uploads(request.input).await?)
    }
}
