//! Declares what a route under `/v1` reads. The names are those of the API description, which coordinators go by.

use crate::node::Node;
use axum::routing::MethodRouter;
use microtome_incoming_http::{
    declared_parts::{DeclaredBody, DeclaredParts, refuse_others},
    middleware::from_fn_with_state,
};
use std::sync::Arc;

type Route = MethodRouter<Arc<Node>>;

/// A coordinator passes the query of a file's `PUT` on with the bytes, after it has obeyed it.
const PASSED_ON_WITH_BYTES: [&str; 6] = ["population", "expires_in_s", "idle_expires_in_s", "node", "zone", "label"];

/// Refuses a body, and other parameters than these.
pub(super) fn taking(parameters: &[&str], route: Route) -> Route {
    declare(parameters, DeclaredBody::None, route)
}

/// For the address of an upload.
pub(super) fn taking_bytes(route: Route) -> Route {
    declare(&PASSED_ON_WITH_BYTES, DeclaredBody::Bytes, route)
}

fn declare(parameters: &[&str], body: DeclaredBody, route: Route) -> Route {
    let parameters = parameters.iter().copied().map(str::to_owned).collect();
    let declared = Arc::new(DeclaredParts { parameters, repeatable: Vec::new(), body });
    route.layer(from_fn_with_state(declared, refuse_others))
}
