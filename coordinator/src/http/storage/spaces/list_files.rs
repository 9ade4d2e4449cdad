//! File listings. A prefix matches keys in both NFC and NFD.

use super::unicode::{nfc, nfd};
use crate::http::{App, validate::bad_request};
use microtome_proto::{
    Problem,
    limits::PAGE_ITEMS_DEFAULT,
    path_prefix::{may_end_within_a_name, within_a_name},
    space::{FilesQuery, SpaceFiles},
};
use std::collections::BTreeSet;

impl App {
    /// Returns a page of a space's files.
    pub(crate) fn files(&self, space: &str, query: &FilesQuery) -> Result<SpaceFiles, Problem> {
        match query.prefix.as_deref() {
            Some(name) if query.whole_names && may_end_within_a_name(name) => self.file_and_folder(space, name, query),
            _ => self.files_in_both_forms(space, query),
        }
    }

    /// Lists the file with this key on a page of its own, and then the folder of that name.
    fn file_and_folder(&self, space: &str, name: &str, query: &FilesQuery) -> Result<SpaceFiles, Problem> {
        let folder = format!("{name}/");
        let mut files =
            self.files_in_both_forms(space, &FilesQuery { prefix: Some(folder.clone()), ..query.clone() })?;
        if query.cursor.is_some() {
            return Ok(files);
        }
        let has_folder = !files.items.is_empty() || !files.prefixes.is_empty();
        // A key comes before all others that begin with it.
        let mut firsts = Vec::new();
        for form in BTreeSet::from([nfd(name), nfc(name)]) {
            let first = FilesQuery { prefix: Some(form), limit: Some(1), ..FilesQuery::default() };
            firsts.extend(self.read_local(|snapshot| snapshot.files(space, &first))?.items);
        }
        let (named, others): (Vec<_>, Vec<_>) = firsts.into_iter().partition(|file| nfc(&file.key) == nfc(name));
        if !named.is_empty() {
            files.items = named;
            files.prefixes.clear();
            files.next_cursor = has_folder.then(|| hex::encode(nfd(&folder)));
        } else if !has_folder && let Some(other) = others.first() {
            return Err(bad_request(within_a_name(name, &other.key)));
        }
        Ok(files)
    }

    /// Keys that an older version stored in NFD come first. Both forms of a folder name are merged.
    fn files_in_both_forms(&self, space: &str, query: &FilesQuery) -> Result<SpaceFiles, Problem> {
        let prefix = query.prefix.as_deref().unwrap_or_default();
        let (composed, decomposed) = (nfc(prefix), nfd(prefix));
        let nfc_cursor = hex::encode(&composed);
        let page = |prefix: String, limit: Option<u32>, cursor: Option<String>| {
            let query = FilesQuery { prefix: Some(prefix), limit, cursor, ..query.clone() };
            self.read_local(|snapshot| snapshot.files(space, &query))
        };
        let is_second = query.cursor.as_ref().is_some_and(|cursor| cursor.starts_with(&nfc_cursor));
        let mut files = if composed == decomposed || is_second {
            page(composed, query.limit, query.cursor.clone())?
        } else {
            let mut files = page(decomposed, query.limit, query.cursor.clone())?;
            if files.next_cursor.is_none() {
                let count = u32::try_from(files.items.len() + files.prefixes.len()).unwrap_or(u32::MAX);
                match query.limit.unwrap_or(PAGE_ITEMS_DEFAULT).saturating_sub(count) {
                    // The next page starts with the NFC keys.
                    0 => files.next_cursor = Some(nfc_cursor),
                    left => {
                        let more = page(composed, Some(left), None)?;
                        files.items.extend(more.items);
                        files.prefixes.extend(more.prefixes);
                        files.next_cursor = more.next_cursor;
                    }
                }
            }
            files
        };
        for folder in &mut files.prefixes {
            *folder = nfc(folder);
        }
        files.prefixes.sort_unstable();
        files.prefixes.dedup();
        Ok(files)
    }
}
