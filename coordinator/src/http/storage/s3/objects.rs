//! Lists, finds, creates and deletes the objects of a bucket.

use super::{Bucket, S3Result};
use crate::{
    core::{
        answers::standing::Standing,
        data::{
            commands::{command::Command, s3::S3Command},
            records::{
                actor::Actor,
                materials::{
                    Found, MaterialRecord, Materials,
                    lineage::{Lineage, Via},
                },
            },
            state::reader::TableReader as _,
        },
        safekeeping::audit::reads::place_of,
    },
    http::{
        safekeeping::audit::clinical_data::READ_ATTRIBUTES,
        storage::{
            materials::handlers::UploadDetails,
            spaces::{put_file::name_of, unicode::nfc},
            uploads::handlers::upload_url,
        },
    },
};
use axum::http::HeaderMap;
use microtome_incoming_http::redacted_errors;
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    internal::{S3Checksums, S3Condition, S3File, S3Listing, S3Object, S3Refusal, S3Upload},
    material::{Condition, CreateMaterial},
    redaction::Redaction,
    share::S3Access,
};
use std::time::Duration;

/// How long one request waits for an upload to be complete.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The first `count` names with `prefix` that come after `after`.
#[derive(Clone, Copy)]
pub(super) struct ListedRange<'a> {
    pub(super) prefix: &'a str,
    pub(super) is_delimited: bool,
    pub(super) after: &'a str,
    pub(super) count: usize,
}

impl Bucket<'_> {
    pub(super) async fn list(
        &self,
        prefix: &str,
        delimiter: Option<String>,
        after: &str,
        limit: u32,
    ) -> S3Result<S3Listing> {
        let (mut listing, is_delimited) = (S3Listing::default(), delimiter.is_some());
        // One more than the limit shows that there is a next page, so its marker is a name that is listed.
        let describe = |key: &str, found: &Found| self.listed_object(key, found);
        listing.entries.extend(
            self.app.shared_entries(&self.share, prefix, delimiter, after, limit as usize + 1, describe).await?,
        );
        if !prefix.contains('/') {
            let share = self.share.clone();
            let named = self.app.scan(move |snapshot| share.by_name(snapshot.view)).await?.into_iter();
            let named: Vec<_> = named.filter(|(name, _)| name.starts_with(prefix) && name.as_str() > after).collect();
            for (name, found) in named.into_iter().take(limit as usize + 1) {
                listing.entries.insert(name.clone(), Some(self.object(name, &found)?));
            }
        }
        let range = ListedRange { prefix, is_delimited, after, count: limit as usize + 1 };
        self.list_markers(range, &mut listing)?;
        self.list_departed(range, &mut listing)?;
        self.list_parts(range, &mut listing).await?;
        listing.entries.retain(|name, _| name.as_str() > after);
        if let Some(first_left_out) = listing.entries.keys().nth(limit as usize).cloned() {
            listing.entries.split_off(&first_left_out);
            listing.next = listing.entries.keys().next_back().cloned();
        }
        Ok(listing)
    }

    pub(super) async fn read(&self, key: &str, restore: bool) -> S3Result<S3Object> {
        if let Some(marker) = self.find_marker(key)? {
            return Ok(marker);
        }
        let Some(found) = self.find(key)? else {
            // Only the requests that read the bytes ask for a restore.
            return match self.find_departed(key)? {
                Some(_) if restore => Err(Problem::new(
                    Code::Forbidden,
                    format!("'{key}' has arrived, and has been moved out of the space"),
                )
                .into()),
                Some(departed) => Ok(S3Object { has_left: true, ..self.object(key.to_owned(), &departed)? }),
                None => Ok(self.find_part(key).await?.ok_or(S3Refusal::NoSuchKey)?),
            };
        };
        if !restore && self.awaits_repeat(&found)? {
            return Err(S3Refusal::NoSuchKey.into());
        }
        if !restore
            && found.1.present_source().is_none()
            && !self.app.read_local(|snapshot| snapshot.is_present(&found.0, &found.1))?
        {
            return Err(Problem::new(Code::Unavailable, "no intact copy of the object is reachable").into());
        }
        let object = self.object(key.to_owned(), &found)?;
        if restore && found.1.is_only_in_archive() {
            return Err(redacted_errors::redact(self.app.restore_for_reading(&found.0).await, &object.shared).into());
        }
        Ok(object)
    }

    /// A mirror that may write must not skip a lost file. So its sender does not see it, and others see the oldest date.
    fn listed_object(&self, key: &str, found @ (id, record): &Found) -> Result<Option<S3Object>, Problem> {
        if self.awaits_repeat(found)? {
            return Ok(None);
        }
        let mut object = self.object(key.to_owned(), found)?;
        if self.share.record.s3 == Some(S3Access::Write)
            && record.present_source().is_none()
            && !self.app.read_local(|snapshot| snapshot.is_present(id, record))?
        {
            object.shared.created_at = Timestamp::from_millis(0);
        }
        Ok(Some(object))
    }

    fn find(&self, key: &str) -> Result<Option<Found>, Problem> {
        let key = self.app.stored_key(&self.space, key)?;
        self.app.read_state(|view| self.share.material_at(view, &key))
    }

    /// For changes. To S3 clients, the two Unicode forms of a key are two objects, and a sync deletes the other one.
    fn find_exact(&self, key: &str) -> Result<Option<Found>, Problem> {
        Ok(self.find(key)?.filter(|(_, record)| record.spec.terms.key.as_ref().is_none_or(|own| own == key)))
    }

    pub(super) fn object(&self, key: String, found @ (id, record): &Found) -> Result<S3Object, Problem> {
        let shared = self.app.read_state(|view| self.share.show(view, found))?;
        let checksums = record.s3_checksums.as_deref().filter(|_| shared.hide.is_nothing());
        let is_hidden = shared.hide == Redaction::Identifiers;
        let file = S3File {
            key,
            media_type: (!is_hidden).then(|| record.spec.media_type.clone()),
            metadata: self.app.read_state(|view| self.share.metadata(view, found))?,
        };
        if !file.metadata.is_empty() {
            let by = Actor { name: self.share.id.to_string(), user: None, address: String::new() };
            self.app.reads.add_new(&by, READ_ATTRIBUTES, [(id.as_str(), place_of(id, &record.spec.terms))]);
        }
        let checksum = checksums.and_then(|checksums| checksums.header.clone());
        Ok(S3Object {
            file,
            size: record.size,
            etag: etag(checksums, &shared.etag),
            checksum,
            shared,
            ticket: None,
            offset: 0,
            has_left: false,
        })
    }

    /// Deleting a key that does not exist succeeds.
    pub(super) async fn delete(self, key: &str) -> S3Result<()> {
        if self.find_marker(key)?.is_some() {
            return self.mark_folder(key, false, None).await;
        }
        self.withdraw(key).await?;
        let Some((material, record)) = self.find_exact(key)? else {
            return match self.find_part(key).await? {
                Some(part) => Err(Problem::new(
                    Code::Forbidden,
                    format!("'{key}' is one file of a slide: delete '{}' instead", part.shared.name),
                )
                .into()),
                None => Ok(()),
            };
        };
        if record.spec.terms.key.is_none() {
            let detail = format!("'{key}' has no key of its own: delete it with 'microtome rm {material}'");
            return Err(Problem::new(Code::Forbidden, detail).into());
        }
        match self.app.delete_file(&self.share.subject(), self.by, &self.space, key, None).await {
            Err(problem) if problem.code == Code::NotFound => Ok(()),
            deleted => Ok(deleted?),
        }
    }

    pub(super) async fn create_upload(
        &self,
        file: S3File,
        condition: Option<S3Condition>,
        size: u64,
        checksums: Option<S3Checksums>,
        asked: Option<&NodeId>,
    ) -> S3Result<S3Upload> {
        if matches!(condition, Some(S3Condition::Absent)) && Box::pin(self.find_part(&file.key)).await?.is_some() {
            return Err(Problem::new(Code::PreconditionFailed, format!("a slide has the file '{}'", file.key)).into());
        }
        let (params, details) = self.new_file(file, condition)?;
        let details = UploadDetails { s3_checksums: checksums.map(Box::new), ..details };
        let node = self.preferred_node(asked, size)?.map(|node| node.to_string());
        self.start_upload(&HeaderMap::new(), CreateMaterial { size, node, ..params }, details).await
    }

    /// Returns the node that the client has `asked`, if that should keep the bytes.
    pub(super) fn preferred_node(&self, asked: Option<&NodeId>, size: u64) -> Result<Option<NodeId>, Problem> {
        let Some(asked) = asked else { return Ok(None) };
        let population = self.app.config.population;
        let should_keep = self.app.read_local(|snapshot| snapshot.should_keep_upload(asked, size, population))?;
        Ok(should_keep.then(|| asked.clone()))
    }

    pub(super) async fn start_upload(
        &self,
        headers: &HeaderMap,
        params: CreateMaterial,
        details: UploadDetails,
    ) -> S3Result<S3Upload> {
        let details = UploadDetails { is_single_request: true, ..details };
        let (material, _) = Box::pin(self.app.create(headers, params, details)).await?;
        Ok(S3Upload { url: upload_url(&material)?, material: material.id, ticket: None })
    }

    /// Validates and authorises a new object.
    pub(super) fn new_file(
        &self,
        file: S3File,
        condition: Option<S3Condition>,
    ) -> S3Result<(CreateMaterial, UploadDetails)> {
        let condition = match condition {
            None => None,
            Some(S3Condition::Absent) => Some(Condition::Nothing),
            Some(S3Condition::Present(expected)) => {
                let (_, record) = self.find_exact(&file.key)?.ok_or(S3Refusal::NoSuchKey)?;
                let is_expected = expected.is_none_or(|expected| expected == stored_etag(&record));
                Some(Condition::AnyOf(record.blake3.into_iter().filter(|_| is_expected).collect()))
            }
        };
        let params = CreateMaterial {
            name: name_of(&nfc(&file.key)),
            media_type: file.media_type,
            space: Some(self.space.clone()),
            key: Some(file.key),
            metadata: file.metadata,
            ..CreateMaterial::default()
        };
        let terms = self.app.storage_options_for(&self.share.subject(), &params, condition)?;
        let (owner, by) = (self.share.record.owner.clone(), self.by.clone());
        let lineage = Box::new(Lineage { via: Some(Via::S3(self.share.id.clone())), ..Lineage::default() });
        Ok((params, UploadDetails { owner, lineage, terms, by, ..UploadDetails::default() }))
    }

    pub(super) async fn record_checksums(&self, material: MaterialId, checksums: S3Checksums) -> S3Result<()> {
        self.propose(S3Command::RecordChecksums { material, checksums }).await
    }

    pub(super) async fn propose(&self, command: S3Command) -> S3Result<()> {
        Ok(self.app.group.propose_by(self.by.clone(), Command::S3(command)).await?.into_result().map(drop)?)
    }

    pub(super) async fn wait(&self, material: &MaterialId) -> S3Result<Option<String>> {
        if self.app.control.until_stored(material, WAIT_MAX).await? == Standing::Waiting {
            return Ok(None);
        }
        let record = self.app.read_state(|view| view.get_record::<Materials>(material))?;
        let gone = || Problem::new(Code::Gone, format!("{material} was deleted meanwhile"));
        Ok(Some(stored_etag(&record.ok_or_else(gone)?)))
    }
}

fn stored_etag(record: &MaterialRecord) -> String {
    etag(record.s3_checksums.as_deref(), &record.content_tag())
}

/// Clients take an ETag for an MD5 unless it ends like that of a multipart upload.
pub(super) fn etag(checksums: Option<&S3Checksums>, hash: &str) -> String {
    checksums.map_or_else(|| format!("{hash:.32}-1"), |checksums| checksums.md5.clone())
}
