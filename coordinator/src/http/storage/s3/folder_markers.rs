//! Empty objects whose keys end with `/`, with which clients create folders. Only S3 shows them.

use super::{Bucket, S3Result, objects::ListedRange};
use crate::{
    core::data::{
        commands::s3::S3Command, encoding::key_encoding, records::s3::FolderMarkers, state::reader::TableReader as _,
    },
    http::validate,
};
use microtome_proto::{
    Code, Problem, Timestamp,
    internal::{Alias, S3Condition, S3File, S3Listing, S3Object, S3Refusal, SharedMaterial},
};

/// The MD5 of no bytes.
const ETAG: &str = "d41d8cd98f00b204e9800998ecf8427e";

impl Bucket<'_> {
    pub(super) async fn mark_folder(&self, key: &str, exists: bool, condition: Option<S3Condition>) -> S3Result<()> {
        validate::file_key(key.strip_suffix('/').unwrap_or_default())?;
        let existed = match (condition, self.find_marker(key)?) {
            (None, _) => None,
            (Some(S3Condition::Absent), None) => Some(false),
            (Some(S3Condition::Present(_)), None) => return Err(S3Refusal::NoSuchKey.into()),
            (Some(S3Condition::Present(etag)), Some(_)) if etag.as_ref().is_none_or(|etag| etag == ETAG) => Some(true),
            _ => {
                return Err(
                    Problem::new(Code::PreconditionFailed, format!("'{key}' exists, with the ETag {ETAG}")).into()
                );
            }
        };
        // The log decides between two writers at once.
        self.propose(S3Command::MarkFolder { space: self.space.clone(), key: key.to_owned(), exists, existed }).await
    }

    pub(super) fn find_marker(&self, key: &str) -> Result<Option<S3Object>, Problem> {
        if !key.ends_with('/') || !self.share.hide.is_nothing() {
            return Ok(None);
        }
        let created_at =
            self.app.read_state(|view| view.get_record::<FolderMarkers>(&(self.space.clone(), key.to_owned())))?;
        created_at.map(|at| self.marker(key.to_owned(), at)).transpose()
    }

    /// Adds up to `count` markers, or the folders that they are in, to a page of files.
    pub(super) fn list_markers(
        &self,
        ListedRange { prefix, is_delimited, after, count }: ListedRange<'_>,
        listing: &mut S3Listing,
    ) -> Result<(), Problem> {
        let scanned = [key_encoding::text(&self.space), prefix.as_bytes().to_vec()].concat();
        let (mut cursor, mut added) = ((after >= prefix && !after.is_empty()).then(|| after.to_owned()), 0);
        while added < count && self.share.hide.is_nothing() {
            let from = cursor.take().map(|key| (self.space.clone(), key));
            let next = self
                .app
                .read_state(|view| view.scan_records::<FolderMarkers>(&scanned, from.as_ref()).next().transpose())?;
            let Some(((_, key), created_at)) = next else { break };
            let folder =
                key[prefix.len()..].find('/').filter(|_| is_delimited).map(|at| key[..=prefix.len() + at].to_owned());
            // No key in a folder sorts after its name with the last character appended.
            cursor = Some(
                folder.as_ref().map_or_else(|| key.clone(), |folder| format!("{folder}{}", char::MAX)).max(key.clone()),
            );
            let (name, object) = match folder {
                Some(folder) => (folder, None),
                None => (key.clone(), Some(self.marker(key, created_at)?)),
            };
            added += usize::from(name.as_str() > after);
            listing.entries.insert(name, object);
        }
        Ok(())
    }

    fn marker(&self, key: String, created_at: Timestamp) -> Result<S3Object, Problem> {
        // Nodes read no material for an object without bytes.
        let material = "m-0".parse().map_err(|_| Problem::new(Code::Internal, "a placeholder id is invalid"))?;
        let shared = SharedMaterial {
            share: self.share.id.clone(),
            material,
            inner_path: None,
            hide: self.share.hide,
            alias: Alias { share: 0, slide: 0 },
            name: key.clone(),
            etag: ETAG.to_owned(),
            created_at,
            case: None,
            is_included_picture: false,
        };
        let file = S3File { key, media_type: Some("application/x-directory".to_owned()), metadata: Default::default() };
        Ok(S3Object {
            file,
            size: 0,
            etag: ETAG.to_owned(),
            checksum: None,
            shared,
            ticket: None,
            offset: 0,
            has_left: false,
        })
    }
}
