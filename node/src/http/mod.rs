//! The node's HTTP API. Each submodule handles one group of routes and leaves decisions to other modules.

mod access_recording;
mod active_requests;
mod archives;
mod arriving;
mod declared_parts;
mod detour;
mod dicom_store;
mod dicom_store_report;
mod file;
mod passed_nodes;
mod passing_on;
mod pixels;
mod preconditions;
mod range;
mod recovery;
mod redirect;
mod repeated_uploads;
mod replica_body;
mod reservations_and_replicas;
mod run_logs;
mod s3;
mod share_links;
mod shared_bytes;
mod slide_files;
mod uploads;

pub(crate) use pixels::fast_path;
pub(crate) use redirect::redirect_to_replica;

use crate::{node::Node, runs::package_documents};
use active_requests::ActiveRequest;
use axum::{
    Extension, Router,
    extract::{Request, State},
    http::{StatusCode, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
    routing::{any, get, post},
};
use declared_parts::{taking, taking_bytes};
use microtome_outgoing_http::names;

use microtome_incoming_http::{
    ClientAddresses, ClientIp, Scheme,
    account_token::AskedAddress,
    middleware, original_client,
    routes::{Ready, Routes, assemble, not_found},
};
use microtome_proto::{
    Problem,
    internal::{
        HealthReport, NodeIdentity, SHARE_ROUTE,
        node_credentials::{Standing, key_hash},
        relay,
    },
    proxy,
};
use std::sync::{Arc, atomic::AtomicU32};

/// Builds the router with all routes of the node.
pub(crate) fn router(node: &Arc<Node>) -> Router {
    let state = || Arc::clone(node);
    let runs = || Arc::clone(&node.runs);
    let users = Router::new()
        .route("/v1/uploads/{id}", taking_bytes(any(uploads::serve)))
        .route("/v1/materials/{id}/file", taking(&["download"], get(file::download)))
        .route("/v1/materials/{id}/files", taking(&[], get(slide_files::list)))
        .route("/v1/materials/{id}/files.zip", taking(&["download"], get(slide_files::download_zip)))
        .route("/v1/materials/{id}/files/{*path}", taking(&["download"], get(slide_files::download)))
        .merge(pixels::routes().route_layer(middleware::from_fn_with_state(state(), pixels::hide_label)))
        .layer(middleware::from_fn_with_state(state(), user_middleware))
        .with_state(state());
    let servers = Router::new()
        .route("/internal/v1/uploads", post(reservations_and_replicas::reserve))
        .route("/internal/v1/uploads/combined", post(reservations_and_replicas::reserve_combined))
        .route("/internal/v1/orders/due", post(orders_due))
        .route("/internal/v1/runs/{run}/{attempt}/logs/{stream}", get(run_logs::read).with_state(runs()))
        .route("/internal/v1/packages/{pipeline}/{material}", get(package_documents::read).with_state(runs()))
        .route("/internal/v1/copies/unknown", get(recovery::unknown))
        .route("/internal/v1/blobs/{id}/leaves", get(reservations_and_replicas::leaves))
        .route("/internal/v1/blobs/{id}/hashes", get(reservations_and_replicas::hashes))
        .route("/internal/v1/blobs/{id}/content", get(reservations_and_replicas::content))
        // Coordinators of version 0.9.0 ask here for images that were inspected before.
        .route("/internal/v1/blobs/{id}/inspection", get(reservations_and_replicas::content))
        .route("/internal/v1/blobs/{id}/scan", get(reservations_and_replicas::scan))
        .route("/internal/v1/blobs/{id}/verify", post(reservations_and_replicas::verify))
        .route("/internal/v1/blobs/{id}/twins", post(repeated_uploads::add_twin))
        .route("/internal/v1/blobs/{id}/contents/{len}", get(repeated_uploads::contents))
        .route("/internal/v1/blobs/{id}/files", get(slide_files::ranges))
        .route("/internal/v1/blobs/{id}/data", get(reservations_and_replicas::data))
        .route("/internal/v1/blobs/{id}/arriving", get(arriving::serve))
        .route("/internal/v1/blobs/{id}/shared/{hide}", get(shared_bytes::for_node))
        .route("/internal/v1/health", get(health))
        .merge(archives::routes(node))
        .layer(middleware::from_fn_with_state(Arc::clone(&node.requests_active), count_active))
        .with_state(state());
    let share_links =
        get(share_links::serve).layer(middleware::from_fn_with_state(Arc::clone(&node.requests_active), count_active));
    let open = Router::new()
        .route(SHARE_ROUTE, share_links)
        .route("/", get(redirect::to_coordinator))
        .route("/view/{id}", get(redirect::to_coordinator))
        .route("/openapi.json", get(redirect::to_coordinator))
        .route("/docs", get(redirect::to_coordinator))
        .route("/docs/problems", get(redirect::to_coordinator))
        .layer(middleware::from_fn_with_state(state(), rewrite_redirects))
        .route("/v1", any(passing_on::to_coordinator))
        .route("/v1/{*rest}", any(passing_on::to_coordinator))
        .route("/files/", any(passing_on::to_coordinator))
        .route("/swift/{*rest}", any(passing_on::to_coordinator))
        .route("/dicomweb/{sender}/studies", post(dicom_store::store))
        .route("/dicomweb/{sender}/studies/{study}", post(dicom_store::store))
        .route("/dicomweb/{sender}", get(dicom_store::check_sender))
        .route(relay::MARK_PATH, get(mark))
        .route("/checks/{id}", get(file::serve_to_check))
        .route("/internal/v1/identity", get(identity))
        .with_state(state());
    let owner = Arc::clone(node);
    let ready: Ready = Arc::new(move || match owner.store.id() {
        _ if owner.store.stop.is_cancelled() => Err("the node is stopping".to_owned()),
        None => Err("the node has not reached a coordinator yet".to_owned()),
        Some(_) => Ok(()),
    });
    let api = assemble(&node.auth, &node.tls, &node.metrics, ready, Routes { users, servers, open }, not_found);
    api.layer(middleware::from_fn_with_state((state(), s3::Frontend::new(node)), before_routing))
}

async fn before_routing(
    State((node, frontend)): State<(Arc<Node>, s3::Frontend)>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let is_relayed = request.headers().contains_key(original_client::PEER);
    if is_relayed {
        Box::pin(original_client::adopt(&node.auth, &mut request)).await?;
    } else if let Some(problem) = node.other_hosts.refusal(&request) {
        return Err(problem);
    } else {
        request.headers_mut().remove(original_client::RELAY);
    }
    let origin = node.origins.of(request.headers());
    let asked = AskedAddress::of(&node.auth, request.uri());
    let serve = |request| s3::serve(frontend, request, next);
    let mut response = passing_on::instead_of_redirect(&node, request, serve).await;
    // The relay follows a redirect itself.
    if !is_relayed {
        asked.withhold_account_token(&mut response);
    }
    origin.answer(response.headers_mut());
    Ok(response)
}

/// Lets a client verify that it reaches this process, before it sends a token.
async fn mark(State(node): State<Arc<Node>>) -> Response {
    let mark = key_hash(&node.store.identity.to_response().start);
    ([(header::CACHE_CONTROL, "no-store")], mark).into_response()
}

/// Lets a coordinator verify that the registered address reaches this process.
async fn identity(
    State(node): State<Arc<Node>>,
    Extension(ClientIp(caller)): Extension<ClientIp>,
) -> axum::Json<NodeIdentity> {
    let identity = &node.store.identity;
    let standing = *node.standing.lock();
    let tells_obstacle = caller.is_loopback() && standing != Standing::Registered;
    axum::Json(NodeIdentity {
        key_hash: identity.key().map(|key| key_hash(&key.0)),
        standing,
        obstacle: if tells_obstacle { node.obstacle.lock().clone() } else { None },
        ..identity.to_response()
    })
}

async fn health(State(node): State<Arc<Node>>) -> axum::Json<HealthReport> {
    let report = crate::health::report(&node.health, &node.transfers, &node.tls).await;
    axum::Json(HealthReport {
        dicom: node.dicom.backlog(),
        audit_fault: node.accesses.fault().await,
        failed_calls: node.calls.failed_calls(),
        troubled_names: names::troubled(),
        ..report
    })
}

/// Triggers an immediate heartbeat to fetch new orders.
async fn orders_due(State(node): State<Arc<Node>>) -> StatusCode {
    node.orders_due.notify_one();
    node.store.sources.poll_due.notify_one();
    StatusCode::NO_CONTENT
}

/// Counts, authorises and records a public request. These steps share a layer, because axum clones all inner layers for
/// each request in each layer.
async fn user_middleware(State(node): State<Arc<Node>>, scheme: Scheme, request: Request, next: Next) -> Response {
    let (active, rewrite) =
        (ActiveRequest::new(Arc::clone(&node.requests_active)), redirect_rewriter(&node, scheme, &request));
    let record = |request| access_recording::record(&node, request, next);
    active.until_sent(rewrite(redirect::authorise_with_coordinator(&node, request, record).await))
}

async fn rewrite_redirects(State(node): State<Arc<Node>>, scheme: Scheme, request: Request, next: Next) -> Response {
    let rewrite = redirect_rewriter(&node, scheme, &request);
    rewrite(next.run(request).await)
}

/// Rewrites a redirect to an address that the client can reach. Requests from servers keep the internal addresses.
fn redirect_rewriter<'a>(
    node: &'a Node,
    scheme: Scheme,
    request: &Request,
) -> impl FnOnce(Response) -> Response + use<'a> {
    let is_internal = request.headers().get(proxy::ADDRESSES).is_some_and(|value| value == proxy::INTERNAL);
    move |response| {
        if is_internal || !response.headers().contains_key(header::LOCATION) {
            return response;
        }
        ClientAddresses { scheme, public: node.store.locator.public_urls(), ..ClientAddresses::default() }
            .rewrite_location(response)
    }
}

async fn count_active(State(count): State<Arc<AtomicU32>>, request: Request, next: Next) -> Response {
    let active = ActiveRequest::new(count);
    active.until_sent(next.run(request).await)
}
