//! Swift's lists of containers and objects.

use super::{SwiftRequest, space_path};
use crate::{core::answers::spaces::files_cursor_after, http::storage::spaces::unicode::nfc};
use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    accept::Accept,
    extract::{Path, Query},
};
use microtome_proto::{
    Problem,
    limits::PAGE_ITEMS_MAX,
    page::Page,
    space::{Space, SpaceFiles},
    text::percent_encoded,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Swift's default and maximum page size. Clients may take a shorter page for the last one.
const LIST_LEN_MAX: usize = 10_000;

/// Entries of a list, by name.
type Entries = BTreeMap<String, Value>;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ListQuery {
    format: Option<ListFormat>,
    prefix: String,
    delimiter: String,
    marker: String,
    end_marker: String,
    limit: Option<usize>,
}

#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ListFormat {
    Json,
    Plain,
}

pub(super) async fn containers(request: SwiftRequest, Query(query): Query<ListQuery>) -> Result<Response, Problem> {
    let (mut spaces, mut cursor) = (Vec::new(), None);
    loop {
        let page: Page<Space> = request.get_json(&format!("/v1/spaces?{}", page_query(cursor))).await?;
        spaces.extend(page.items);
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    let totals = [
        ("x-account-container-count", spaces.len() as u64),
        ("x-account-object-count", spaces.iter().map(|space| space.materials).sum()),
        ("x-account-bytes-used", spaces.iter().map(|space| space.bytes).sum()),
    ];
    let entries = spaces.into_iter().filter(|space| space.name.starts_with(&query.prefix)).map(|space| {
        let entry = json!({ "name": space.name, "count": space.materials, "bytes": space.bytes });
        (space.name, entry)
    });
    Ok((totals, query.respond(&request, entries.collect())).into_response())
}

pub(super) async fn objects(
    request: SwiftRequest,
    Path(container): Path<String>,
    Query(query): Query<ListQuery>,
) -> Result<Response, Problem> {
    let path = space_path(&container);
    let space: Space = request.get_json(&path).await?;
    let totals = [("x-container-object-count", space.materials), ("x-container-bytes-used", space.bytes)];
    let path = format!(
        "{path}/files?prefix={}&delimiter={}",
        percent_encoded(&query.prefix),
        percent_encoded(&query.delimiter)
    );
    let is_folder = !query.delimiter.is_empty() && query.marker.ends_with('/');
    let mut cursor = (query.marker > nfc(&query.prefix)).then(|| files_cursor_after(&query.marker, is_folder));
    let mut entries = Entries::new();
    while entries.len() < query.limit(&request) {
        let page: SpaceFiles = request.get_json(&format!("{path}&{}", page_query(cursor))).await?;
        entries.extend(page.prefixes.into_iter().map(|folder| (folder.clone(), json!({ "subdir": folder }))));
        for file in page.items {
            let entry = json!({
                "name": file.key,
                "bytes": file.size,
                "hash": "",
                "content_type": file.media_type,
                "last_modified": file.created_at.to_string().trim_end_matches('Z'),
            });
            entries.insert(file.key, entry);
        }
        entries.retain(|name, _| *name > query.marker);
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    Ok((totals, query.respond(&request, entries)).into_response())
}

/// Clients create the container before every upload. Only administrators create spaces, so this checks that it exists.
pub(super) async fn ensure_container(
    request: SwiftRequest,
    Path(container): Path<String>,
) -> Result<StatusCode, Problem> {
    request.get(&space_path(&container)).await.map(|_| StatusCode::ACCEPTED)
}

fn page_query(cursor: Option<String>) -> String {
    format!("limit={PAGE_ITEMS_MAX}{}", cursor.map(|cursor| format!("&cursor={cursor}")).unwrap_or_default())
}

impl ListQuery {
    fn limit(&self, request: &SwiftRequest) -> usize {
        if request.parts.method == "HEAD" { 0 } else { self.limit.unwrap_or(LIST_LEN_MAX).min(LIST_LEN_MAX) }
    }

    fn respond(&self, request: &SwiftRequest, mut entries: Entries) -> Response {
        entries.retain(|name, _| *name > self.marker && (self.end_marker.is_empty() || *name < self.end_marker));
        let (names, entries): (Vec<_>, Vec<_>) = entries.into_iter().take(self.limit(request)).unzip();
        let accepts_json = Accept::of(&request.parts.headers).names("application/json");
        if self.format.as_ref().map_or(accepts_json, |format| *format == ListFormat::Json) {
            Json(entries).into_response()
        } else if names.is_empty() {
            StatusCode::NO_CONTENT.into_response()
        } else {
            (names.join("\n") + "\n").into_response()
        }
    }
}
