//! The existing files of a space or a case, used to skip redundant uploads.

use super::upload::is_safe;
use crate::{
    ClientError,
    transfer::{context::Context, space_file_listing::list_space},
};
use microtome_proto::{CaseId, Code, MaterialId, arrival::ArrivedFile, page::PageQuery};
use std::{
    collections::{HashMap, HashSet},
    sync::{Mutex, PoisonError},
};

#[derive(Debug, Clone)]
pub(super) struct StoredFile {
    pub(super) id: MaterialId,
    pub(super) size: u64,
    pub(super) hash: blake3::Hash,
    /// Whether it has the copies that allow its sender to delete the original.
    pub(super) is_safe: bool,
    pub(super) has_left: bool,
    pub(super) is_own: bool,
    pub(super) parts: Vec<String>,
}

impl StoredFile {
    pub(super) const fn without_key(id: MaterialId, size: u64, hash: blake3::Hash, is_safe: bool) -> Self {
        Self { id, size, hash, is_safe, has_left: false, is_own: false, parts: Vec::new() }
    }
}

/// The files of a space, indexed by key, or by name if they have no key.
#[derive(Debug, Default)]
pub(super) struct SpaceListing {
    /// Any number of files can have left a key.
    by_key: HashMap<String, Vec<StoredFile>>,
    by_name: Mutex<HashMap<String, Vec<StoredFile>>>,
}

impl SpaceListing {
    /// Lists the files whose keys start with `prefix`. Returns `None` if the user cannot list the space.
    pub(super) async fn of_keys(context: &Context, space: &str, prefix: &str) -> Result<Option<Self>, ClientError> {
        let arrived = match context.client.all_arrivals(space, prefix).await {
            Err(error) => return handle_list_error(error),
            Ok(arrived) => arrived,
        };
        let mut by_key = HashMap::<_, Vec<_>>::new();
        for file in arrived {
            let is_safe = file.is_present && !file.lacks_second_copy;
            let ArrivedFile { key, material: id, size, blake3, has_left, is_own, parts, .. } = file;
            if let Some(hash) = parse_hash(&blake3) {
                by_key.entry(key).or_default().push(StoredFile { id, size, hash, is_safe, has_left, is_own, parts });
            }
        }
        Ok(Some(Self { by_key, ..Self::default() }))
    }

    pub(super) fn keyed(&self) -> impl Iterator<Item = (&String, &StoredFile)> {
        self.by_key.iter().flat_map(|(key, files)| files.iter().map(move |file| (key, file)))
    }

    pub(super) fn under(&self, key: &str) -> &[StoredFile] {
        self.by_key.get(key).map_or(&[], Vec::as_slice)
    }

    /// Returns the caller's last upload under a key, if a file of this size may complete it.
    pub(super) fn smaller(&self, key: &str, size: u64) -> Option<&StoredFile> {
        let last = self.under(key).iter().filter(|stored| stored.is_own).max_by_key(|stored| &stored.id);
        last.filter(|stored| (1..size).contains(&stored.size))
    }

    /// Lists the files by their names.
    pub(super) async fn of_names(context: &Context, space: &str) -> Result<Option<Self>, ClientError> {
        let contents = match list_space(context, space).await {
            Err(error) => return handle_list_error(error),
            Ok(contents) => contents.unwrap_or_default(),
        };
        let listing = Self::default();
        for file in contents.files {
            if let Some(hash) = file.blake3.as_deref().and_then(parse_hash) {
                listing
                    .add_named(&file.name, StoredFile::without_key(file.id.clone(), file.size, hash, is_safe(&file)));
            }
        }
        Ok(Some(listing))
    }

    /// Returns the stored files with the same size and key, or the same size and name.
    pub(super) fn candidates(&self, key: Option<&str>, name: &str, size: u64) -> Vec<StoredFile> {
        let has_size = |stored: &&StoredFile| stored.size == size;
        match key {
            Some(key) => self.under(key).iter().filter(has_size).cloned().collect(),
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

/// Returns their names and sizes, or none if the user cannot list the case.
pub(super) async fn files_in_case(
    context: &Context,
    case: Option<&CaseId>,
) -> Result<HashSet<(String, u64)>, ClientError> {
    let mut files = HashSet::new();
    let Some(case) = case else { return Ok(files) };
    let mut query = PageQuery::default();
    loop {
        let page = match context.client.materials_of_case(case, &query).await {
            Err(error) if matches!(error.code(), Some(Code::Forbidden | Code::NotFound)) => return Ok(files),
            page => page?,
        };
        files.extend(page.items.into_iter().map(|file| (file.name, file.size)));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(files);
        }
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
