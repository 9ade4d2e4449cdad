//! One type for all handlers. axum wraps a handler in several services, and compiling those for each route's own type
//! would take a third of this crate's build.

use crate::http::App;
use axum::{extract::Request, handler::Handler, response::Response};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// What axum makes of any async function, so erasing a handler adds no allocation to a request.
pub(super) type ResponseFuture = BoxFuture<'static, Response>;

#[derive(Clone)]
pub(super) struct ErasedHandler(Arc<dyn Fn(Request, Arc<App>) -> ResponseFuture + Send + Sync>);

impl ErasedHandler {
    pub(super) fn new<T>(handler: impl Handler<T, Arc<App>, Future = ResponseFuture>) -> Self {
        Self(Arc::new(move |request, app| handler.clone().call(request, app)))
    }
}

impl Handler<(), Arc<App>> for ErasedHandler {
    type Future = ResponseFuture;

    fn call(self, request: Request, app: Arc<App>) -> ResponseFuture {
        (self.0)(request, app)
    }
}
