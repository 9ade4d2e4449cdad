//! Lists the keys that a link or a key pair gives out.

use crate::{
    core::{
        answers::spaces::files_cursor_after, data::records::materials::Found, laboratory::shares::validity::ValidShare,
    },
    http::App,
};
use microtome_proto::{Problem, limits::PAGE_ITEMS_MAX, space::FilesQuery};
use std::collections::BTreeMap;

/// Keys read at a time, even if few are wanted, because most may be hidden.
const PAGE_ITEMS_MIN: usize = 16;

impl App {
    /// Returns at least the first `count` names after `after`: the files that `describe` gives, and folders as `None`.
    pub(in crate::http) async fn shared_entries<T>(
        &self,
        share: &ValidShare,
        prefix: &str,
        delimiter: Option<String>,
        after: &str,
        count: usize,
        describe: impl Fn(&str, &Found) -> Result<Option<T>, Problem>,
    ) -> Result<BTreeMap<String, Option<T>>, Problem> {
        let mut entries = BTreeMap::new();
        let Some(space) = share.keyed_space() else { return Ok(entries) };
        let is_folder = delimiter.is_some() && after.ends_with('/') && after != prefix;
        let cursor = (after >= prefix && !after.is_empty()).then(|| files_cursor_after(after, is_folder));
        let mut query = FilesQuery { prefix: Some(prefix.to_owned()), delimiter, cursor, ..FilesQuery::default() };
        loop {
            query.limit = u32::try_from((count - entries.len()).clamp(PAGE_ITEMS_MIN, PAGE_ITEMS_MAX as usize)).ok();
            let page = match share.record.s3 {
                // S3 does not merge the Unicode forms of a name.
                Some(_) => self.read_local(|snapshot| snapshot.files(space, &query))?,
                None => self.files(space, &query)?,
            };
            let folders = self.shared_folders(share, space, page.prefixes).await?;
            entries.extend(folders.into_iter().filter(|folder| folder.as_str() > after).map(|folder| (folder, None)));
            for file in page.items.into_iter().filter(|file| file.key.as_str() > after) {
                if let Some(found) = self.read_state(|view| share.shared(view, file.material))?
                    && let Some(described) = describe(&file.key, &found)?
                {
                    entries.insert(file.key, Some(described));
                }
            }
            query.cursor = page.next_cursor;
            if query.cursor.is_none() || entries.len() >= count {
                return Ok(entries);
            }
            tokio::task::yield_now().await;
        }
    }

    async fn shared_folders(
        &self,
        share: &ValidShare,
        space: &str,
        folders: Vec<String>,
    ) -> Result<Vec<String>, Problem> {
        if share.hide.is_nothing() || folders.is_empty() {
            return Ok(folders);
        }
        let (share, space) = (share.clone(), space.to_owned());
        self.scan(move |snapshot| {
            let if_shared = |folder: String| Ok(share.has_file_in(snapshot.view, &space, &folder)?.then_some(folder));
            folders.into_iter().map(if_shared).filter_map(Result::transpose).collect()
        })
        .await
    }
}
