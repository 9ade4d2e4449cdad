//! The node's HTTP API. Each submodule handles one group of routes and leaves decisions to other modules.

mod blobs;
mod file;
mod logs;
mod pixels;
mod preconditions;
mod range;
mod recovery;
mod redirect;
mod stream;
mod uploads;

pub(crate) use pixels::{RegionParams, describe, fast_path};
pub(crate) use redirect::redirect_to_replica;

use crate::{Node, runs::documents};
use axum::{
    Router,
    body::{Body, HttpBody},
    extract::{Request, State},
    http::{StatusCode, header},
    middleware::{self, Next},
    response::Response,
    routing::{any, get, post},
};
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use microtome_proto::{internal::NodeIdentity, proxy};
use microtome_server::{
    ClientAddresses, Scheme,
    routes::{Ready, assemble, not_found},
};
use std::{
    pin::Pin,
    sync::{Arc, atomic::Ordering},
    task::{Context, Poll},
};

/// Builds the router with all routes of the node.
pub(crate) fn router(node: &Arc<Node>) -> Router {
    let users = Router::new()
        .route("/v1/uploads/{id}", any(uploads::serve))
        .route("/v1/materials/{id}/file", get(file::download))
        .route("/v1/{*rest}", any(redirect::to_coordinator))
        .merge(pixels::routes())
        .layer(middleware::from_fn_with_state(Arc::clone(node), redirect::authorise_with_coordinator))
        .layer(middleware::from_fn_with_state(Arc::clone(node), count_active))
        .layer(middleware::from_fn_with_state(Arc::clone(node), rewrite_redirects))
        .with_state(Arc::clone(node));
    let servers = Router::new()
        .route("/internal/v1/uploads", post(blobs::reserve))
        .route("/internal/v1/orders/due", post(orders_due))
        .route("/internal/v1/runs/{run}/{attempt}/logs/{stream}", get(logs::read))
        .route("/internal/v1/packages/{pipeline}/{material}", get(documents::read))
        .route("/internal/v1/copies/unknown", get(recovery::unknown))
        .route("/internal/v1/blobs/{id}/leaves", get(blobs::leaves))
        .route("/internal/v1/blobs/{id}/data", get(blobs::data))
        .layer(middleware::from_fn_with_state(Arc::clone(node), count_active))
        .with_state(Arc::clone(node));
    let open = Router::new()
        .route("/", get(redirect::to_coordinator))
        .route("/view/{id}", get(redirect::to_coordinator))
        .route("/v1/login", post(redirect::to_coordinator))
        .route("/v1/login/refresh", post(redirect::to_coordinator))
        .route("/openapi.json", get(redirect::to_coordinator))
        .route("/docs", get(redirect::to_coordinator))
        .route("/docs/problems", get(redirect::to_coordinator))
        .layer(middleware::from_fn_with_state(Arc::clone(node), rewrite_redirects))
        .route("/internal/v1/identity", get(identity))
        .with_state(Arc::clone(node));
    let owner = Arc::clone(node);
    let ready: Ready = Arc::new(move || match owner.id() {
        _ if owner.stop.is_cancelled() => Err("the node is stopping".to_owned()),
        None => Err("the node has not reached a coordinator yet".to_owned()),
        Some(_) => Ok(()),
    });
    assemble((&node.auth, &node.tls), &node.metrics, ready, users, servers, open, not_found)
}

/// Lets a coordinator verify that the registered address reaches this process.
async fn identity(State(node): State<Arc<Node>>) -> axum::Json<NodeIdentity> {
    axum::Json(node.identity.to_response())
}

/// Triggers an immediate heartbeat to fetch new orders.
async fn orders_due(State(node): State<Arc<Node>>) -> StatusCode {
    node.orders_due.notify_one();
    StatusCode::NO_CONTENT
}

/// Rewrites redirects to addresses that the client can reach. Requests from servers keep the internal addresses.
async fn rewrite_redirects(State(node): State<Arc<Node>>, scheme: Scheme, request: Request, next: Next) -> Response {
    if request.headers().get(proxy::ADDRESSES).is_some_and(|value| value == proxy::INTERNAL) {
        return next.run(request).await;
    }
    let response = next.run(request).await;
    if !response.headers().contains_key(header::LOCATION) {
        return response;
    }
    ClientAddresses { scheme, public: node.locator.public_urls(), contacted: None }.rewrite_location(response)
}

/// Counts requests in progress. The coordinators send readers to less busy nodes.
async fn count_active(State(node): State<Arc<Node>>, request: Request, next: Next) -> Response {
    let active = ActiveRequest::new(node);
    next.run(request).await.map(|body| Body::new(CountedBody { body, _active: active }))
}

struct ActiveRequest(Arc<Node>);

impl ActiveRequest {
    fn new(node: Arc<Node>) -> Self {
        node.requests_active.fetch_add(1, Ordering::Relaxed);
        Self(node)
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.0.requests_active.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A body that keeps its request counted until it has been sent.
struct CountedBody {
    body: Body,
    _active: ActiveRequest,
}

impl HttpBody for CountedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
