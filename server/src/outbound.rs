//! A minimal HTTP client for servers outside the cluster, such as identity providers.
//!
//! It uses hyper instead of reqwest to make exactly one request, with limits on time and size, no redirects and no
//! connection pool. `https` URLs are verified against the machine's root certificates.

use crate::tls::files::machine_roots;
use axum::http::{Error as HttpError, HeaderValue, Request, StatusCode, Uri, header};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use microtome_proto::token::{JWKS_LEN_MAX, KeysAt};
use rustls::{ClientConfig, crypto::aws_lc_rs, pki_types::ServerName};
use std::{sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

/// Fetches a provider's key set.
pub(crate) async fn get(url: &str, timeout: Duration) -> Result<Vec<u8>, String> {
    let uri = KeysAt::url(url).map_err(|error| error.to_string())?;
    let request = Request::get(path(&uri)).body(Full::default());
    let (status, body) = send_with_timeout(url, &uri, request, timeout).await?;
    match status {
        StatusCode::OK => Ok(body),
        status => Err(format!("{url}: the server responded with {status}")),
    }
}

/// Posts JSON to `url` and returns the response's status and body.
///
/// # Errors
/// Returns a message if there is no usable response.
pub async fn post_json(url: &str, body: Vec<u8>, timeout: Duration) -> Result<(StatusCode, Vec<u8>), String> {
    let uri = parse_url(url)?;
    let request = Request::post(path(&uri)).header(header::CONTENT_TYPE, "application/json").body(Full::from(body));
    send_with_timeout(url, &uri, request, timeout).await
}

/// Parses an HTTP or HTTPS URL without credentials.
///
/// # Errors
/// Returns a message if it is invalid.
pub fn parse_url(url: &str) -> Result<Uri, String> {
    let uri = url.parse::<Uri>().ok().filter(|uri| matches!(uri.scheme_str(), Some("https" | "http")));
    let uri = uri.filter(|uri| uri.authority().is_some_and(|own| !own.as_str().contains('@')));
    uri.ok_or_else(|| format!("'{url}' is not a valid URL: use https://HOST/PATH or http://…"))
}

fn path(uri: &Uri) -> &str {
    uri.path_and_query().map_or("/", |path| path.as_str())
}

type OutboundRequest = Request<Full<Bytes>>;

async fn send_with_timeout(
    url: &str,
    uri: &Uri,
    request: Result<OutboundRequest, HttpError>,
    timeout: Duration,
) -> Result<(StatusCode, Vec<u8>), String> {
    let request = request.map_err(|error| error.to_string())?;
    // Keep the query out of errors, because it may contain a secret.
    let url = url.split('?').next().unwrap_or_default();
    match tokio::time::timeout(timeout, send(uri, request)).await {
        Ok(response) => response.map_err(|error| format!("{url}: {error}")),
        Err(_) => Err(format!("{url}: no complete response within {} s", timeout.as_secs_f32())),
    }
}

async fn send(uri: &Uri, request: OutboundRequest) -> Result<(StatusCode, Vec<u8>), String> {
    let host = uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
    let encrypted = uri.scheme_str() == Some("https");
    let port = uri.port_u16().unwrap_or(if encrypted { 443 } else { 80 });
    let stream = TcpStream::connect((host, port)).await.map_err(|error| error.to_string())?;
    if !encrypted {
        return exchange(stream, uri, request).await;
    }
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    let stream = connector().await?.connect(name, stream).await.map_err(|error| error.to_string())?;
    exchange(stream, uri, request).await
}

/// Reloads the root certificates each time. Requests are rare, and this picks up new ones.
async fn connector() -> Result<TlsConnector, String> {
    let read = tokio::task::spawn_blocking(machine_roots).await.map_err(|error| error.to_string())?;
    let roots = read.map_err(|error| error.to_string())?;
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    uri: &Uri,
    mut request: OutboundRequest,
) -> Result<(StatusCode, Vec<u8>), String> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
    let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let host = uri.authority().map_or("", |authority| authority.as_str());
    let headers = request.headers_mut();
    headers.insert(header::HOST, HeaderValue::from_str(host).map_err(|error| error.to_string())?);
    headers.insert(header::ACCEPT, HeaderValue::from_static("application/json"));
    headers.insert(header::USER_AGENT, HeaderValue::from_static(concat!("microtome/", env!("CARGO_PKG_VERSION"))));
    let response = sender.send_request(request).await.map_err(|error| error.to_string())?;
    let status = response.status();
    if status.is_redirection() {
        return Err(format!(
            "the server responded with {status}, and redirects are not followed: configure the final URL"
        ));
    }
    let body = Limited::new(response.into_body(), JWKS_LEN_MAX).collect().await;
    body.map(|body| (status, body.to_bytes().to_vec())).map_err(|error| error.to_string())
}
