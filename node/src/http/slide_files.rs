//! `/v1/materials/{id}/files`: the files of a slide that is stored as an archive, singly or as a ZIP.

use super::{
    file::{NOSNIFF, disposition, respond_with_range},
    redirect_to_replica,
    replica_body::{self, ReaderKind},
};
use crate::{
    node::Node,
    pixels::{self, BlockingReader},
    spawn_helpers::blocking,
    storage::{blobs::Blob, disk},
};
use axum::{
    Json,
    extract::State,
    http::{HeaderMap, HeaderValue, Method, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Path;
use microtome_proto::{
    Code, MaterialId, Problem, media_type,
    slide::{SlideFile, SlideFileList},
};
use microtome_slide::{ReadAt, SlideArchive};
use std::{io, ops::Range, sync::Arc};

type Store = State<Arc<Node>>;

pub(super) async fn list(State(node): Store, Path(id): Path<MaterialId>, uri: Uri) -> Result<Response, Problem> {
    let Some((_, archive)) = open(&node, &id).await? else { return Ok(redirect_to_replica(&node, &id, &uri).await) };
    let files =
        archive.files().iter().map(|(path, bytes)| SlideFile { path: path.clone(), size: bytes.end - bytes.start });
    Ok(Json(SlideFileList { files: files.collect() }).into_response())
}

/// Tells the leader where each file lies in the archive.
pub(super) async fn ranges(State(node): Store, Path(id): Path<MaterialId>) -> Result<Response, Problem> {
    let missing = || Problem::new(Code::Unavailable, format!("this node has no replica of {id}"));
    let (_, archive) = open(&node, &id).await?.ok_or_else(missing)?;
    Ok(Json(archive.files()).into_response())
}

pub(super) async fn download(
    State(node): Store,
    Path((id, path)): Path<(MaterialId, String)>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let Some((blob, archive)) = open(&node, &id).await? else {
        return Ok(redirect_to_replica(&node, &id, &uri).await);
    };
    serve(blob, &archive, &path, &method, &headers).await
}

/// Serves one file of the archive.
pub(super) async fn serve(
    blob: Arc<Blob>,
    archive: &SlideArchive,
    path: &str,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    let (id, modified) = (&blob.manifest().replica.material, blob.material_created_at().to_http_date());
    let missing =
        || Problem::new(Code::NotFound, format!("{id} has no file '{path:.200}': /v1/materials/{id}/files lists them"));
    let &Range { start, end } = archive.files().get(path).ok_or_else(missing)?;
    let etag = format!("\"{}-{start}\"", blob.manifest().blake3);
    let body = |range: Range<u64>| replica_body::body(blob, start + range.start..start + range.end, ReaderKind::User);
    let response = respond_with_range(end - start, etag, method, headers, |_| true, body).await;
    let response = as_attachment(response, path.rsplit('/').next().unwrap_or_default(), media_type::UNKNOWN)?;
    Ok(([(header::LAST_MODIFIED, modified)], response).into_response())
}

pub(super) async fn download_zip(
    State(node): Store,
    Path(id): Path<MaterialId>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let Some((blob, archive)) = open(&node, &id).await? else {
        return Ok(redirect_to_replica(&node, &id, &uri).await);
    };
    let zip = archive.to_zip(&(Arc::new(BlockingReader(Arc::clone(&blob))) as _));
    let (name, len, etag) = (blob.name(), zip.len(), format!("\"{}-zip\"", blob.manifest().blake3));
    let body = |range| replica_body::zip_body(blob, zip, range);
    let response = respond_with_range(len, etag, &method, &headers, |_| true, body).await;
    as_attachment(
        response,
        &format!("{}.zip", name.trim_end_matches(".tar").trim_end_matches(".zip")),
        "application/zip",
    )
}

/// Returns `None` unless this node has the whole material.
pub(super) async fn open(node: &Node, id: &MaterialId) -> Result<Option<(Arc<Blob>, SlideArchive)>, Problem> {
    let Some(blob) = node.store.open(id).await? else { return Ok(None) };
    let source = BlockingReader(Arc::clone(&blob));
    let listed = blocking(move || Ok(SlideArchive::open(&source))).await.map_err(|error| disk::problem(&error))?;
    Ok(Some((blob, listed.map_err(|error| pixels::problem(id, &error))?)))
}

fn as_attachment(response: io::Result<Response>, name: &str, media_type: &'static str) -> Result<Response, Problem> {
    let mut response = response.map_err(|error| disk::problem(&error))?;
    if response.status().is_success() {
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
        headers.insert(NOSNIFF.0, NOSNIFF.1);
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
        headers.extend(
            HeaderValue::try_from(disposition("attachment", name))
                .ok()
                .map(|value| (header::CONTENT_DISPOSITION, value)),
        );
    }
    Ok(response)
}
