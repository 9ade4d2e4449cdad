//! `/v1/pipelines`: built-in pipelines and installed packages. A package sent in the request body is first stored as a
//! material.

use super::{
    App, Shared,
    access::{By, forbidden},
    check,
    leader::was_forwarded,
    transfer::Transfer,
};
use crate::core::{
    command::{Command, Outcome, Work},
    pipelines::{Chosen, choose},
    tables::{Pipelines, RequestRecord, Requests},
    view::{Typed as _, View, ViewError},
};
use axum::{
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use microtome_proto::{
    Code, MaterialId, PipelineId, Problem, media_type,
    page::Page,
    pipeline::{InstallPipeline, Pipeline},
    proxy, tus,
};
use microtome_server::{
    auth::Asker,
    extract::{Json, Path},
};
use std::{sync::Arc, time::Duration};

/// Timeout for creating the upload of a package.
const MADE_WITHIN: Duration = Duration::from_secs(20);
/// Timeout for a document request, which may require the node to unpack the package first.
const UNPACKED_WITHIN: Duration = Duration::from_secs(60);
/// Content security policy that disables scripts, forms, the origin and external resources.
const INERT: &str = "default-src 'none'; img-src data:; style-src 'unsafe-inline'; sandbox";
/// Media types accepted for a raw package body.
const PACKAGES: [&str; 7] = [
    "application/zip",
    "application/zstd",
    "application/gzip",
    "application/x-gzip",
    "application/x-xz",
    "application/x-tar",
    "application/octet-stream",
];
const NAME_DEFAULT: &str = "pipeline";

/// `GET /v1/pipelines`.
pub(super) async fn list(State(app): Shared) -> Result<axum::Json<Page<Pipeline>>, Problem> {
    let items = app.show(|scene| scene.pipelines()).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

/// `GET /v1/pipelines/{id}`: by its id, `NAME@VERSION`, or the name of its newest version.
pub(super) async fn show(State(app): Shared, Path(named): Path<String>) -> Result<axum::Json<Pipeline>, Problem> {
    app.group.linearize().await?;
    let id = match app.books(|view| choose(view, &named))? {
        Some(Chosen::BuiltIn(name)) => name.to_owned(),
        Some(Chosen::Installed(id, _)) => id.to_string(),
        // A pipeline that is still being installed has no name yet.
        None => named,
    };
    app.pipeline_as_written(&id).map(axum::Json)
}

/// `POST /v1/pipelines`.
pub(super) async fn install(
    State(app): Shared,
    By(by): By,
    headers: HeaderMap,
    Json(wanted): Json<InstallPipeline>,
) -> Result<Response, Problem> {
    let request = check::idempotency_key(&headers)?;
    let command = Command::Work(Work::Install { request, package: wanted.package });
    let Outcome::Pipeline { pipeline } = app.group.propose_by(by, command).await?.accepted()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.control.wake();
    let shown = app.pipeline_as_written(pipeline.as_str())?;
    let location = format!("/v1/pipelines/{pipeline}");
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], axum::Json(shown)).into_response())
}

/// `DELETE /v1/pipelines/{id}`.
pub(super) async fn remove(State(app): Shared, By(by): By, Path(named): Path<String>) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    let pipeline = match app.books(|view| choose(view, &named))? {
        Some(Chosen::BuiltIn(name)) => {
            return Err(Problem::new(Code::Conflict, format!("'{name}' is built in and cannot be removed")));
        }
        Some(Chosen::Installed(id, _)) => id,
        None => named.parse::<PipelineId>().map_err(|_| unknown(&named))?,
    };
    app.group.propose_by(by, Command::Work(Work::Uninstall { pipeline })).await?.accepted()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `GET /v1/pipelines/{id}/documents/{*path}`: proxies a package's icon or document from a node. The content is
/// untrusted, so browsers must not execute it or give it this server's origin.
pub(super) async fn document(
    State(app): Shared,
    Path((named, path)): Path<(String, String)>,
) -> Result<Response, Problem> {
    app.group.linearize().await?;
    let none = || {
        let shown: String = path.chars().filter(|char| !char.is_control()).take(200).collect();
        Problem::new(Code::NotFound, format!("this pipeline has no icon or document '{shown}'"))
    };
    let (id, manifest) = match app.books(|view| choose(view, &named))? {
        Some(Chosen::Installed(id, installed)) => (id, installed.manifest),
        Some(Chosen::BuiltIn(_)) => return Err(none()),
        None => return Err(unknown(&named)),
    };
    if !manifest.icon.iter().chain(&manifest.documents).any(|shown| *shown == path) {
        return Err(none());
    }
    let record = app.books(|view| view.get_record::<Pipelines>(&id))?.ok_or_else(|| unknown(&named))?;
    let package = record.package;
    for node in app.located(&package).await?.holders {
        let url = format!("{node}/internal/v1/packages/{id}/{package}");
        let asked = app.group.peers().call(Method::GET, &url).query(&[("path", &path)]).send();
        if let Ok(Ok(answer)) = tokio::time::timeout(UNPACKED_WITHIN, asked).await
            && answer.status().is_success()
        {
            return Ok((document_headers(&path), Body::from_stream(answer.bytes_stream())).into_response());
        }
    }
    Err(Problem::new(Code::Unavailable, format!("no node that holds the package of {id} is reachable")))
}

fn document_headers(path: &str) -> [(HeaderName, HeaderValue); 5] {
    let media_type = if path.contains('.') { media_type::of_name(path) } else { "text/plain" };
    let (content_type, is_shown) = match media_type.split('/').next() {
        Some("text") => (HeaderValue::try_from(format!("{media_type}; charset=utf-8")), true),
        kind => (Ok(HeaderValue::from_static(media_type)), kind == Some("image")),
    };
    let disposition = if is_shown { "inline" } else { "attachment" };
    [
        (header::CONTENT_TYPE, content_type.unwrap_or(HeaderValue::from_static(media_type::UNKNOWN))),
        (header::CONTENT_DISPOSITION, HeaderValue::from_static(disposition)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(INERT)),
        (header::CACHE_CONTROL, HeaderValue::from_static("private, max-age=3600")),
    ]
}

impl App {
    fn pipeline_as_written(&self, id: &str) -> Result<Pipeline, Problem> {
        let all = self.glance(|scene| scene.pipelines())?;
        all.into_iter().find(|pipeline| pipeline.id == id).ok_or_else(|| unknown(id))
    }
}

fn unknown(named: &str) -> Problem {
    let shown: String = named.chars().filter(|char| !char.is_control()).take(60).collect();
    Problem::new(Code::NotFound, format!("there is no pipeline '{shown}'"))
}

/// Middleware that stores a package in the body as a material and rewrites the request to refer to it.
pub(super) async fn with_package(State(app): Shared, request: Request, next: Next) -> Response {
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
            let named = serde_json::to_vec(&InstallPipeline { package }).unwrap_or_default();
            next.run(Request::from_parts(parts, Body::from(named))).await
        }
        Err(problem) => problem.into_response(),
    }
}

async fn receive(app: &Arc<App>, parts: &Parts, body: Body, kind: &str) -> Result<MaterialId, Problem> {
    let asker = Asker::of(&parts.extensions)?;
    let principal = app.principal(asker)?;
    if asker.is_by_books() && !app.books(|view| principal.is_administrator(view))? {
        return Err(forbidden("only an administrator of the cluster can install pipelines"));
    }
    // A retry reuses the stored package.
    if let Some(request) = check::idempotency_key(&parts.headers)?
        && let Some(known) = app.books(|view| package_of(view, &request))?
    {
        return Ok(known);
    }
    let bytes = body.into_data_stream();
    if let Ok(boundary) = multer::parse_boundary(kind) {
        let unread = |error: multer::Error| check::bad(format!("the form cannot be read: {error}"));
        let mut form = multer::Multipart::new(bytes, boundary);
        while let Some(field) = form.next_field().await.map_err(unread)? {
            if let Some(name) = field.file_name().map(str::to_owned) {
                return store(app, parts, &name, field).await;
            }
        }
        return Err(check::bad("the package is missing: the form has no file field"));
    }
    if !PACKAGES.contains(&kind) {
        let detail = "refer to a package with application/json, or send it as multipart/form-data, application/zip, \
             application/gzip, application/x-xz or application/zstd";
        return Err(Problem::new(Code::UnsupportedMediaType, detail));
    }
    store(app, parts, NAME_DEFAULT, bytes).await
}

fn package_of(view: &dyn View, request: &String) -> Result<Option<MaterialId>, ViewError> {
    let Some(RequestRecord::Pipeline(pipeline)) = view.get_record::<Requests>(request)? else { return Ok(None) };
    Ok(view.get_record::<Pipelines>(&pipeline)?.map(|record| record.package))
}

/// Uploads the package through the leader's regular tus endpoint, with the caller's token.
async fn store<S, E>(app: &Arc<App>, parts: &Parts, name: &str, bytes: S) -> Result<MaterialId, Problem>
where
    S: futures_util::Stream<Item = Result<bytes::Bytes, E>> + Send + 'static,
    E: Into<Box<dyn std::error::Error + Send + Sync>> + Send + 'static,
{
    check::name("the package's name", name)?;
    let query = parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let token = parts.headers.get(header::AUTHORIZATION).cloned();
    let leader = app.group.urls().into_iter().next().unwrap_or_default();
    let metadata = format!("filename {}", BASE64_STANDARD.encode(name));
    let mut headers = HeaderMap::new();
    headers.insert(HeaderName::from_static(tus::RESUMABLE), HeaderValue::from_static(tus::VERSION));
    headers.insert(HeaderName::from_static(tus::DEFER_LENGTH), HeaderValue::from_static("1"));
    headers.insert(proxy::ADDRESSES, HeaderValue::from_static(proxy::INTERNAL));
    headers.extend(HeaderValue::try_from(metadata).map(|told| (HeaderName::from_static("upload-metadata"), told)));
    headers.extend(token.clone().map(|token| (header::AUTHORIZATION, token)));
    let request = app.group.peers().pass_on(Method::POST, &format!("{leader}/v1/uploads{query}"));
    let silent = |error: reqwest::Error| Problem::new(Code::NoLeader, error.without_url().to_string());
    let made = request.headers(headers).timeout(MADE_WITHIN).send().await.map_err(silent)?;
    if !made.status().is_success() {
        return Err(made.json::<Problem>().await.map_err(silent)?);
    }
    let location = made.headers().get(header::LOCATION).and_then(|location| location.to_str().ok());
    let unnamed = || Problem::new(Code::Internal, "the upload URL is invalid");
    let upload = location.ok_or_else(unnamed)?.to_owned();
    let id: MaterialId = upload.rsplit('/').next().and_then(|id| id.parse().ok()).ok_or_else(unnamed)?;
    let transfer =
        Transfer { app: Arc::clone(app), url: format!("{upload}{query}"), token, id: id.clone(), length: None };
    // Spawned so that the upload is completed or aborted even if the client disconnects.
    let sent = tokio::spawn(transfer.run(bytes)).await;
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
