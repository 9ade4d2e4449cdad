//! Serves the folders behind share links, and redirects requests for files to a node.
//!
//! The redirect keeps the link's token, and the node asks what the path leads to. A ticket would also give
//! access to the material's annotations, and would hide nothing.

use super::{dicom_search, gallery};
use crate::{
    core::{
        data::{
            commands::{command::Command, shares::ShareCommand},
            records::materials::{Found, MaterialRecord},
        },
        laboratory::shares::validity::ValidShare,
    },
    http::{
        App, Shared, leader_forwarding,
        safekeeping::audit::clinical_data::{READ_ATTRIBUTES, Reader},
    },
};
use axum::{
    extract::{OriginalUri, State},
    http::{Method, Uri, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    dicom,
    extract::{Json, Path},
    folder_index, redacted_errors,
};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{Representation, SharedMaterial, SharedPath},
    limits::{FILE_KEY_LEN_MAX, SHARED_FOLDER_ENTRIES_MAX},
    media_type,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The precision of a share's last use.
const USE_INTERVAL_MS: u64 = 60_000;

type Attributes = BTreeMap<String, String>;

pub(in crate::http) async fn serve(
    State(app): Shared,
    Path((token, rest)): Path<(String, String)>,
    OriginalUri(uri): OriginalUri,
    request: Parts,
) -> Result<Response, Problem> {
    // Before the link is checked, so that the page can say that it has ended.
    if let Some(page) = gallery::redirect_person(&token, &rest, &request) {
        return Ok(page);
    }
    let headers = &request.headers;
    let (link, representation) = SharedPath::parse(token, &rest)?;
    let share = valid_share(&app, &link).await?;
    if let Representation::DicomSearch(path) = representation {
        return Box::pin(dicom_search::respond(&app, share, &link, path, &request)).await;
    }
    let is_bytes = representation == Representation::Bytes;
    let Some((shared, record)) = find(&app, &share, &link)? else {
        if is_bytes && let Some((id, attributes)) = attributes_at(&app, &share, &link)? {
            let address = leader_forwarding::verified_peer(&app, &request).await;
            Reader::of_link(&app, &share, address).got_all(READ_ATTRIBUTES, [id.as_str()]);
            return Ok(axum::Json(attributes).into_response());
        }
        return if is_bytes { index(&app, share, &link, &uri).await } else { Err(link.not_found()) };
    };
    // A search must not restore a slide.
    if matches!(representation, Representation::DicomSeries("instances" | "instances/")) && record.is_only_in_archive()
    {
        return Ok(dicom::respond(&[]));
    }
    // Mounts send HEAD for every file of a folder, which must not restore archived ones. Only a node knows whether a file
    // can be redacted.
    let is_conditional = headers.contains_key(header::IF_MATCH) || headers.contains_key(header::IF_NONE_MATCH);
    let is_known = shared.inner_path.is_none() && (shared.hide.is_nothing() || record.is_only_in_archive());
    if request.method == Method::HEAD && is_bytes && is_known && !is_conditional {
        return Ok(file_headers(&shared, record.size));
    }
    let uri = path_on_node(&uri, representation, &shared).parse().unwrap_or(uri);
    app.redirect_to_replica(&shared.material, &uri).await.map_err(|problem| redacted_errors::redact(problem, &shared))
}

fn attributes_at(
    app: &App,
    share: &ValidShare,
    link: &SharedPath,
) -> Result<Option<(MaterialId, Attributes)>, Problem> {
    if share.record.attributes
        && let Some(path) = link.path.strip_suffix(".attributes.json")
        && let Some((found, _)) =
            app.read_state(|view| share.resolve(view, &SharedPath { path: path.to_owned(), ..link.clone() }))?
    {
        let attributes = app.read_state(|view| share.metadata(view, &found))?;
        return Ok(Some((found.0, attributes)));
    }
    Ok(None)
}

/// Adds the ETag to a request for a file, by which a node notices that what it remembers of the link is outdated.
pub(super) fn path_on_node(uri: &Uri, representation: Representation<'_>, shared: &SharedMaterial) -> String {
    let others = uri.query().into_iter().flat_map(|query| query.split('&')).filter(|pair| !pair.starts_with("etag="));
    let etag = format!("etag={}", shared.etag);
    let is_file = matches!(representation, Representation::Bytes | Representation::References);
    match others.chain(is_file.then_some(etag.as_str())).collect::<Vec<_>>().join("&").as_str() {
        "" => uri.path().to_owned(),
        query => format!("{}?{query}", uri.path()),
    }
}

/// `POST /internal/v1/shares/resolve`. Returns null unless the path leads to a material.
pub(in crate::http) async fn resolve(
    State(app): Shared,
    Json(link): Json<SharedPath>,
) -> Result<axum::Json<Option<SharedMaterial>>, Problem> {
    let share = valid_share(&app, &link).await?;
    Ok(axum::Json(find(&app, &share, &link)?.map(|(shared, _)| shared)))
}

pub(super) fn find(
    app: &App,
    share: &ValidShare,
    link: &SharedPath,
) -> Result<Option<(SharedMaterial, MaterialRecord)>, Problem> {
    app.read_state(|view| match share.resolve(view, link)? {
        Some((found, inner_path)) => Ok(Some((SharedMaterial { inner_path, ..share.show(view, &found)? }, found.1))),
        None => Ok(None),
    })
}

pub(super) fn token_hash(token: &str) -> String {
    blake3::hash(token.as_bytes()).to_hex().to_string()
}

/// Checks the link's token and records its use.
pub(super) async fn valid_share(app: &Arc<App>, link: &SharedPath) -> Result<ValidShare, Problem> {
    app.group.linearize_by_lease().await?;
    let share = local_share(app, link)?;
    app.record_use(&share).await.map(|()| share)
}

/// The code's usual advice is to log in, which a guest cannot.
pub(super) fn ended_link(detail: &str) -> Problem {
    Problem { way_out: "Contact whoever sent you the link.".to_owned(), ..Problem::new(Code::TokenRevoked, detail) }
}

/// Checks the link's token against this coordinator's state.
pub(super) fn local_share(app: &App, link: &SharedPath) -> Result<ValidShare, Problem> {
    // Not 404, which Zarr readers would take for an empty tile.
    let invalid = || ended_link("this link has expired, was revoked or is mistyped: ask for a new one");
    let id = link.token.0.split_once('.').and_then(|(id, _)| id.parse().ok()).ok_or_else(invalid)?;
    let share =
        app.read_state(|view| ValidShare::find(view, &id, Some(&token_hash(&link.token.0)), Timestamp::now()))?;
    let share = share.ok_or_else(invalid)?;
    // A key, and a path inside an archive.
    if link.path.len() > 2 * FILE_KEY_LEN_MAX { Err(link.not_found()) } else { Ok(share) }
}

impl App {
    pub(in crate::http) async fn record_use(&self, share: &ValidShare) -> Result<(), Problem> {
        if share.record.used_at.is_none_or(|used_at| Timestamp::now().millis_since(used_at) >= USE_INTERVAL_MS) {
            self.group.propose(Command::Share(ShareCommand::RecordUse { share: share.id.clone() })).await?;
            if share.record.s3.is_some()
                && let Some(user) = &share.record.account
            {
                self.record_key_activity(user)?;
            }
        }
        Ok(())
    }
}

async fn index(app: &App, share: ValidShare, link: &SharedPath, uri: &Uri) -> Result<Response, Problem> {
    let entries = entries(app, share.clone(), link).await?;
    let mut left_out = 0;
    if link.path.is_empty() {
        left_out = app.scan(move |snapshot| share.count_left_out(snapshot.view)).await?;
    }
    Ok(folder_index::respond(uri, &link.path, &entries, left_out))
}

async fn entries(app: &App, share: ValidShare, link: &SharedPath) -> Result<BTreeSet<String>, Problem> {
    let is_top = link.path.is_empty();
    let folder = if is_top || link.path.ends_with('/') { link.path.clone() } else { format!("{}/", link.path) };
    if folder.len() >= FILE_KEY_LEN_MAX {
        return Err(link.not_found());
    }
    let last_part = |key: &str| key.split_inclusive('/').next_back().unwrap_or_default().to_owned();
    let describe = |key: &str, (_, record): &Found| Ok(Some(share.entry(&last_part(key), record)));
    let keyed =
        app.shared_entries(&share, &folder, Some("/".into()), "", SHARED_FOLDER_ENTRIES_MAX + 1, describe).await?;
    if keyed.len() > SHARED_FOLDER_ENTRIES_MAX {
        let detail = format!("the folder has more than {SHARED_FOLDER_ENTRIES_MAX} entries: name its files directly");
        return Err(Problem::new(Code::TooLarge, detail));
    }
    let mut entries: BTreeSet<_> =
        keyed.into_iter().map(|(key, file)| file.unwrap_or_else(|| last_part(&key))).collect();
    if is_top {
        entries.extend(app.scan(move |snapshot| share.named_entries(snapshot.view)).await?);
    }
    if entries.is_empty() && !is_top { Err(link.not_found()) } else { Ok(entries) }
}

/// Returns the headers that a node sends with the file.
fn file_headers(shared: &SharedMaterial, size: u64) -> Response {
    [
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        (header::CONTENT_LENGTH, size.to_string()),
        (header::CONTENT_TYPE, media_type::UNKNOWN.to_owned()),
        (header::ETAG, format!("\"{}\"", shared.etag)),
        (header::LAST_MODIFIED, shared.created_at.to_http_date()),
    ]
    .into_response()
}
