//! `/v1/pipelines`: built-in pipelines and installed packages. A package sent in the request body is first stored as a
//! material.

use crate::{
    core::{
        compute::pipelines::resolve::{ResolvedPipeline, resolve_pipeline},
        data::{
            commands::{command::Command, pipelines::PipelineCommand},
            encoding::stored_records::StateError,
            records::{
                pipelines::Pipelines,
                requests::{RequestRecord, Requests},
            },
            state::reader::{StateReader, TableReader as _},
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        leader_forwarding::was_forwarded,
        storage::uploads::proxy::ProxiedUpload,
        validate,
    },
};
use axum::{
    Extension,
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use microtome_incoming_http::{auth::Caller, extract::Path, tls::Peer};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::SINGLE_REQUEST,
    media_type,
    page::Page,
    pipeline::{InstallPipeline, Pipeline, installed_id},
    proxy, tus,
};
use std::{sync::Arc, time::Duration};
use tracing::Instrument as _;

/// Timeout for creating the upload of a package.
const CREATE_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for a document request, which may require the node to unpack the package first.
const UNPACK_TIMEOUT: Duration = Duration::from_secs(60);
/// Content security policy that disables scripts, forms, the origin and external resources.
const SANDBOX_POLICY: &str = "default-src 'none'; img-src data:; style-src 'unsafe-inline'; sandbox";
/// Media types accepted for a raw package body.
const PACKAGE_MEDIA_TYPES: [&str; 7] = [
    "application/zip",
    "application/zstd",
    "application/gzip",
    "application/x-gzip",
    "application/x-xz",
    "application/x-tar",
    "application/octet-stream",
];
const NAME_DEFAULT: &str = "pipeline";

pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Page<Pipeline>>, Problem> {
    let items = app.read(|snapshot| snapshot.pipelines(&subject)).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

/// `GET /v1/pipelines/{id}`: by its id, `NAME@VERSION`, or the name of its newest version.
pub(crate) async fn show(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(reference): Path<String>,
) -> Result<axum::Json<Pipeline>, Problem> {
    app.group.linearize().await?;
    app.local_pipeline(&subject, &reference).map(axum::Json)
}

pub(crate) async fn remove(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(reference): Path<String>,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    let found = app.local_pipeline(&subject, &reference)?;
    let Some(pipeline) = installed_id(&found.id) else {
        return Err(Problem::new(Code::Conflict, format!("'{}' is built in and cannot be removed", found.name)));
    };
    let record =
        app.read_state(|view| view.get_record::<Pipelines>(&pipeline))?.ok_or_else(|| no_pipeline(&reference))?;
    app.require(&subject, Action::Delete, Resource::Pipeline(&record))?;
    app.group.propose_by(by, Command::Pipeline(PipelineCommand::Uninstall { pipeline })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `GET /v1/pipelines/{id}/documents/{*path}`: proxies a package's icon or document from a node. The content is
/// untrusted, so browsers must not execute it or give it this server's origin.
pub(crate) async fn document(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path((reference, path)): Path<(String, String)>,
) -> Result<Response, Problem> {
    app.group.linearize().await?;
    let not_found = || {
        let label: String = path.chars().filter(|char| !char.is_control()).take(200).collect();
        Problem::new(Code::NotFound, format!("this pipeline has no icon or document '{label}'"))
    };
    let (id, manifest) = match app.read_state(|view| resolve_pipeline(view, &subject, &reference))? {
        Some(ResolvedPipeline::Installed(id, installed, _)) => (id, installed.manifest),
        Some(ResolvedPipeline::BuiltIn(_)) => return Err(not_found()),
        None => return Err(no_pipeline(&reference)),
    };
    if !manifest.icon.iter().chain(&manifest.documents).any(|label| *label == path) {
        return Err(not_found());
    }
    let record = app.read_state(|view| view.get_record::<Pipelines>(&id))?.ok_or_else(|| no_pipeline(&reference))?;
    let package = record.package;
    for node in app.located(&package).await?.holders {
        let url = format!("{node}/internal/v1/packages/{id}/{package}");
        let pending = app.group.peers().call(Method::GET, &url).query(&[("path", &path)]).send();
        if let Ok(Ok(response)) = tokio::time::timeout(UNPACK_TIMEOUT, pending).await
            && response.status().is_success()
        {
            return Ok((document_headers(&path), Body::from_stream(response.bytes_stream())).into_response());
        }
    }
    Err(Problem::new(Code::Unavailable, format!("no node that holds the package of {id} is reachable")))
}

fn document_headers(path: &str) -> [(HeaderName, HeaderValue); 5] {
    let media_type = if path.contains('.') { media_type::of_name(path) } else { "text/plain" };
    let (content_type, is_inline) = match media_type.split('/').next() {
        Some("text") => (HeaderValue::try_from(format!("{media_type}; charset=utf-8")), true),
        kind => (Ok(HeaderValue::from_static(media_type)), kind == Some("image")),
    };
    let disposition = if is_inline { "inline" } else { "attachment" };
    [
        (header::CONTENT_TYPE, content_type.unwrap_or(HeaderValue::from_static(media_type::UNKNOWN))),
        (header::CONTENT_DISPOSITION, HeaderValue::from_static(disposition)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(SANDBOX_POLICY)),
        (header::CACHE_CONTROL, HeaderValue::from_static("private, max-age=3600")),
    ]
}

impl App {
    pub(super) fn local_pipeline(&self, caller: &Subject, reference: &str) -> Result<Pipeline, Problem> {
        let id = match self.read_state(|view| resolve_pipeline(view, caller, reference))? {
            Some(ResolvedPipeline::Installed(id, ..)) => id.to_string(),
            // A pipeline that is built in or still being installed has only its id.
            _ => reference.to_owned(),
        };
        let all = self.read_local(|snapshot| snapshot.pipelines(caller))?;
        all.into_iter().find(|pipeline| pipeline.id == id).ok_or_else(|| no_pipeline(reference))
    }
}

fn no_pipeline(reference: &str) -> Problem {
    let label: String = reference.chars().filter(|char| !char.is_control()).take(60).collect();
    Problem::new(Code::NotFound, format!("there is no pipeline '{label}'"))
}

/// Middleware that stores a package in the body as a material and rewrites the request to refer to it.
pub(crate) async fn with_package(State(app): Shared, request: Request, next: Next) -> Response {
    let kind = request.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.to_owned();
    if request.method() != Method::POST || was_forwarded(request.headers()) || kind.starts_with("application/json") {
        return next.run(request).await;
    }
    let (mut parts, body) = request.into_parts();
    match receive(&app, &parts, body, &kind).await {
        Ok(package) => {
            parts.headers.remove(header::CONTENT_LENGTH);
            parts.headers.remove(header::TRANSFER_ENCODING);
            parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
            let reference = serde_json::to_vec(&InstallPipeline { package }).unwrap_or_default();
            next.run(Request::from_parts(parts, Body::from(reference))).await
        }
        Err(problem) => problem.into_response(),
    }
}

async fn receive(app: &Arc<App>, parts: &Parts, body: Body, kind: &str) -> Result<MaterialId, Problem> {
    let caller = Caller::of(&parts.extensions)?;
    let subject = app.subject(caller)?;
    if !app.may(&subject, Action::Administer, Resource::Cluster)? {
        return Err(forbidden("only an administrator of the cluster can install a package from the request body"));
    }
    // A retry reuses the stored package.
    if let Some(request) = validate::idempotency_key(&parts.headers)?
        && let Some(existing) = app.read_state(|view| package_of(view, &request))?
    {
        return Ok(existing);
    }
    let bytes = body.into_data_stream();
    if let Ok(boundary) = multer::parse_boundary(kind) {
        let invalid_form = |error: multer::Error| validate::bad_request(format!("the form cannot be read: {error}"));
        let mut form = multer::Multipart::new(bytes, boundary);
        while let Some(field) = form.next_field().await.map_err(invalid_form)? {
            if let Some(name) = field.file_name().map(str::to_owned) {
                return store(app, parts, &name, field).await;
            }
        }
        return Err(validate::bad_request("the package is missing: the form has no file field"));
    }
    if !PACKAGE_MEDIA_TYPES.contains(&kind) {
        let detail = "refer to a package with application/json, or send it as multipart/form-data, application/zip, \
             application/gzip, application/x-xz or application/zstd";
        return Err(Problem::new(Code::UnsupportedMediaType, detail));
    }
    store(app, parts, NAME_DEFAULT, bytes).await
}

fn package_of(view: &dyn StateReader, request: &String) -> Result<Option<MaterialId>, StateError> {
    let Some(RequestRecord::Pipeline(pipeline)) = view.get_record::<Requests>(request)? else { return Ok(None) };
    Ok(view.get_record::<Pipelines>(&pipeline)?.map(|record| record.package))
}

/// Uploads the package through the leader's regular tus endpoint, with the caller's token.
async fn store<S, E>(app: &Arc<App>, parts: &Parts, name: &str, bytes: S) -> Result<MaterialId, Problem>
where
    S: futures_util::Stream<Item = Result<bytes::Bytes, E>> + Send + 'static,
    E: Into<Box<dyn std::error::Error + Send + Sync>> + Send + 'static,
{
    validate::name("the package's name", name)?;
    let query = parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let token = parts.headers.get(header::AUTHORIZATION).cloned();
    let leader = app.group.urls().into_iter().next().unwrap_or_default();
    let metadata = format!("filename {}", BASE64_STANDARD.encode(name));
    let mut headers = HeaderMap::new();
    headers.insert(HeaderName::from_static(tus::RESUMABLE), HeaderValue::from_static(tus::VERSION));
    headers.insert(HeaderName::from_static(tus::DEFER_LENGTH), HeaderValue::from_static("1"));
    headers.insert(HeaderName::from_static(SINGLE_REQUEST), HeaderValue::from_static("1"));
    headers.insert(proxy::ADDRESSES, HeaderValue::from_static(proxy::INTERNAL));
    headers.extend(HeaderValue::try_from(metadata).map(|value| (HeaderName::from_static("upload-metadata"), value)));
    headers.extend(token.clone().map(|token| (header::AUTHORIZATION, token)));
    let request =
        app.group.peers().plain_request(Peer::Coordinator, Method::POST, &format!("{leader}/v1/uploads{query}"));
    let no_leader = |error: reqwest::Error| Problem::new(Code::NoLeader, error.without_url().to_string());
    let created = request.headers(headers).timeout(CREATE_TIMEOUT).send().await.map_err(no_leader)?;
    if !created.status().is_success() {
        return Err(created.json::<Problem>().await.map_err(no_leader)?);
    }
    let location = created.headers().get(header::LOCATION).and_then(|location| location.to_str().ok());
    let invalid_url = || Problem::new(Code::Internal, "the upload URL is invalid");
    let upload = location.ok_or_else(invalid_url)?.to_owned();
    let id: MaterialId = upload.rsplit('/').next().and_then(|id| id.parse().ok()).ok_or_else(invalid_url)?;
    let transfer =
        ProxiedUpload { app: Arc::clone(app), url: format!("{upload}{query}"), token, id: id.clone(), length: None };
    // Spawned so that the upload is completed or aborted even if the client disconnects.
    let sent = tokio::spawn(transfer.run(bytes).in_current_span()).await;
    sent.map_err(|_| Problem::new(Code::Internal, "forwarding the upload failed"))??;
    Ok(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_sandboxed() {
        for (path, media_type, disposition) in [
            ("README.md", "text/markdown; charset=utf-8", "inline"),
            ("docs/page.html", "text/html; charset=utf-8", "inline"),
            ("icon.svg", "image/svg+xml", "inline"),
            ("manual.pdf", "application/pdf", "attachment"),
            ("README", "text/plain; charset=utf-8", "inline"),
            ("model.bin", "application/octet-stream", "attachment"),
        ] {
            let headers = HeaderMap::from_iter(document_headers(path));
            assert_eq!(
                (&headers["content-type"], &headers["content-disposition"]),
                (&media_type.parse().unwrap(), &disposition.parse().unwrap())
            );
            assert!(headers["content-security-policy"].to_str().unwrap().ends_with("; sandbox"));
        }
    }
}
