//! Requests to servers outside the cluster, such as identity providers.
//!
//! Each has limits on time and size, and follows no redirect. `https` URLs are verified against the machine's root
//! certificates, and obey `HTTPS_PROXY` and `NO_PROXY`.

use crate::tls::files::machine_roots;
use axum::http::{StatusCode, Uri, header};
use http_body_util::{BodyExt as _, Limited};
use microtome_outgoing_http::{clients, proxies, root_cause};
use microtome_proto::token::{JWKS_LEN_MAX, KeysAt};
use reqwest::{Client, Url};
use rustls::{ClientConfig, RootCertStore, crypto::aws_lc_rs};
use std::{sync::Arc, time::Duration};

/// Fetches a provider's key set.
pub(crate) async fn get(url: &str, timeout: Duration) -> Result<Vec<u8>, String> {
    let uri = KeysAt::url(url).map_err(|error| error.to_string())?;
    let (status, body) = send_with_timeout(url, &uri, Payload::Nothing, timeout).await?;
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
    request(url, Payload::Json(body), timeout).await
}

/// What a request carries. One with a body is a POST.
#[allow(missing_debug_implementations, reason = "it holds secrets")]
pub enum Payload<'a> {
    /// A plain GET.
    Nothing,
    /// An access token.
    Bearer(&'a str),
    /// A JSON body.
    Json(Vec<u8>),
    /// A form.
    Form {
        /// URL-encoded.
        body: String,
        /// Name and password.
        basic: Option<[String; 2]>,
    },
}

/// Returns the response's status and body.
///
/// # Errors
/// Returns a message if there is no usable response.
pub async fn request(url: &str, payload: Payload<'_>, timeout: Duration) -> Result<(StatusCode, Vec<u8>), String> {
    send_with_timeout(url, &parse_url(url)?, payload, timeout).await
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

async fn send_with_timeout(
    url: &str,
    uri: &Uri,
    payload: Payload<'_>,
    timeout: Duration,
) -> Result<(StatusCode, Vec<u8>), String> {
    // Keep the query out of errors, because it may contain a secret.
    let url = url.split('?').next().unwrap_or_default();
    match tokio::time::timeout(timeout, send(uri, payload)).await {
        Ok(response) => response.map_err(|error| format!("{url}: {}{}", root_cause(&*error), proxy_note(url))),
        Err(_) => Err(format!("{url}: no complete response within {} s{}", timeout.as_secs_f32(), proxy_note(url))),
    }
}

fn proxy_note(url: &str) -> String {
    match Url::parse(url) {
        Ok(url) if url.scheme() == "https" => proxies::note(&url),
        _ => String::new(),
    }
}

async fn send(uri: &Uri, payload: Payload<'_>) -> Result<(StatusCode, Vec<u8>), axum::BoxError> {
    let client = client(uri).await?;
    let request = match payload {
        Payload::Json(json) => client.post(uri.to_string()).header(header::CONTENT_TYPE, "application/json").body(json),
        Payload::Nothing => client.get(uri.to_string()),
        Payload::Bearer(token) => client.get(uri.to_string()).bearer_auth(token),
        Payload::Form { body, basic } => {
            let request = client
                .post(uri.to_string())
                .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
                .body(body);
            if let Some([name, password]) = basic { request.basic_auth(name, Some(password)) } else { request }
        }
    };
    let response =
        request.header(header::ACCEPT, "application/json").send().await.map_err(reqwest::Error::without_url)?;
    let status = response.status();
    if status.is_redirection() {
        let advice = "redirects are not followed: configure the final URL";
        return Err(format!("the server responded with {status}, and {advice}").into());
    }
    let body = Limited::new(reqwest::Body::from(response), JWKS_LEN_MAX).collect().await?;
    Ok((status, body.to_bytes().to_vec()))
}

/// Builds a new client each time. Requests are rare, and this picks up new root certificates.
async fn client(uri: &Uri) -> Result<Client, axum::BoxError> {
    let roots = match uri.scheme_str() {
        Some("https") => tokio::task::spawn_blocking(machine_roots).await??,
        _ => RootCertStore::empty(),
    };
    let tls = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let builder = clients::outside().tls_backend_preconfigured(tls);
    // Plain HTTP is for services in the same network. A proxy could also answer for them, and its 403 would reject an
    // upload as the verdict of a check does.
    let builder = if uri.scheme_str() == Some("http") { builder.no_proxy() } else { builder };
    Ok(builder.build()?)
}
