//! `/t/{token}/…`: serves the files behind share links. A coordinator checks the link and resolves its path.

use super::{file, pixels::references, redirect::redirect_to_coordinator, redirect_to_replica, slide_files};
use crate::{ReplicaStore, pixel_route_state::PixelService};
use axum::{
    body::Body,
    extract::State,
    http::{HeaderValue, Method, header, request::Parts},
    response::Response,
};
use futures_util::StreamExt as _;
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{AccessKind, MaterialAccess, SharedMaterial, SharedPath},
    media_type,
};
use microtome_server::{ClientIp, extract::Path, folder_index};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// How often a running download checks that its link still works.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn serve(
    State(pixels): State<Arc<PixelService>>,
    Path((token, rest)): Path<(String, String)>,
    request: Parts,
) -> Result<Response, Problem> {
    let (store, link) = (&pixels.store, SharedPath::parse(token, &rest)?);
    let Some(SharedMaterial { share, material, inner_path }) = store.client.resolve_share(&link).await? else {
        return Ok(redirect_to_coordinator(store, &request.uri));
    };
    // Offsets in a reference file would be wrong for another file under the same name.
    let expected =
        request.uri.query().and_then(|query| query.split('&').find_map(|pair| pair.strip_prefix("material=")));
    if expected.is_some_and(|expected| expected != material.as_str()) {
        let detail = format!("'{:.200}' has been replaced: download its reference file again", link.path);
        return Err(Problem::new(Code::PreconditionFailed, detail));
    }
    if link.is_references {
        return Ok(references::respond(&pixels, &material, &link, &request).await);
    }
    let Parts { method, uri, headers, .. } = &request;
    let mut response = match (inner_path, store.readable(&material)) {
        (None, Some(blob)) => file::serve(store, &material, &blob, method, uri, headers).await,
        (None, None) => redirect_to_replica(store, &material, uri).await,
        (Some(inner_path), _) => match slide_files::open(store, &material).await? {
            Some((blob, archive)) if archive.files().contains_key(&inner_path) => {
                slide_files::serve((blob, &archive), &inner_path, method, headers).await?
            }
            Some((_, archive)) => {
                let entries = entries(archive.files().keys(), &inner_path);
                let index = (!entries.is_empty()).then(|| folder_index::respond(uri, &link.path, &entries));
                return index.ok_or_else(|| link.not_found());
            }
            None => redirect_to_replica(store, &material, uri).await,
        },
    };
    if !response.status().is_success() {
        return Ok(response);
    }
    // rclone would take the name from the first header, and an HTML file for a folder.
    response.headers_mut().remove(header::CONTENT_DISPOSITION);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type::UNKNOWN));
    if method == Method::HEAD {
        return Ok(response);
    }
    let address = request.extensions.get().map(|ClientIp(ip)| ip.to_string()).unwrap_or_default();
    let (by, kind, at) = (share.to_string(), AccessKind::Download, Timestamp::now());
    store.accesses.record(MaterialAccess { material: material.clone(), kind, by, address, at });
    let revoked = wait_until_revoked(Arc::clone(store), link, material);
    Ok(response.map(|body| Body::from_stream(body.into_data_stream().take_until(revoked))))
}

/// Returns the files and folders directly in `folder`.
fn entries<'a>(paths: impl Iterator<Item = &'a String>, folder: &str) -> BTreeSet<String> {
    let prefix = if folder.is_empty() || folder.ends_with('/') { folder.to_owned() } else { format!("{folder}/") };
    paths.filter_map(|path| path.strip_prefix(&prefix)?.split_inclusive('/').next()).map(str::to_owned).collect()
}

/// Keeps waiting while no coordinator is reachable, so that an election does not end downloads.
async fn wait_until_revoked(store: Arc<ReplicaStore>, link: SharedPath, material: MaterialId) {
    loop {
        tokio::time::sleep(RECHECK_INTERVAL).await;
        match store.client.resolve_share(&link).await {
            Ok(found) if found.as_ref().is_none_or(|found| found.material != material) => return,
            Err(error) if error.code() == Some(Code::TokenRevoked) => return,
            _ => {}
        }
    }
}
