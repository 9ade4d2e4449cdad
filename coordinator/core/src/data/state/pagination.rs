//! Pagination over any table.

use crate::data::{
    encoding::stored_records::{StateError, Table},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{
    Code, Problem,
    limits::{PAGE_ITEMS_DEFAULT, PAGE_ITEMS_MAX},
    page::PageQuery,
};

/// An error while listing.
#[derive(Debug, thiserror::Error)]
pub enum PresentError {
    /// The state cannot be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The limit or cursor is invalid.
    #[error("{0}")]
    Query(Box<Problem>),
}

/// A page's entries, and the next one's cursor.
pub(crate) type Entries<T> = (Vec<(<T as Table>::Key, <T as Table>::Record)>, Option<String>);

/// Maximum number of entries scanned per page. If few are visible to the caller, a page can be short and still have a
/// successor. Callers who see few entries normally use the index, see [`crate::answers::scopes`].
pub(crate) const SCANNED_MAX: usize = 2_000;

/// Returns a page of a table in key order.
pub(crate) fn page<T: Table>(view: &dyn StateReader, query: &PageQuery) -> Result<Entries<T>, PresentError> {
    page_within::<T>(view, &[], query)
}

/// Returns a page of the entries whose encoded keys start with `prefix`.
pub(crate) fn page_within<T: Table>(
    view: &dyn StateReader,
    prefix: &[u8],
    query: &PageQuery,
) -> Result<Entries<T>, PresentError> {
    filtered_page::<T>(view, prefix, query, |_, _| Ok(true))
}

/// Like [`page_within`], with a filter.
pub fn filtered_page<T: Table>(
    view: &dyn StateReader,
    prefix: &[u8],
    query: &PageQuery,
    filter: impl FnMut(&T::Key, &T::Record) -> Result<bool, StateError>,
) -> Result<Entries<T>, PresentError> {
    filtered_page_scanning::<T>(view, prefix, query, SCANNED_MAX, filter)
}

/// Like [`filtered_page`], with another limit on the scanned entries.
pub(crate) fn filtered_page_scanning<T: Table>(
    view: &dyn StateReader,
    prefix: &[u8],
    query: &PageQuery,
    scanned_max: usize,
    mut filter: impl FnMut(&T::Key, &T::Record) -> Result<bool, StateError>,
) -> Result<Entries<T>, PresentError> {
    let (limit, after) = (limit(query.limit)?, after::<T>(prefix, query)?);
    let mut entries: Vec<(T::Key, T::Record)> = Vec::new();
    let mut last = None;
    for (nth, entry) in view.scan_records::<T>(prefix, after.as_ref()).enumerate() {
        if entries.len() == limit || nth == scanned_max {
            return Ok((entries, last));
        }
        let (key, record) = entry?;
        last = Some(cursor_at::<T>(&key));
        if filter(&key, &record)? {
            entries.push((key, record));
        }
    }
    Ok((entries, None))
}

/// Validates the page size or returns the default.
pub(crate) fn limit(requested: Option<u32>) -> Result<usize, PresentError> {
    let limit = requested.unwrap_or(PAGE_ITEMS_DEFAULT);
    if (1..=PAGE_ITEMS_MAX).contains(&limit) {
        Ok(limit as usize)
    } else {
        Err(bad_query(format!("limit {limit} is out of range: it must be 1 to {PAGE_ITEMS_MAX}")))
    }
}

/// Decodes the cursor and checks that it belongs to this list.
pub(crate) fn after<T: Table>(prefix: &[u8], query: &PageQuery) -> Result<Option<T::Key>, PresentError> {
    let Some(cursor) = &query.cursor else { return Ok(None) };
    let bytes = hex::decode(cursor).ok().filter(|bytes| bytes.starts_with(prefix));
    bytes.and_then(|bytes| T::decode(&bytes)).map(Some).ok_or_else(invalid_cursor)
}

/// The cursor of a page that ends with this key.
pub(crate) fn cursor_at<T: Table>(key: &T::Key) -> String {
    hex::encode(T::encode(key))
}

pub(crate) fn invalid_cursor() -> PresentError {
    bad_query("the cursor is not valid for this list".to_owned())
}

pub(crate) fn bad_query(detail: String) -> PresentError {
    PresentError::Query(Box::new(Problem::new(Code::BadRequest, detail)))
}
