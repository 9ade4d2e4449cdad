//! The existing files of a space, used to skip redundant uploads.

use crate::{ClientError, transfer::Context};
use microtome_proto::{Code, MaterialId, limits::PAGE_ITEMS_MAX, page::PageQuery, space::FilesQuery};
use std::{
    collections::HashMap,
    sync::{Mutex, PoisonError},
};

#[derive(Debug, Clone)]
pub(super) struct StoredFile {
    pub(super) id: MaterialId,
    pub(super) size: u64,
    pub(super) hash: blake3::Hash,
}

/// The files of a space, indexed by key, or by name if they have no key.
#[derive(Debug, Default)]
pub(super) struct SpaceListing {
    by_key: HashMap<String, StoredFile>,
    by_name: Mutex<HashMap<String, Vec<StoredFile>>>,
}

impl SpaceListing {
    /// Lists the files whose keys start with `prefix`. Returns `None` if the user cannot list the space.
    pub(super) async fn of_keys(context: &Context, space: &str, prefix: &str) -> Result<Option<Self>, ClientError> {
        let mut query =
            FilesQuery { prefix: Some(prefix.to_owned()), limit: Some(PAGE_ITEMS_MAX), ..FilesQuery::default() };
        let mut by_key = HashMap::new();
        loop {
            let page = match context.client.files(space, &query).await {
                Err(error) => return handle_list_error(error),
                Ok(page) => page,
            };
            let files = page.items.into_iter();
            by_key.extend(files.filter_map(|file| {
                Some((file.key, StoredFile { id: file.material, size: file.size, hash: parse_hash(&file.etag)? }))
            }));
            if page.next_cursor.is_none() {
                return Ok(Some(Self { by_key, ..Self::default() }));
            }
            query.cursor = page.next_cursor;
        }
    }

    /// Lists the files that have no key.
    pub(super) async fn of_names(context: &Context, space: &str) -> Result<Option<Self>, ClientError> {
        let mut query = PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None };
        let mut by_name = HashMap::<_, Vec<_>>::new();
        loop {
            let page = match context.client.materials_in(space, &query).await {
                Err(error) => return handle_list_error(error),
                Ok(page) => page,
            };
            for material in page.items.into_iter().filter(|material| material.terms.key.is_none()) {
                if let Some(hash) = material.blake3.as_deref().and_then(parse_hash) {
                    by_name.entry(material.name).or_default().push(StoredFile {
                        id: material.id,
                        size: material.size,
                        hash,
                    });
                }
            }
            if page.next_cursor.is_none() {
                return Ok(Some(Self { by_name: Mutex::new(by_name), ..Self::default() }));
            }
            query.cursor = page.next_cursor;
        }
    }

    /// Returns the stored files with the same size and key, or the same size and name.
    pub(super) fn candidates(&self, key: Option<&str>, name: &str, size: u64) -> Vec<StoredFile> {
        let has_size = |stored: &&StoredFile| stored.size == size;
        match key {
            Some(key) => self.by_key.get(key).filter(has_size).cloned().into_iter().collect(),
            None => {
                let by_name = self.by_name.lock().unwrap_or_else(PoisonError::into_inner);
                by_name.get(name).into_iter().flatten().filter(has_size).cloned().collect()
            }
        }
    }

    /// Records a newly stored file that has no key.
    pub(super) fn add_named(&self, name: &str, stored: StoredFile) {
        self.by_name.lock().unwrap_or_else(PoisonError::into_inner).entry(name.to_owned()).or_default().push(stored);
    }
}

pub(super) fn parse_hash(text: &str) -> Option<blake3::Hash> {
    blake3::Hash::from_hex(text).ok()
}

/// A missing space is empty, since its first file creates it. Uploaders may not be allowed to list a space.
fn handle_list_error(error: ClientError) -> Result<Option<SpaceListing>, ClientError> {
    match error.code() {
        Some(Code::NotFound) => Ok(Some(SpaceListing::default())),
        Some(Code::Forbidden) => Ok(None),
        _ => Err(error),
    }
}
