//! File listings. A prefix matches keys in both NFC and NFD.

use super::unicode::{nfc, nfd};
use crate::http::App;
use microtome_proto::{
    Problem,
    limits::PAGE_ITEMS_DEFAULT,
    space::{FilesQuery, SpaceFiles},
};

impl App {
    /// Returns a page of a space's files. Keys that an older version stored in NFD come first. Both forms of a folder
    /// name are merged.
    pub(crate) fn files(&self, space: &str, query: &FilesQuery) -> Result<SpaceFiles, Problem> {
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
