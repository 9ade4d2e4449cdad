//! Stores, lists and concatenates the parts of multipart uploads.

use super::{
    checksums::{PREFIX, verify_whole},
    listing::encoder,
    session::{Session, error, time},
    write::{Content, Stored, condition, copies_header},
};
use crate::replicas::confirmation::until_stored;
use axum::http::HeaderMap;
use microtome_proto::{
    Code, MaterialId, Timestamp,
    internal::{S3Checksums, S3ListedPart, S3MultipartUpload, S3Operation, S3Part},
    limits::{PAGE_ITEMS_MAX, S3_PARTS_MAX},
};
use s3s::{
    S3Error, S3Response, S3Result,
    dto::{
        CompleteMultipartUploadInput, CompleteMultipartUploadOutput, CompletedPart, ETag, ListMultipartUploadsInput,
        ListMultipartUploadsOutput, ListPartsInput, ListPartsOutput, MultipartUpload, Part,
    },
    s3_error,
};
use std::time::Duration;
use tokio::time::timeout;

/// How long a client is left without a response, which is well below the timeouts of clients and proxies. Until then the
/// response can have the status of an error, and the number of copies.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// The leader ends a concatenation whose node fails. These two bound what else may hold it up, such as the upload check.
const PATIENCE_MIN: Duration = Duration::from_secs(3600);
const SLOWEST_BYTES_PER_S: u64 = 1_000_000;

impl Session {
    pub(super) async fn put_part(&self, upload: String, number: i32, content: Content) -> S3Result<S3Checksums> {
        let number = u32::try_from(number).ok().filter(|number| (1..=S3_PARTS_MAX as u32).contains(number));
        let number = number.ok_or_else(|| s3_error!(InvalidArgument, "parts have numbers from 1 to {S3_PARTS_MAX}"))?;
        let size = content.size;
        let (material, Stored { checksums, .. }) =
            self.store(S3Operation::CreatePart { upload: upload.clone(), size }, content).await?;
        let md5 = checksums.md5.clone();
        let part = S3Part { number, material: material.clone(), size, md5, created_at: Timestamp::now() };
        self.call_together(vec![
            S3Operation::RecordPart { upload, part },
            S3Operation::RecordChecksums { material, checksums: checksums.clone() },
        ])
        .await?;
        Ok(checksums)
    }

    /// Concatenating takes as long as a copy. If that is long, the response starts early and is kept alive with spaces.
    pub(super) async fn complete(
        self,
        input: CompleteMultipartUploadInput,
        headers: &HeaderMap,
    ) -> S3Result<S3Response<CompleteMultipartUploadOutput>> {
        let size = self.verify_parts(&input, headers).await?;
        let listed = |part: CompletedPart| {
            (part.part_number.unwrap_or(0).max(0).unsigned_abs(), part.e_tag.map(ETag::into_value).unwrap_or_default())
        };
        let parts = input.multipart_upload.and_then(|upload| upload.parts).into_iter().flatten().map(listed).collect();
        let (upload, condition) = (input.upload_id, condition(input.if_match, input.if_none_match)?);
        let material: MaterialId =
            self.call(S3Operation::Concatenate { upload: upload.clone(), parts, condition }).await?;
        let mut finish = Box::pin(async move {
            let copies = self.end_when_stored(upload, &material, size).await?;
            let output = CompleteMultipartUploadOutput {
                bucket: Some(input.bucket),
                key: Some(input.key),
                e_tag: Some(ETag::Strong(self.etag(&material).await?)),
                ..Default::default()
            };
            Ok(S3Response::with_headers(output, HeaderMap::from_iter([copies_header(copies)])))
        });
        if let Ok(response) = timeout(SILENCE_MAX, &mut finish).await {
            return response;
        }
        let rest = Box::pin(async move { Ok(finish.await?.output) });
        Ok(S3Response::new(CompleteMultipartUploadOutput { future: Some(rest), ..Default::default() }))
    }

    /// Waits for a concatenation, and returns the number of its copies. After an error, it does not appear later.
    async fn end_when_stored(&self, upload: String, material: &MaterialId, size: u64) -> S3Result<u32> {
        let patience = PATIENCE_MIN + Duration::from_secs(size / SLOWEST_BYTES_PER_S);
        let reason = match timeout(patience, until_stored(&self.node.store, material)).await {
            Ok(Ok(copies)) => {
                // The object exists, and an upload that is left over expires.
                let _ended = self.call::<()>(S3Operation::EndMultipart { upload }).await;
                return Ok(copies);
            }
            Ok(Err(problem)) if problem.code == Code::Gone => return Err(not_stored(&problem.detail)),
            Ok(Err(problem)) if !problem.is_retryable() => return Err(error(problem)),
            Ok(Err(problem)) => problem.detail,
            Err(_) => format!("the parts were not concatenated within {} minutes", patience.as_secs() / 60),
        };
        // This deletes the concatenation, unless it has been stored in the last moment.
        self.call::<()>(S3Operation::EndMultipart { upload }).await?;
        until_stored(&self.node.store, material).await.map_err(|_| not_stored(&reason))
    }

    async fn etag(&self, material: &MaterialId) -> S3Result<String> {
        let etag: Option<String> = self.call(S3Operation::Wait { material: material.clone() }).await?;
        etag.ok_or_else(|| {
            s3_error!(ServiceUnavailable, "the object is stored, but a node that has it has just failed")
        })
    }

    /// Checks the size and checksums in a request to complete an upload. Returns the size.
    async fn verify_parts(&self, input: &CompleteMultipartUploadInput, headers: &HeaderMap) -> S3Result<u64> {
        let stored: Vec<S3ListedPart> = self.call(S3Operation::ListParts { upload: input.upload_id.clone() }).await?;
        let mut parts = Vec::new();
        for listed in input.multipart_upload.iter().flat_map(|upload| upload.parts.iter().flatten()) {
            let number = listed.part_number.unwrap_or(0);
            let sums = [
                ("crc32", &listed.checksum_crc32),
                ("crc32c", &listed.checksum_crc32c),
                ("crc64nvme", &listed.checksum_crc64nvme),
                ("sha1", &listed.checksum_sha1),
                ("sha256", &listed.checksum_sha256),
            ];
            let mut sums = sums.into_iter().filter_map(|(name, sum)| {
                Some((format!("{PREFIX}{name}"), sum.clone().filter(|sum| !sum.is_empty())?))
            });
            let part = stored
                .binary_search_by_key(&number, |stored| stored.part.number as i32)
                .ok()
                .map(|index| &stored[index]);
            let part =
                part.filter(|part| part.checksums.as_ref().is_none_or(|own| sums.all(|sum| own.header == Some(sum))));
            parts.push(part.ok_or_else(|| {
                s3_error!(InvalidPart, "part {number} has not been uploaded, or has another checksum")
            })?);
        }
        let size: u64 = parts.iter().map(|listed| listed.part.size).sum();
        if input.mpu_object_size.is_some_and(|stated| stated as u64 != size) {
            return Err(s3_error!(
                InvalidRequest,
                "the parts have {size} bytes, which differs from x-amz-mp-object-size"
            ));
        }
        verify_whole(headers, &parts)?;
        Ok(size)
    }

    pub(super) async fn list_parts(&self, input: ListPartsInput) -> S3Result<ListPartsOutput> {
        let mut parts: Vec<S3Part> = self.call(S3Operation::ListParts { upload: input.upload_id.clone() }).await?;
        parts.retain(|part| part.number as i32 > input.part_number_marker.unwrap_or(0));
        let limit = input.max_parts.unwrap_or(i32::MAX).clamp(1, PAGE_ITEMS_MAX as i32);
        let is_truncated = parts.len() > limit as usize;
        parts.truncate(limit as usize);
        let listed = |part: S3Part| Part {
            part_number: Some(part.number as i32),
            size: Some(part.size as i64),
            e_tag: Some(ETag::Strong(part.md5)),
            last_modified: Some(time(part.created_at)),
            ..Part::default()
        };
        Ok(ListPartsOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            upload_id: Some(input.upload_id),
            max_parts: Some(limit),
            is_truncated: Some(is_truncated),
            next_part_number_marker: parts.last().map(|part| part.number as i32),
            parts: Some(parts.into_iter().map(listed).collect()),
            ..ListPartsOutput::default()
        })
    }

    /// Returns all of the key pair's uploads in one page.
    pub(super) async fn list_uploads(&self, input: ListMultipartUploadsInput) -> S3Result<ListMultipartUploadsOutput> {
        let mut uploads: Vec<S3MultipartUpload> = self.call(S3Operation::ListMultiparts).await?;
        uploads.retain(|upload| upload.key.starts_with(input.prefix.as_deref().unwrap_or_default()));
        uploads.sort_by(|a, b| a.key.cmp(&b.key));
        let encode = encoder(input.encoding_type.as_ref());
        let listed = |upload: S3MultipartUpload| MultipartUpload {
            key: Some(encode(upload.key)),
            upload_id: Some(upload.upload),
            initiated: Some(time(upload.created_at)),
            ..MultipartUpload::default()
        };
        Ok(ListMultipartUploadsOutput {
            bucket: Some(input.bucket),
            prefix: input.prefix.map(encode),
            encoding_type: input.encoding_type,
            is_truncated: Some(false),
            uploads: Some(uploads.into_iter().map(listed).collect()),
            ..ListMultipartUploadsOutput::default()
        })
    }
}

fn not_stored(reason: &str) -> S3Error {
    s3_error!(InvalidRequest, "the object is not stored ({reason}): see 'microtome status', and send the file again")
}
