//! Multipart uploads. Each part is a partial upload, and completing the upload concatenates them.

use super::{Bucket, S3Result};
use crate::{
    core::data::{
        commands::{
            command::Command,
            deletions::{DeletionCommand, Way},
            s3::S3Command,
        },
        encoding::key_encoding,
        records::{
            materials::Materials,
            nodes::{NodeRecord, Nodes},
            s3::{MultipartParts, MultipartRecord, MultipartUploads, part_key_prefix},
        },
        state::reader::TableReader as _,
    },
    http::storage::materials::handlers::UploadDetails,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    internal::{S3Condition, S3File, S3ListedPart, S3MultipartUpload, S3Part, S3Refusal, S3Upload},
    material::CreateMaterial,
    protocol::TWO_COPIES,
};
use std::collections::HashMap;

impl Bucket<'_> {
    pub(super) async fn begin_multipart(&self, file: S3File, asked: Option<&NodeId>) -> S3Result<String> {
        // Refuses a bad key before any data is sent.
        self.new_file(file.clone(), None)?;
        let created_at = Timestamp::now();
        let upload = format!("{:012x}{:032x}", created_at.as_millis(), rand::random::<u128>());
        let mut nodes = Vec::new();
        if self.app.group.protocol() >= TWO_COPIES {
            nodes.extend(self.preferred_node(asked, 0)?);
        }
        let record =
            MultipartRecord { share: self.share.id.clone(), space: self.space.clone(), file, created_at, nodes };
        self.propose(S3Command::BeginMultipart { upload: upload.clone(), record }).await.map(|()| upload)
    }

    pub(super) async fn list_multiparts(&self) -> S3Result<Vec<S3MultipartUpload>> {
        let all: Vec<_> =
            self.app.scan(|snapshot| snapshot.view.scan_records::<MultipartUploads>(&[], None).collect()).await?;
        let own = all.into_iter().filter(|(_, record)| self.owns(record));
        Ok(own
            .map(|(upload, record)| S3MultipartUpload { upload, key: record.file.key, created_at: record.created_at })
            .collect())
    }

    fn owns(&self, record: &MultipartRecord) -> bool {
        record.share == self.share.id && record.space == self.space
    }

    fn multipart(&self, upload: &String) -> S3Result<MultipartRecord> {
        let record = self.app.read_state(|view| view.get_record::<MultipartUploads>(upload))?;
        Ok(record.filter(|record| self.owns(record)).ok_or(S3Refusal::NoSuchUpload)?)
    }

    /// Returns an upload whose parts can all be reached, so that nobody sends the rest of a file in vain.
    async fn intact_multipart(&self, upload: &String) -> S3Result<MultipartRecord> {
        let record = self.multipart(upload)?;
        let mut silent = Vec::new();
        for node in &record.nodes {
            // The heartbeats would tell it only seconds later.
            if let Some(NodeRecord { url, .. }) = self.app.read_state(|view| view.get_record::<Nodes>(node))?
                && self.app.group.peers().node_calls.failure_now(&url).await.is_some()
            {
                silent.push(node.clone());
            }
        }
        match self.app.read_local(|snapshot| snapshot.missing_parts(upload, &record.nodes, &silent))? {
            Some(problem) => Err(problem.into()),
            None => Ok(record),
        }
    }

    pub(super) async fn create_part(&self, upload: String, size: u64) -> S3Result<S3Upload> {
        let node = self.intact_multipart(&upload).await?.nodes.last().map(NodeId::to_string);
        let params = CreateMaterial { name: "part".to_owned(), size, node, ..CreateMaterial::default() };
        let details = UploadDetails {
            part_from: Some(upload.clone()),
            owner: self.share.record.owner.clone(),
            ..UploadDetails::default()
        };
        let key = format!("{}{:032x}", part_key_prefix(&upload), rand::random::<u128>());
        let part = self.start_upload(&idempotency_key(&key), params, details).await?;
        // Meanwhile the upload may have been aborted, or its node may have failed to take this part.
        if let Err(error) = self.intact_multipart(&upload).await {
            let deletion = DeletionCommand::DeleteFile { material: part.material, way: Way::ForGood };
            self.app.group.propose_by(self.by.clone(), Command::Deletion(deletion)).await?;
            return Err(error);
        }
        Ok(part)
    }

    pub(super) async fn record_part(&self, upload: String, part: S3Part) -> S3Result<()> {
        self.multipart(&upload)?;
        self.propose(S3Command::RecordPart { upload, part }).await
    }

    pub(super) fn parts(&self, upload: &String) -> S3Result<Vec<S3ListedPart>> {
        self.multipart(upload)?;
        let prefix = key_encoding::text(upload);
        Ok(self.app.read_state(|view| {
            let listed = |part: S3Part| {
                let checksums =
                    view.get_record::<Materials>(&part.material)?.and_then(|record| Some(*record.s3_checksums?));
                Ok(S3ListedPart { part, checksums })
            };
            view.scan_records::<MultipartParts>(&prefix, None).map(|entry| listed(entry?.1)).collect()
        })?)
    }

    pub(super) async fn concatenate(
        &self,
        upload: &String,
        listed: &[(u32, String)],
        condition: Option<S3Condition>,
    ) -> S3Result<MaterialId> {
        let stored: HashMap<_, _> = self
            .parts(upload)?
            .into_iter()
            .map(|S3ListedPart { part, .. }| ((part.number, part.md5), part.material))
            .collect();
        if !listed.is_sorted_by(|before, after| before.0 < after.0) {
            return Err(S3Refusal::InvalidPartOrder.into());
        }
        let parts = listed.iter().map(|part| stored.get(part).cloned()).collect::<Option<Vec<_>>>();
        let parts = parts.filter(|parts| !parts.is_empty()).ok_or(S3Refusal::InvalidPart)?;
        let (params, details) = self.new_file(self.multipart(upload)?.file, condition)?;
        // A repeated request gets the same material.
        match self.app.concatenate(&idempotency_key(upload), params, parts, format!("final;{upload}"), details).await {
            Ok(whole) => Ok(whole.id),
            Err(problem) => {
                self.intact_multipart(upload).await?;
                Err(problem.into())
            }
        }
    }

    pub(super) async fn end_multipart(&self, upload: String) -> S3Result<()> {
        self.multipart(&upload)?;
        self.propose(S3Command::EndMultipart { upload }).await
    }
}

fn idempotency_key(key: &str) -> HeaderMap {
    HeaderMap::from_iter(HeaderValue::try_from(key).map(|key| (HeaderName::from_static("idempotency-key"), key)))
}
