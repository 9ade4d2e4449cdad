//! Reads lists to their end.

use crate::{Client, ClientError};
use microtome_proto::{
    MaterialId,
    annotation::{AnnotationQuery, AnnotationVersion},
    limits::PAGE_ITEMS_MAX,
    page::{Page, PageQuery},
    path_prefix::may_end_within_a_name,
    space::{FilesQuery, SpaceFile},
};
use std::collections::BTreeMap;

/// Fetches all pages of a list.
pub async fn fetch_all_pages<T>(
    fetch: impl AsyncFn(PageQuery) -> Result<Page<T>, ClientError>,
) -> Result<Vec<T>, ClientError> {
    let mut all = Vec::new();
    let mut query = PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None };
    loop {
        let page = fetch(query.clone()).await?;
        all.extend(page.items);
        if page.next_cursor.is_none() || page.next_cursor == query.cursor {
            return Ok(all);
        }
        query.cursor = page.next_cursor;
    }
}

impl Client {
    /// Returns all files of a space under `prefix`, which is a folder or a whole key.
    pub async fn all_files(&self, space: &str, prefix: &str) -> Result<Vec<SpaceFile>, ClientError> {
        let mut query = FilesQuery {
            prefix: Some(prefix.to_owned()),
            whole_names: may_end_within_a_name(prefix),
            limit: Some(PAGE_ITEMS_MAX),
            ..FilesQuery::default()
        };
        let mut all = Vec::new();
        loop {
            let page = self.files(space, &query).await?;
            all.extend(page.items);
            if page.next_cursor.is_none() {
                return Ok(all);
            }
            query.cursor = page.next_cursor;
        }
    }

    /// Returns all annotations of a slide by id, including deleted ones.
    pub async fn all_annotations(&self, id: &MaterialId) -> Result<BTreeMap<String, AnnotationVersion>, ClientError> {
        let (mut all, mut query) = (BTreeMap::new(), AnnotationQuery::default());
        loop {
            let page = self.annotations(id, query).await?;
            all.extend(page.items.into_iter().map(|annotation| (annotation.id.clone(), annotation)));
            if !page.more {
                return Ok(all);
            }
            query.since = Some(page.version);
        }
    }
}
