//! `/t/{token}/…`: serves the files behind share links. A coordinator checks the link and resolves its path.

use super::{detour, pixels::links, redirect::redirect_to_coordinator, redirect_to_replica, shared_bytes, slide_files};
use crate::node::Node;
use axum::{
    extract::State,
    http::{HeaderValue, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{extract::Path, folder_index, redacted_errors::redact_response};
use microtome_proto::{
    Code, Problem,
    internal::{Representation, SharedMaterial, SharedPath},
    media_type,
};
use std::{collections::BTreeSet, pin::pin, sync::Arc};

pub(super) async fn serve(
    State(node): State<Arc<Node>>,
    Path((token, rest)): Path<(String, String)>,
    request: Parts,
) -> Result<Response, Problem> {
    let (link, representation) = SharedPath::parse(token, &rest)?;
    let parameter = |name: &str| request.uri.query()?.split('&').find_map(|pair| pair.strip_prefix(name));
    // A reference file or an open slide would be wrong for another file under the same name.
    let is_same_file =
        |shared: &SharedMaterial| parameter("material=").is_none_or(|id| id == shared.shown_id().as_str());
    // A coordinator's redirect says what it has found, so a file that was just replaced is not given out.
    let is_expected =
        |shared: &SharedMaterial| is_same_file(shared) && parameter("etag=").is_none_or(|etag| etag == shared.etag);
    let shared = match representation {
        Representation::DicomSearch(_) => None,
        Representation::Bytes | Representation::References => node.grants.resolve_link(&link, is_expected).await?,
        _ => Some(node.grants.resolve_link(&link, is_expected).await?.ok_or_else(|| link.not_found())?),
    };
    let Some(shared) = shared else { return Ok(redirect_to_coordinator(&node, &request.uri)) };
    if !is_same_file(&shared) {
        let detail = format!("'{:.200}' has been replaced: open it or download its reference file again", link.path);
        return Err(Problem::new(Code::PreconditionFailed, detail));
    }
    let local = pin!(async {
        match representation {
            Representation::Bytes => file(&node, &link, &shared, &request).await.into_response(),
            _ => {
                Box::pin(links::respond(
                    links::LinkRequest { node: &node, link: &link, shared: &shared, request: &request },
                    representation,
                ))
                .await
            }
        }
    });
    let response = detour::serve_or_redirect(&node, &shared.material, &request.uri, local).await;
    Ok(redact_response(response, &shared).await)
}

async fn file(
    node: &Node,
    link: &SharedPath,
    shared: &Arc<SharedMaterial>,
    request: &Parts,
) -> Result<Response, Problem> {
    let (Parts { method, uri, headers, .. }, material) = (request, &shared.material);
    if shared.is_included_picture {
        let detail = "the file of a plain picture cannot be redacted. It is given out only as tiles: use the link's \
                      slides/, zarr/ or dicomweb/";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let mut response = match (&shared.inner_path, node.transfers.readable(material)) {
        (_, None) => return Ok(redirect_to_replica(node, material, uri).await),
        (None, Some(blob)) => {
            match shared_bytes::respond(node, blob, shared.hide, &shared.etag, method, headers).await {
                Err(problem) if problem.code == Code::Unavailable => {
                    return Ok(super::redirect::redirect_after_failure(node, material, uri, problem).await);
                }
                response => response?,
            }
        }
        (Some(inner_path), Some(_)) => match slide_files::open(node, material).await? {
            Some((blob, archive)) if archive.files().contains_key(inner_path) => {
                slide_files::serve(blob, &archive, inner_path, method, headers).await?
            }
            Some((_, archive)) => {
                let entries = entries(archive.files().keys(), inner_path);
                let index = (!entries.is_empty()).then(|| folder_index::respond(uri, &link.path, &entries, 0));
                return index.ok_or_else(|| link.not_found());
            }
            None => return Ok(redirect_to_replica(node, material, uri).await),
        },
    };
    if !response.status().is_success() {
        return Ok(response);
    }
    let headers = response.headers_mut();
    // rclone would take the name from the first header, and an HTML file for a folder.
    headers.remove(header::CONTENT_DISPOSITION);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type::UNKNOWN));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    headers.extend([super::file::NOSNIFF]);
    headers.extend(HeaderValue::try_from(shared.created_at.to_http_date()).map(|date| (header::LAST_MODIFIED, date)));
    shared_bytes::download_by_link(node, link, shared, request, response).await
}

/// Returns the files and folders directly in `folder`.
fn entries<'a>(paths: impl Iterator<Item = &'a String>, folder: &str) -> BTreeSet<String> {
    let prefix = if folder.is_empty() || folder.ends_with('/') { folder.to_owned() } else { format!("{folder}/") };
    paths.filter_map(|path| path.strip_prefix(&prefix)?.split_inclusive('/').next()).map(str::to_owned).collect()
}
