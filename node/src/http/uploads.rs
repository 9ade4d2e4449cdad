//! `/v1/uploads/{id}`: tus 1.0.0 with the checksum, expiration, termination and concatenation extensions. The
//! coordinators handle creation. See <https://tus.io/protocols/resumable-upload>.
//!
//! Clients take an offset that equals the length for success. So no answer has it before the coordinators say that the
//! file is stored. HEAD then returns it as long as the replica exists, for a client that has lost the last response.

use super::{detour, file, redirect::redirect_upload};
use crate::{
    node::Node,
    replicas::confirmation::until_stored,
    spawn_helpers::in_task,
    storage::disk,
    transfers::{
        delete::{delete_incomplete, delete_replica},
        upload::{self, AppendParams, Appended, DeclaredChecksum},
    },
};
use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{auth::Caller, extract::Path};
use microtome_proto::{
    Code, Generation, MaterialId, Problem, Timestamp,
    tus::{self, InvalidChecksum},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long HEAD waits for an upload to be stored, before it answers 423.
const HEAD_PATIENCE: Duration = Duration::from_secs(3);
/// How long a request waits for an upload that the coordinators place here. It outlasts a cached location.
const MOVE_PATIENCE: Duration = Duration::from_secs(2);
const MOVE_POLL: Duration = Duration::from_millis(100);

const ALLOWED: HeaderValue = HeaderValue::from_static("HEAD, GET, PATCH, DELETE, OPTIONS");

/// Handles all methods, because `X-HTTP-Method-Override` lets clients tunnel them through POST.
pub(super) async fn serve(State(node): State<Arc<Node>>, Path(id): Path<MaterialId>, request: Request) -> Response {
    let method = method(&request);
    let is_head = method == Method::HEAD;
    let result = match method {
        method if method == Method::OPTIONS => Ok(options()),
        method => {
            match check_version(&method, request.headers()).and_then(|()| check_owner(&node, &id, &method, &request)) {
                Ok(()) => handle(&node, &id, &method, request).await,
                Err(problem) => Err(problem),
            }
        }
    };
    let mut response = result.unwrap_or_else(|problem| {
        let code = problem.code;
        let mut response = problem.into_response();
        if code == Code::TusVersion {
            set(&mut response, tus::TUS_VERSION, HeaderValue::from_static(tus::VERSION));
        }
        if code == Code::MethodNotAllowed {
            response.headers_mut().insert(header::ALLOW, ALLOWED);
        }
        response
    });
    if is_head && is_transient(response.status()) {
        *response.status_mut() = StatusCode::LOCKED;
    }
    set(&mut response, tus::RESUMABLE, HeaderValue::from_static(tus::VERSION));
    response
}

/// Whether a failure may be transient. HEAD reports these as 423, the only status that tus-js-client and Uppy retry.
/// After any other error they upload the whole file again.
fn is_transient(status: StatusCode) -> bool {
    status.is_server_error() || matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
}

async fn handle(node: &Arc<Node>, id: &MaterialId, method: &Method, request: Request) -> Result<Response, Problem> {
    let rejection = || Some(node.transfers.checks.as_ref()?.rejections().get(id)?.1);
    if let Some(problem) = rejection().filter(|_| *method != Method::DELETE) {
        return Err(problem);
    }
    if *method != Method::GET {
        let created_at = node
            .transfers
            .uploads
            .get(id)
            .and_then(|upload| Some(upload.spec().replica.description.as_ref()?.created_at));
        let caller = Caller::of(request.extensions())?;
        node.grants.require_upload(caller, id, created_at).await?;
    }
    await_move(node, id).await;
    let result = tokio::select! {
        biased;
        result = dispatch(node, id, method, request) => result,
        problem = detour::stuck_upload(node, id) => Err(problem),
    };
    match result {
        // A check may have rejected the upload while this request was waiting.
        Err(problem) if problem.code == Code::Gone => Err(rejection().unwrap_or(problem)),
        result => result,
    }
}

/// While a drain moves an upload, neither its old node nor its new one has it. "Not found" would make a client give up.
async fn await_move(node: &Node, id: &MaterialId) {
    let deadline = Instant::now() + MOVE_PATIENCE;
    while !is_local(node, id) && Instant::now() < deadline {
        match &*node.store.locator.locate(id).await {
            Ok(located) if !located.joining && located.receiving.as_ref() == Some(&node.store.url) => {}
            _ => return,
        }
        tokio::time::sleep(MOVE_POLL).await;
    }
}

fn is_local(node: &Node, id: &MaterialId) -> bool {
    node.transfers.uploads.get(id).is_some() || node.store.blobs.get(id).is_some()
}

/// Whether the caller has only the rights of an upload's sender, unlike an administrator or a server.
fn is_sender(caller: &Caller) -> bool {
    caller.owner().is_some() || caller.ticket().is_some()
}

async fn dispatch(node: &Arc<Node>, id: &MaterialId, method: &Method, request: Request) -> Result<Response, Problem> {
    match *method {
        Method::HEAD => {
            let is_ticket = Caller::of(request.extensions())?.ticket().is_some();
            let mut response = head(node, id, request.uri()).await?;
            // A ticket reads nothing, and its holder need not be the one who has described the file.
            if is_ticket {
                response.headers_mut().remove(tus::METADATA);
            }
            Ok(response)
        }
        Method::GET => {
            let caller = Caller::of(request.extensions())?;
            get(node, id, caller, request.uri(), request.headers()).await
        }
        Method::PATCH => patch(node, id, request).await,
        Method::DELETE => {
            let caller = Caller::of(request.extensions())?;
            delete(node, id, caller, request.uri()).await
        }
        _ => Err(Problem::new(Code::MethodNotAllowed, format!("uploads do not support the method {method}"))),
    }
}

pub(super) fn method(request: &Request) -> Method {
    let other = request.headers().get(tus::METHOD_OVERRIDE).filter(|_| request.method() == Method::POST);
    let other = other.and_then(|value| Method::from_bytes(value.as_bytes()).ok());
    other.unwrap_or_else(|| request.method().clone())
}

/// Hides other users' uploads. The uploader may query a completed upload but not terminate it.
fn check_owner(node: &Node, id: &MaterialId, method: &Method, request: &Request) -> Result<(), Problem> {
    let caller = Caller::of(request.extensions())?;
    let (owner, is_complete) = match (node.transfers.uploads.get(id), node.store.blobs.get(id)) {
        (Some(upload), _) => (upload.spec().replica.owner.clone(), false),
        (None, Some(blob)) => (blob.manifest().replica.owner.clone(), true),
        (None, None) => match node.transfers.checks.as_ref().and_then(|checks| checks.rejections().get(id)) {
            Some((owner, _)) => (owner, false),
            None => return Ok(()),
        },
    };
    if !caller.owns(owner.as_ref()) {
        return Err(Problem::new(Code::NotFound, format!("there is no upload of {id}")));
    }
    if is_complete && *method == Method::DELETE && (is_sender(caller) || caller.pass().is_some()) {
        return Err(Problem::new(
            Code::Forbidden,
            format!("the upload of {id} is complete: only an administrator can delete it now"),
        ));
    }
    Ok(())
}

/// HEAD and GET may omit the version, as with other tus servers.
fn check_version(method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
    match headers.get(tus::RESUMABLE) {
        Some(version) if version == tus::VERSION => Ok(()),
        None if matches!(*method, Method::HEAD | Method::GET) => Ok(()),
        _ => Err(Problem::new(Code::TusVersion, format!("'Tus-Resumable' must be {}", tus::VERSION))),
    }
}

fn options() -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    for (name, value) in tus::abilities() {
        if let Ok(value) = HeaderValue::try_from(value) {
            set(&mut response, name, value);
        }
    }
    response
}

async fn head(node: &Arc<Node>, id: &MaterialId, uri: &Uri) -> Result<Response, Problem> {
    node.grants.removed.refuse(&node.store, id).await?;
    let in_progress = match node.transfers.uploads.get(id) {
        // A repeated order may report the replica before its upload has left the list.
        Some(upload) if upload.is_final() && node.store.blobs.get(id).is_some() => None,
        Some(upload) => {
            let expected = upload.spec();
            let metadata =
                metadata(expected.replica.metadata.as_deref(), &expected.replica.name, &expected.replica.media_type);
            let size = (!upload.is_size_deferred()).then(|| upload.size());
            let owner = Arc::clone(node);
            let expires_at = upload.expires_at(&node.transfers);
            if upload.is_final() {
                // A concatenation has no offset until its replica exists.
                return Ok(head_response(UploadHead {
                    offset: None,
                    size,
                    metadata,
                    concat: expected.replica.concat.clone(),
                    expires_at,
                }));
            }
            let concat = expected.replica.concat.clone();
            match in_task(&node.store.tasks, async move { upload.offset(&owner.transfers).await }).await {
                // The upload has just completed.
                Err(problem) if problem.code == Code::Gone => None,
                offset => Some(UploadHead { offset: Some(offset?), size, metadata, concat, expires_at }),
            }
        }
        None => None,
    };
    let completed = || {
        let blob = node.store.blobs.get(id)?;
        let manifest = blob.manifest();
        Some(UploadHead {
            offset: Some(manifest.size),
            size: Some(manifest.size),
            metadata: metadata(
                manifest.replica.metadata.as_deref(),
                &manifest.replica.name,
                &manifest.replica.media_type,
            ),
            concat: manifest.replica.concat.clone(),
            expires_at: None,
        })
    };
    let Some(upload) = in_progress.or_else(completed) else { return Ok(redirect_upload(node, id, uri).await) };
    if upload.offset != upload.size {
        return Ok(head_response(upload));
    }
    let waiting = |what| Problem::new(Code::Locked, format!("all bytes of {id} have arrived, and it waits for {what}"));
    if node.store.blobs.get(id).is_none() {
        return Err(waiting("its check"));
    }
    let stored = tokio::time::timeout(HEAD_PATIENCE, until_stored(&node.store, id)).await;
    let copies = stored.map_err(|_| waiting("its second copy or the coordinators"))??;
    Ok(with_copies(Some(copies), head_response(upload)))
}

/// The values returned by HEAD.
struct UploadHead {
    /// Number of durable bytes. `None` for an unfinished concatenation.
    offset: Option<u64>,
    size: Option<u64>,
    metadata: String,
    concat: Option<String>,
    expires_at: Option<Timestamp>,
}

/// Returns the original `Upload-Metadata`, or rebuilds it from the name and media type.
fn metadata(original: Option<&str>, name: &str, media_type: &str) -> String {
    original.map_or_else(|| tus::format_metadata([("filename", name), ("filetype", media_type)]), str::to_owned)
}

fn head_response(upload: UploadHead) -> Response {
    let UploadHead { offset, size, metadata, concat, expires_at } = upload;
    let mut response = StatusCode::OK.into_response();
    if let Some(offset) = offset {
        set(&mut response, tus::OFFSET, HeaderValue::from(offset));
    }
    if let Some(concat) = concat.and_then(|concat| HeaderValue::try_from(concat).ok()) {
        set(&mut response, tus::CONCAT, concat);
    }
    match size {
        Some(size) => set(&mut response, tus::LENGTH, HeaderValue::from(size)),
        None => set(&mut response, tus::DEFER_LENGTH, HeaderValue::from(1)),
    }
    set_expires(&mut response, expires_at.filter(|_| size != offset));
    if let Ok(metadata) = HeaderValue::try_from(metadata) {
        set(&mut response, tus::METADATA, metadata);
    }
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// Serves the completed file to the uploader, as other tus servers do. A coordinator checks the permission, because the
/// file may belong to a team by now.
async fn get(
    node: &Arc<Node>,
    id: &MaterialId,
    caller: &Caller,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    match node.store.blobs.get(id).filter(|blob| !blob.manifest().replica.is_partial()) {
        Some(blob) => {
            node.grants.require_read(caller, id).await?;
            node.grants.removed.refuse(&node.store, id).await?;
            blob.record_read();
            Ok(file::serve(node, id, &blob, &Method::GET, uri, headers).await)
        }
        None if node.transfers.uploads.get(id).is_some() => {
            Err(Problem::new(Code::Unavailable, format!("the bytes of {id} are still arriving")))
        }
        None => Ok(redirect_upload(node, id, uri).await),
    }
}

async fn patch(node: &Arc<Node>, id: &MaterialId, request: Request) -> Result<Response, Problem> {
    let is_concatenated = || node.store.blobs.get(id).is_some_and(|blob| blob.manifest().replica.is_final());
    if node.transfers.uploads.get(id).map_or_else(is_concatenated, |upload| upload.is_final()) {
        return Err(Problem::new(Code::FinalUpload, format!("{id} is concatenated from parts and cannot be patched")));
    }
    let headers = request.headers();
    let media_type = headers.get(header::CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    if !media_type.eq_ignore_ascii_case(tus::PATCH_TYPE.as_bytes()) {
        return Err(Problem::new(Code::UnsupportedMediaType, format!("Content-Type must be '{}'", tus::PATCH_TYPE)));
    }
    let offset = number(headers, tus::OFFSET)?
        .ok_or_else(|| Problem::new(Code::BadRequest, "the header 'Upload-Offset' is missing"))?;
    let length = number(headers, header::CONTENT_LENGTH.as_str())?;
    let declared_checksum = declared_checksum(headers)?;
    let Some(upload) = node.transfers.uploads.get(id) else {
        return match node.store.blobs.get(id) {
            Some(blob) if offset == blob.len() && length.unwrap_or(0) == 0 => {
                let copies = until_stored(&node.store, id).await?;
                Ok(with_etag(node, id, with_copies(Some(copies), appended(offset, None))))
            }
            Some(blob) => {
                let detail = format!("the upload of {id} is already complete at offset {}", blob.len());
                Err(Problem::new(Code::OffsetMismatch, detail))
            }
            None => Ok(redirect_upload(node, id, request.uri()).await),
        };
    };
    let declared_size = number(headers, tus::LENGTH)?;
    let size = declared_size.unwrap_or_else(|| upload.size());
    if length.is_some_and(|length| offset.saturating_add(length) > size) {
        return Err(upload::too_long(size));
    }
    let params = AppendParams { offset, size: declared_size, checksum: declared_checksum };
    let Appended { offset, copies } = upload.append(&node.transfers, params, upload::UploadBody::of(request)).await?;
    let response = appended(offset, upload.expires_at(&node.transfers).filter(|_| offset < upload.size()));
    Ok(with_etag(node, id, with_copies(copies, response)))
}

fn with_copies(copies: Option<u32>, mut response: Response) -> Response {
    if let Some(copies) = copies {
        set(&mut response, tus::COPIES, HeaderValue::from(copies));
    }
    response
}

/// Adds the ETag if the upload is complete.
fn with_etag(node: &Node, id: &MaterialId, mut response: Response) -> Response {
    let tag = node.store.blobs.get(id).map(|blob| HeaderValue::try_from(format!("\"{}\"", blob.manifest().blake3)));
    if let Some(Ok(tag)) = tag {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}

/// Parses the checksum that the request declares.
fn declared_checksum(headers: &HeaderMap) -> Result<DeclaredChecksum, Problem> {
    let bad = |error: InvalidChecksum| Problem::new(Code::BadRequest, error.to_string());
    if let Some(checksum) = headers.get(tus::CHECKSUM) {
        return checksum.to_str().unwrap_or_default().parse().map(DeclaredChecksum::InHeader).map_err(bad);
    }
    Ok(if tus::has_checksum_trailer(headers) { DeclaredChecksum::InTrailer } else { DeclaredChecksum::Absent })
}

fn appended(offset: u64, expires_at: Option<Timestamp>) -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    set(&mut response, tus::OFFSET, HeaderValue::from(offset));
    set_expires(&mut response, expires_at);
    response
}

/// Sets the `Upload-Expires` header.
pub(super) fn set_expires(response: &mut Response, at: Option<Timestamp>) {
    if let Some(date) = at.and_then(|at| HeaderValue::try_from(at.to_http_date()).ok()) {
        set(response, tus::EXPIRES, date);
    }
}

/// Terminates the upload and deletes its material.
///
/// The deletion is committed first, because that alone guarantees that the data is eventually removed. Local data is
/// then deleted immediately, so that later requests fail. A complete replica is kept if the trash has taken the
/// material, or if the coordinators do not know it, because their state may have been restored from an older backup.
async fn delete(node: &Arc<Node>, id: &MaterialId, caller: &Caller, uri: &Uri) -> Result<Response, Problem> {
    // A concatenation that has not started on any node can be terminated here too, unless the caller's ownership would
    // have to be checked against the cluster state.
    if !is_local(node, id) && (is_sender(caller) || !is_pending_concatenation(node, id).await) {
        return Ok(redirect_upload(node, id, uri).await);
    }
    let deleted = match caller.token() {
        // A node may cancel only its own unfinished uploads, and an administrator may do more.
        Some(token) if !is_sender(caller) => node.store.client.delete_material_as(id, token).await,
        _ => node.store.client.delete_material_for(id, caller.name()).await,
    };
    let unknown = match deleted.map_err(Problem::from) {
        Ok(()) => None,
        Err(problem) if matches!(problem.code, Code::NotFound | Code::Gone) => Some(problem),
        Err(problem) => return Err(problem),
    };
    if unknown.is_none() && node.store.blobs.get(id).is_some() {
        let is_gone = node.store.client.locate(id).await.is_err_and(|error| error.code() == Some(Code::NotFound));
        if !is_gone {
            node.grants.removed.note_terminated(id).await;
            return Ok(StatusCode::NO_CONTENT.into_response());
        }
    }
    let (owner, id) = (Arc::clone(node), id.clone());
    in_task(&node.store.tasks, async move {
        let deleted = match &unknown {
            None => delete_replica(&owner.transfers, &id, Generation(u64::MAX), None).await,
            Some(_) => delete_incomplete(&owner.transfers, &id, Generation(u64::MAX), false).await,
        };
        deleted.map_err(|error| disk::problem(&error))?;
        match unknown.filter(|_| owner.store.blobs.get(&id).is_some()) {
            Some(problem) => Err(problem),
            None => Ok(StatusCode::NO_CONTENT.into_response()),
        }
    })
    .await
}

async fn is_pending_concatenation(node: &Node, id: &MaterialId) -> bool {
    match &*node.store.locator.locate(id).await {
        Ok(located) => located.joining && located.receiving.as_ref().is_none_or(|url| *url == node.store.url),
        Err(_) => false,
    }
}

/// Parses a byte count. Overflow saturates to a value beyond any file.
fn number(headers: &HeaderMap, name: &str) -> Result<Option<u64>, Problem> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let text = value.to_str().ok().filter(|text| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()));
    text.map(|text| Some(text.parse().unwrap_or(u64::MAX)))
        .ok_or_else(|| Problem::new(Code::BadRequest, format!("the header '{name}' is not a valid number of bytes")))
}

fn set(response: &mut Response, name: &'static str, value: HeaderValue) {
    response.headers_mut().insert(HeaderName::from_static(name), value);
}
