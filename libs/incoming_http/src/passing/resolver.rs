//! Gives hyper the [names](microtome_outgoing_http::names) that this process knows.

use futures_util::future::BoxFuture;
use hyper_util::client::legacy::connect::dns::Name;
use microtome_outgoing_http::names::{self, LookupFailed};
use std::{
    net::SocketAddr,
    task::{Context, Poll},
    vec,
};

#[derive(Clone, Copy)]
pub(super) struct Resolver;

impl tower::Service<Name> for Resolver {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = LookupFailed;
    type Future = BoxFuture<'static, Result<Self::Response, LookupFailed>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), LookupFailed>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        Box::pin(async move { Ok(names::resolve(name.as_str()).await?.into_iter()) })
    }
}
