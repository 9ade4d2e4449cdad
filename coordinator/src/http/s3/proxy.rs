//! Passes S3 requests on to a node. A redirect would not work, because the host is signed.

use crate::{
    core::{nodes::records::Nodes, state::reader::TableReader as _},
    http::{App, Shared},
};
use axum::{
    body::{Body, HttpBody as _},
    extract::{Request, State},
    http::{Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use futures_util::{FutureExt as _, future};
use microtome_server::s3_detection::is_s3;
use parking_lot::Mutex;
use rand::seq::SliceRandom as _;
use std::time::{Duration, Instant};

/// How long a node that was ready is used without asking it again.
const READY_FOR: Duration = Duration::from_secs(2);
const READY_TIMEOUT: Duration = Duration::from_secs(3);
const NODES_ASKED_MAX: usize = 8;

/// The URL of the node that was last found ready, and when. Followers get no heartbeats, so they have to ask.
#[derive(Default)]
pub(in crate::http) struct ReadyNode(Mutex<Option<(String, Instant)>>);

pub(in crate::http) async fn to_node(State(app): Shared, request: Request, next: Next) -> Response {
    if !is_s3(&request) {
        return next.run(request).await;
    }
    Box::pin(forward(&app, request)).await.unwrap_or_else(|| {
        *app.s3_node.0.lock() = None;
        let error =
            "<Error><Code>ServiceUnavailable</Code><Message>no storage node responds: try again</Message></Error>";
        (StatusCode::SERVICE_UNAVAILABLE, [(header::CONTENT_TYPE, "application/xml")], error).into_response()
    })
}

async fn forward(app: &App, request: Request) -> Option<Response> {
    let (mut parts, body) = request.into_parts();
    parts.headers.remove(header::CONNECTION);
    let url = format!("{}{}", ready_node(app).await?, parts.uri.path_and_query()?);
    let mut request = app.group.peers().proxy_request(parts.method, &url).headers(parts.headers);
    if !body.is_end_stream() {
        request = request.body(reqwest::Body::wrap_stream(body.into_data_stream()));
    }
    let upstream = request.send().await.ok()?;
    let (status, mut headers) = (upstream.status(), upstream.headers().clone());
    headers.remove(header::TRANSFER_ENCODING);
    let mut response = Response::new(Body::from_stream(upstream.bytes_stream()));
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    Some(response)
}

async fn ready_node(app: &App) -> Option<String> {
    if let Some((url, _)) = app.s3_node.0.lock().clone().filter(|(_, at)| at.elapsed() < READY_FOR) {
        return Some(url);
    }
    let urls = app.read_state(|view| view.scan_records::<Nodes>(&[], None).map(|entry| Ok(entry?.1.url)).collect());
    let mut urls: Vec<String> = urls.ok().filter(|urls: &Vec<_>| !urls.is_empty())?;
    urls.shuffle(&mut rand::rng());
    let ask = |url: String| {
        let request = app.group.peers().proxy_request(Method::GET, &format!("{url}/readyz")).timeout(READY_TIMEOUT);
        request.send().map(|response| response?.error_for_status().map(|_| url)).boxed()
    };
    let (url, _) = future::select_ok(urls.into_iter().take(NODES_ASKED_MAX).map(ask)).await.ok()?;
    *app.s3_node.0.lock() = Some((url.clone(), Instant::now()));
    Some(url)
}
