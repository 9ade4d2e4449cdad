//! Serves the folders behind share links, and redirects requests for files to a node.
//!
//! The redirect keeps the link's token, and the node asks what the path leads to. A material token would also give
//! access to the material's annotations, and would outlive the share.

use crate::{
    core::{
        command::Command,
        materials::records::MaterialRecord,
        shares::{commands::ShareCommand, views::ValidShare},
    },
    http::{App, Shared},
};
use axum::{
    extract::{OriginalUri, State},
    http::{HeaderMap, Method, header},
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, Problem, Timestamp,
    internal::{SharedMaterial, SharedPath},
    limits::{FILE_KEY_LEN_MAX, PAGE_ITEMS_MAX, SHARED_FOLDER_ENTRIES_MAX},
    media_type,
};
use microtome_server::{
    extract::{Json, Path},
    folder_index,
};
use std::{collections::BTreeSet, sync::Arc};

/// The precision of a share's last use.
const USE_INTERVAL_MS: u64 = 60_000;

pub(in crate::http) async fn serve(
    State(app): Shared,
    Path((token, rest)): Path<(String, String)>,
    OriginalUri(uri): OriginalUri,
    method: Method,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let link = SharedPath::parse(token, &rest)?;
    let share = valid_share(&app, &link).await?;
    let is_conditional = headers.contains_key(header::IF_MATCH) || headers.contains_key(header::IF_NONE_MATCH);
    match app.read_state(|view| share.resolve(view, &link.path))? {
        // Mounts send HEAD for every file of a folder, which must not restore archived ones.
        Some(((_, record), None)) if method == Method::HEAD && !link.is_references && !is_conditional => {
            Ok(file_headers(&record))
        }
        Some(((material, _), _)) => app.redirect_to_replica(&material, &uri).await,
        None if link.is_references => Err(link.not_found()),
        None => Ok(folder_index::respond(&uri, &link.path, &entries(&app, share, &link).await?)),
    }
}

/// `POST /internal/v1/shares/resolve`. Returns null unless the path leads to a material.
pub(in crate::http) async fn resolve(
    State(app): Shared,
    Json(link): Json<SharedPath>,
) -> Result<axum::Json<Option<SharedMaterial>>, Problem> {
    let share = valid_share(&app, &link).await?;
    let found = app.read_state(|view| share.resolve(view, &link.path))?;
    Ok(axum::Json(found.map(|((material, _), inner_path)| SharedMaterial { share: share.id, material, inner_path })))
}

pub(super) fn token_hash(token: &str) -> String {
    blake3::hash(token.as_bytes()).to_hex().to_string()
}

/// Checks the link's token and records its use.
async fn valid_share(app: &Arc<App>, link: &SharedPath) -> Result<ValidShare, Problem> {
    // Not 404, which Zarr readers would take for an empty tile.
    let invalid =
        || Problem::new(Code::TokenRevoked, "this link has expired, was revoked or is mistyped: ask for a new one");
    let id = link.token.0.split_once('.').and_then(|(id, _)| id.parse().ok()).ok_or_else(invalid)?;
    app.group.linearize_by_lease().await?;
    let now = Timestamp::now();
    let share = app.read_state(|view| ValidShare::find(view, &id, &token_hash(&link.token.0), now))?;
    let share = share.ok_or_else(invalid)?;
    if share.record.used_at.is_none_or(|used_at| now.millis_since(used_at) >= USE_INTERVAL_MS) {
        app.group.propose(Command::Share(ShareCommand::RecordUse { share: id })).await?;
    }
    // A key, and a path inside an archive.
    if link.path.len() > 2 * FILE_KEY_LEN_MAX { Err(link.not_found()) } else { Ok(share) }
}

async fn entries(app: &App, share: ValidShare, link: &SharedPath) -> Result<BTreeSet<String>, Problem> {
    let is_top = link.path.is_empty();
    let folder = if is_top || link.path.ends_with('/') { link.path.clone() } else { format!("{}/", link.path) };
    let (mut entries, mut cursor) = (BTreeSet::new(), None);
    while folder.len() < FILE_KEY_LEN_MAX {
        let (page, next) =
            app.read_local(|snapshot| share.keyed_entries(&snapshot, &folder, (PAGE_ITEMS_MAX, cursor)))?;
        entries.extend(page);
        if entries.len() > SHARED_FOLDER_ENTRIES_MAX {
            let detail =
                format!("the folder has more than {SHARED_FOLDER_ENTRIES_MAX} entries: name its files directly");
            return Err(Problem::new(Code::TooLarge, detail));
        }
        cursor = next;
        if cursor.is_none() {
            break;
        }
        tokio::task::yield_now().await;
    }
    if is_top {
        entries.extend(app.scan(move |snapshot| share.named_entries(snapshot.view)).await?);
    }
    if entries.is_empty() && !is_top { Err(link.not_found()) } else { Ok(entries) }
}

/// Returns the headers that a node sends with the file.
fn file_headers(record: &MaterialRecord) -> Response {
    [
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        (header::CONTENT_LENGTH, record.size.to_string()),
        (header::CONTENT_TYPE, media_type::UNKNOWN.to_owned()),
        (header::ETAG, format!("\"{}\"", record.blake3.as_deref().unwrap_or_default())),
        (header::LAST_MODIFIED, record.created_at.to_http_date()),
    ]
    .into_response()
}
