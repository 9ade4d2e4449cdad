//! axum's function middleware, made cheap to nest.
//!
//! For each request, every layer of axum clones all layers inside it. Seven layers cost a tenth of a coordinator's time
//! for a write. Here the inner layers are shared, so a clone ends at the next one.

use axum::{
    extract::Request,
    middleware::FromFnLayer,
    response::Response,
    routing::{Route, future::RouteFuture},
};
use std::{
    convert::Infallible,
    sync::Arc,
    task::{Context, Poll},
};
use tower::{Layer, Service};

/// Like [`axum::middleware::from_fn`].
pub fn from_fn<F, T>(function: F) -> (FromFnLayer<F, (), T>, ShareRoute) {
    from_fn_with_state((), function)
}

/// Like [`axum::middleware::from_fn_with_state`].
pub fn from_fn_with_state<F, S, T>(state: S, function: F) -> (FromFnLayer<F, S, T>, ShareRoute) {
    (axum::middleware::from_fn_with_state(state, function), ShareRoute)
}

/// The layer that makes a [`SharedRoute`].
#[derive(Debug, Clone, Copy)]
pub struct ShareRoute;

/// A route whose clones share its layers.
#[derive(Debug, Clone)]
pub struct SharedRoute(Arc<Route>);

impl Layer<Route> for ShareRoute {
    type Service = SharedRoute;

    fn layer(&self, route: Route) -> SharedRoute {
        SharedRoute(Arc::new(route))
    }
}

impl Service<Request> for SharedRoute {
    type Response = Response;
    type Error = Infallible;
    type Future = RouteFuture<Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request) -> Self::Future {
        Route::clone(&self.0).call(request)
    }
}
