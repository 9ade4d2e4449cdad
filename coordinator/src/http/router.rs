//! Builds the router from the declared operations.

use super::{
    App, access,
    leader_forwarding::{self, Forwarding},
    metrics,
    openapi::{self, route_declaration::Operation, tags},
};
use crate::http::{
    access::Requires,
    compute::{pipelines, tes},
    laboratory::{shares, sources::node_calls},
    safekeeping::{
        audit::{
            self,
            clinical_data::{self, Gives},
        },
        recovery,
    },
    storage::{
        internal::{self, raft},
        materials::former_ids,
        relay, s3,
        spaces::{migrated_url_redirects, put_file},
        swift, uploads,
    },
};
use axum::{
    Router,
    extract::Request,
    http::{HeaderValue, Method, Uri, header},
    middleware::Next,
    response::Response,
    routing::{MethodRouter, get, post},
};
use microtome_incoming_http::{
    Metrics, declared_parts,
    middleware::{from_fn, from_fn_with_state},
    routes::{Routes, assemble},
    traces::Tracer,
};
use microtome_proto::internal::{SHARE_ROUTE, relay::CHECK_PATH};
use std::{collections::BTreeSet, sync::Arc};

pub(crate) fn router(app: &Arc<App>, metrics: &Metrics, tracer: &Tracer, console: Router) -> Router {
    let (mut users, mut open) = (Router::new(), internal::join::routes());
    let admission = with_forwarding(app, post(internal::admission::admit), Forwarding::Buffered);
    open = open.route(
        "/internal/v1/admissions",
        admission.route_layer(from_fn_with_state(app.tls.clone(), microtome_incoming_http::tls::require_tls)),
    );
    open = open.route(CHECK_PATH, get(relay::check_mark));
    let mut routed = BTreeSet::new();
    for operation in tags::all().into_iter().flat_map(|tag| tag.operations) {
        let declared = Arc::new(operation.declared_parts());
        let Operation { handler: Some((required, handler)), method, router_path, forwarding, gives, .. } = operation
        else {
            continue;
        };
        // The route for GET also serves HEAD.
        if !routed.insert((router_path, if method == "head" { "get" } else { method })) {
            continue;
        }
        let mut route = with_forwarding(app, with_guard(app, handler, required, gives), forwarding);
        // Outside `/v1` are the addresses of other protocols, to which viewers append what they like.
        if router_path.starts_with("/v1") {
            route = route.route_layer(from_fn_with_state(declared, declared_parts::refuse_others));
        }
        match required {
            Requires::Nothing => open = open.route(router_path, route),
            _ => users = users.route(router_path, route),
        }
    }
    for (path, required, handler) in tes::routes() {
        let route = with_guard(app, handler, required, Gives::Names);
        users = users.route(path, with_forwarding(app, route, Forwarding::Buffered));
    }
    let links = with_forwarding(app, with_record(app, get(shares::links::serve)), Forwarding::Buffered);
    let open = open.route(
        SHARE_ROUTE,
        links.route_layer(from_fn_with_state(Arc::clone(app), shares::follower_redirects::redirect)),
    );
    let [users, open] = [users, open].map(|routes| routes.layer(from_fn(no_store)).with_state(Arc::clone(app)));
    let console = console.layer(from_fn_with_state(app.tls.clone(), microtome_incoming_http::tls::redirect_page));
    let open = open.merge(console).merge(openapi::routes(app.auth.is_on(), app.config.proxy.base_path()));
    metrics::register(metrics, app);
    let (ready_app, fallback_app) = (Arc::clone(app), Arc::clone(app));
    let ready = Arc::new(move || ready_app.ready());
    let fallback =
        move |method: Method, uri: Uri| migrated_url_redirects::redirect(Arc::clone(&fallback_app), method, uri);
    let api =
        assemble(&app.auth, &app.tls, metrics, ready, Routes { users, servers: internal_routes(app), open }, fallback);
    let all = swift::routes(api.clone(), Arc::clone(&app.group)).route_layer(from_fn(no_store)).merge(api);
    Router::new()
        .fallback_service(tracer.instrument(all))
        .layer(from_fn_with_state(Arc::clone(app), former_ids::follow))
        .layer(from_fn_with_state(Arc::clone(app), relay::middleware))
}

type Route = MethodRouter<Arc<App>>;

fn with_guard(app: &Arc<App>, route: Route, required: Requires, gives: Gives) -> Route {
    let route = match gives {
        Gives::Always(action) => {
            route.route_layer(from_fn_with_state((Arc::clone(app), action), clinical_data::record))
        }
        Gives::Nothing | Gives::Names | Gives::Recorded => route,
    };
    let route = with_record(app, route);
    match required {
        Requires::Nothing => route,
        _ => route.route_layer(from_fn_with_state((Arc::clone(app), required), access::guard)),
    }
}

fn with_record(app: &Arc<App>, route: Route) -> Route {
    route.route_layer(from_fn_with_state(Arc::clone(app), audit::read_log::record_first))
}

fn with_forwarding(app: &Arc<App>, route: Route, forwarding: Forwarding) -> Route {
    let buffered =
        |route: Route| route.route_layer(from_fn_with_state(Arc::clone(app), leader_forwarding::forward_to_leader));
    let app = Arc::clone(app);
    match forwarding {
        Forwarding::Buffered => buffered(route),
        Forwarding::Streaming => route.route_layer(from_fn_with_state(app, leader_forwarding::forward_stream)),
        Forwarding::WithoutBody => route.route_layer(from_fn_with_state(app, leader_forwarding::forward_without_body)),
        Forwarding::TusCreation => {
            buffered(route).route_layer(from_fn_with_state(app, uploads::handlers::tus_middleware))
        }
        Forwarding::FileUpload => buffered(route).route_layer(from_fn_with_state(app, put_file::with_bytes)),
        Forwarding::PackageUpload => {
            buffered(route).route_layer(from_fn_with_state(app, pipelines::handlers::with_package))
        }
        Forwarding::None => route,
    }
}

/// Routes that only servers call. They are not part of the public description.
fn internal_routes(app: &Arc<App>) -> Router {
    Router::new()
        .route("/internal/v1/nodes", post(internal::registration::register))
        .route("/internal/v1/nodes/{id}/inventory/begin", post(internal::inventories::begin_inventory))
        .route("/internal/v1/nodes/{id}/inventory", post(internal::inventories::inventory))
        .route("/internal/v1/nodes/{id}/heartbeat", post(internal::heartbeats::heartbeat))
        .route("/internal/v1/nodes/{id}/descriptions", post(recovery::handlers::descriptions))
        .route("/internal/v1/nodes/{id}/replicas", post(internal::replica_reports::replicas))
        .route("/internal/v1/nodes/{id}/replicas/{material}", post(internal::replica_reports::replica))
        .route("/internal/v1/nodes/{id}/runs/{run}", post(internal::run_reports::run))
        .route("/internal/v1/materials/{id}", get(internal::material_lookups::locate))
        .route("/internal/v1/materials/{id}/reader", post(internal::material_lookups::reader))
        .route("/internal/v1/materials/{id}/token", post(internal::material_lookups::token))
        .route("/internal/v1/s3", post(s3::execute))
        .route("/internal/v1/s3/combined", post(s3::execute_combined))
        .route("/internal/v1/shares/resolve", post(shares::links::resolve))
        .route("/internal/v1/accesses", post(audit::handlers::record_accesses))
        .route("/internal/v1/nodes/{id}/credential", post(internal::node_credentials::renew))
        .route("/internal/v1/nodes/{id}/sources", post(node_calls::answer))
        .route("/internal/v1/nodes/{id}/tickets", post(internal::node_credentials::ticket))
        .route("/internal/v1/materials/{id}/redirect", post(internal::node_credentials::redirect_token))
        .route("/internal/v1/join/uses", post(internal::join::record_use))
        .route_layer(from_fn_with_state(Arc::clone(app), internal::node_credentials::guard))
        .route_layer(from_fn_with_state(Arc::clone(app), leader_forwarding::forward_to_leader))
        .route("/internal/v1/nodes/{id}/confirmations", post(internal::node_credentials::confirm))
        .route("/internal/v1/health", get(internal::health))
        .route(audit::read_log::HAND_IN_PATH, post(audit::read_log::take_handed_in))
        .merge(raft::routes())
        .with_state(Arc::clone(app))
}

/// Adds `Cache-Control: no-store` unless the handler has set the header.
async fn no_store(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    response.headers_mut().entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::people::access::Action;
    use std::collections::BTreeMap;

    #[test]
    fn operations_that_share_a_route_agree_on_permission_and_forwarding() {
        let mut routes = BTreeMap::new();
        for operation in tags::all().into_iter().flat_map(|tag| tag.operations) {
            let declared = (operation.handler.map(|(required, _)| required), operation.forwarding);
            let route = (operation.router_path, operation.method.replace("head", "get"));
            assert_eq!(*routes.entry(route).or_insert(declared), declared, "{}", operation.id);
        }
    }

    #[test]
    fn operations_that_share_a_route_under_v1_take_the_same_parameters() {
        let mut routes = BTreeMap::new();
        let operations = tags::all().into_iter().flat_map(|tag| tag.operations);
        for operation in operations.filter(|operation| operation.path.starts_with("/v1")) {
            let route = (operation.router_path, operation.method.replace("head", "get"));
            let parameters = operation.declared_parts().parameters;
            assert_eq!(*routes.entry(route).or_insert(parameters.clone()), parameters, "{}", operation.id);
        }
    }

    #[test]
    fn only_administrators_manage_users_and_servers() {
        for operation in tags::all().into_iter().flat_map(|tag| tag.operations) {
            let is_under = |prefixes: &[&str]| prefixes.iter().any(|prefix| operation.path.starts_with(prefix));
            let expected = match (operation.method, operation.id) {
                (
                    _,
                    "listUsers" | "holdMaterial" | "listSites" | "forgetSite" | "showWebhookSecret" | "testServices",
                ) => true,
                _ if is_under(&[
                    "/v1/admission-keys",
                    "/v1/sources",
                    "/v1/standby",
                    "/v1/conflicts",
                    "/v1/erasures",
                    "/v1/holds",
                    "/v1/users/{id}/leftovers",
                    "/v1/materials/{id}/refill",
                ]) =>
                {
                    true
                }
                (_, "endSession" | "showRestoreState" | "showBandwidth") => false,
                ("get", _) => is_under(&["/v1/alerts", "/v1/audit", "/v1/cluster/", "/v1/recovery"]),
                _ => is_under(&["/v1/cluster", "/v1/coordinators", "/v1/nodes", "/v1/recovery", "/v1/users"]),
            };
            assert_eq!(
                matches!(operation.handler, Some((Requires::Cluster(Action::Administer), _))),
                expected,
                "{}",
                operation.id
            );
        }
    }
}
