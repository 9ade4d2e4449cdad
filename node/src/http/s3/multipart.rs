//! Stores, lists and concatenates the parts of multipart uploads.

use super::{
    listing::encoder,
    session::{Session, time},
    write::{Content, condition},
};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::{S3Checksums, S3MultipartUpload, S3Operation, S3Part},
    limits::{PAGE_ITEMS_MAX, S3_PARTS_MAX},
};
use s3s::{
    S3Result,
    dto::{
        CompleteMultipartUploadInput, CompleteMultipartUploadOutput, CompletedPart, ETag, ListMultipartUploadsInput,
        ListMultipartUploadsOutput, ListPartsInput, ListPartsOutput, MultipartUpload, Part,
    },
    s3_error,
};

impl Session {
    pub(super) async fn put_part(&self, upload: String, number: i32, content: Content) -> S3Result<S3Checksums> {
        let number = u32::try_from(number).ok().filter(|number| (1..=S3_PARTS_MAX as u32).contains(number));
        let number = number.ok_or_else(|| s3_error!(InvalidArgument, "parts have numbers from 1 to {S3_PARTS_MAX}"))?;
        let size = content.size;
        let (material, checksums) =
            self.store(S3Operation::CreatePart { upload: upload.clone(), size }, content).await?;
        let part = S3Part { number, material, size, md5: checksums.md5.clone(), created_at: Timestamp::now() };
        self.call(S3Operation::RecordPart { upload, part }).await.map(|()| checksums)
    }

    /// The response starts at once and is kept alive with spaces, because concatenating takes as long as a copy.
    pub(super) async fn complete(self, input: CompleteMultipartUploadInput) -> S3Result<CompleteMultipartUploadOutput> {
        let listed = |part: CompletedPart| {
            (part.part_number.unwrap_or(0).max(0).unsigned_abs(), part.e_tag.map(ETag::into_value).unwrap_or_default())
        };
        let parts = input.multipart_upload.and_then(|upload| upload.parts).into_iter().flatten().map(listed).collect();
        let (upload, condition) = (input.upload_id, condition(input.if_match, input.if_none_match)?);
        let material: MaterialId =
            self.call(S3Operation::Concatenate { upload: upload.clone(), parts, condition }).await?;
        let finish = async move {
            let e_tag = Some(ETag::Strong(self.wait(&material).await?));
            // The object exists, and an upload that is left over expires.
            let _ended = self.call::<()>(S3Operation::EndMultipart { upload }).await;
            Ok(CompleteMultipartUploadOutput {
                bucket: Some(input.bucket),
                key: Some(input.key),
                e_tag,
                ..Default::default()
            })
        };
        Ok(CompleteMultipartUploadOutput { future: Some(Box::pin(finish)), ..Default::default() })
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
