//! The coordinator's HTTP API.
//!
//! This module contains the routes, input validation and error messages. It leaves state and decisions to `control` and
//! `raft`.
//!
//! Any coordinator accepts any request and forwards it to the leader if necessary (see [`leader`]).

mod access;
mod activity;
mod addresses;
mod audit;
mod backup;
mod batches;
mod cases;
mod check;
mod cluster;
mod condition;
mod dedup;
mod destination;
mod events;
mod files;
mod internal;
mod invitations;
mod key_locks;
mod leader;
mod legacy_urls;
mod login;
mod logs;
mod maintenance;
mod materials;
mod me;
mod metrics;
mod nodes;
mod openapi;
mod pipelines;
mod public_urls;
mod raft;
mod recovery;
mod redirects;
mod registration;
mod runs;
mod schedules;
mod spaces;
mod storage_options;
mod swift;
mod teams;
mod tokens;
mod unicode;
mod upload_proxy;
mod uploads;
mod users;

use crate::{
    Config,
    control::{Control, unreadable},
    core::{
        present::{ClusterSnapshot, PresentError},
        state_reader::StateError,
    },
    login::{AttemptLimiter, Passwords},
    raft::RaftGroup,
};
use axum::{
    Router,
    extract::Request,
    http::{HeaderValue, Method, Uri, header},
    middleware::{self, Next},
    response::Response,
    routing::{delete, get, post, put},
};
use microtome_proto::Problem;
use microtome_server::{Auth, Metrics, Tls, routes::assemble};
use parking_lot::Mutex;
use std::sync::Arc;

/// State shared by all handlers.
pub(crate) struct App {
    group: Arc<RaftGroup>,
    control: Arc<Control>,
    auth: Auth,
    tls: Tls,
    config: Config,
    key_locks: key_locks::KeyLocks,
    passwords: Arc<Passwords>,
    attempts: Mutex<AttemptLimiter>,
    registrations: registration::Registrations,
    activity_writes: activity::ActivityWrites,
    public_urls: public_urls::PublicUrls,
}

/// Extractor for [`App`].
type Shared = axum::extract::State<Arc<App>>;

impl App {
    pub(crate) fn new(
        group: Arc<RaftGroup>,
        control: Arc<Control>,
        (auth, tls): (Auth, Tls),
        config: Config,
        passwords: Arc<Passwords>,
    ) -> Self {
        let registrations = registration::Registrations::new(&config);
        Self {
            group,
            control,
            auth,
            tls,
            config,
            key_locks: key_locks::KeyLocks::default(),
            passwords,
            attempts: Mutex::default(),
            registrations,
            activity_writes: activity::ActivityWrites::default(),
            public_urls: public_urls::PublicUrls::default(),
        }
    }

    /// Performs a linearizable read, which sees every write acknowledged before the call.
    async fn read<T, E: Into<PresentError>>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, E>,
    ) -> Result<T, Problem> {
        self.group.linearize().await?;
        self.read_local(read)
    }

    /// Performs an expensive linearizable read on a blocking thread.
    async fn scan<T: Send + 'static>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, StateError> + Send + 'static,
    ) -> Result<T, Problem> {
        self.group.linearize().await?;
        self.control.scan(read).await.map_err(|error| unreadable(&error))
    }

    /// Reads the locally applied state, which may be stale.
    fn read_local<T, E: Into<PresentError>>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, E>,
    ) -> Result<T, Problem> {
        self.control.with_snapshot(read).map_err(|error| match error.into() {
            PresentError::State(error) => unreadable(&error),
            PresentError::Query(problem) => *problem,
        })
    }

    /// Explains why the cluster does not exist yet.
    fn uninitialised_reason(&self) -> String {
        self.control.init_blocker().unwrap_or_else(|| "the cluster is being initialised".to_owned())
    }

    fn ready(&self) -> Result<(), String> {
        if !self.group.is_participating() {
            return Err("waiting for the other coordinators to start".to_owned());
        }
        if let Some(reason) = self.group.no_quorum_reason() {
            return Err(reason.to_owned());
        }
        match self.group.peers().cluster() {
            Some(_) => Ok(()),
            None => Err(self.uninitialised_reason()),
        }
    }
}

/// Builds the router with all routes.
pub(crate) fn router(app: &Arc<App>, metrics: &Metrics, console: Router) -> Router {
    let lead = middleware::from_fn_with_state(Arc::clone(app), leader::forward_to_leader);
    let guard = middleware::from_fn_with_state(Arc::clone(app), access::guard);
    let leader_routes = Router::new()
        .route("/v1/materials", get(materials::list).post(materials::create))
        .route("/v1/materials/{id}", get(materials::show).patch(materials::update).delete(materials::delete))
        .route("/v1/materials/{id}/tokens", post(tokens::create))
        .route("/v1/spaces", get(spaces::list))
        .route("/v1/spaces/{space}", get(spaces::show).put(spaces::put).patch(spaces::patch).delete(spaces::delete))
        .route("/v1/spaces/{space}/files", get(files::list))
        .route("/v1/spaces/{space}/arrivals", post(spaces::notify_arrival))
        .route("/v1/nodes", get(nodes::list))
        .route("/v1/nodes/candidates", get(nodes::candidates))
        .route("/v1/nodes/{id}", get(nodes::show))
        .route("/v1/nodes/{id}/maintenance", post(maintenance::start).delete(maintenance::end))
        .route("/v1/nodes/{id}/{act}", post(nodes::operate))
        .route("/v1/cluster", get(cluster::show))
        .route("/v1/coordinators", post(cluster::add_coordinator))
        .route("/v1/coordinators/{id}", delete(cluster::remove_coordinator))
        .route("/v1/cluster/rebalance", post(cluster::rebalance).delete(cluster::cancel_rebalance))
        .route("/v1/logout", post(me::logout))
        .route("/v1/me", get(me::show).patch(me::update))
        .route("/v1/me/password", put(me::change_password))
        .route("/v1/tokens/revoke", post(tokens::revoke))
        .route("/v1/users", get(users::list).post(users::create))
        .route("/v1/users/{id}", get(users::show).patch(users::update).delete(users::delete))
        .route("/v1/users/{id}/tokens", post(users::create_token))
        .route("/v1/users/{id}/sessions", get(users::sessions))
        .route("/v1/users/{id}/sessions/{session}", delete(users::end_session))
        .route("/v1/teams", get(teams::list).post(teams::create))
        .route("/v1/teams/{id}", get(teams::show).patch(teams::update).delete(teams::delete))
        .route("/v1/teams/{id}/members/{user}", put(teams::set_member).delete(teams::remove_member))
        .route("/v1/cases", get(cases::list).post(cases::create))
        .route("/v1/cases/{id}", get(cases::show).patch(cases::update).delete(cases::delete))
        .route("/v1/cases/{id}/materials", get(cases::materials))
        .route("/v1/audit", get(audit::list))
        .merge(invitations::routes())
        .route("/v1/recovery", get(recovery::list).post(recovery::recover))
        .route("/v1/runs", get(runs::list).post(runs::create))
        .route("/v1/runs/{id}", get(runs::show))
        .route("/v1/runs/{id}/outputs", get(runs::outputs))
        .route("/v1/runs/{id}/pause", post(runs::pause))
        .route("/v1/runs/{id}/resume", post(runs::resume))
        .route("/v1/runs/{id}/cancel", post(runs::cancel))
        .route("/v1/batches", get(batches::list).post(batches::create))
        .route("/v1/batches/{id}", get(batches::show))
        .route("/v1/batches/{id}/runs", get(batches::runs))
        .route("/v1/batches/{id}/cancel", post(batches::cancel))
        .route("/v1/schedules", get(schedules::list).post(schedules::create))
        .route("/v1/schedules/{id}", get(schedules::show).patch(schedules::update).delete(schedules::delete))
        .route("/v1/schedules/{id}/run", post(schedules::run))
        .route("/v1/pipelines/{id}", get(pipelines::show).delete(pipelines::remove))
        .route("/v1/materials/{id}/file", get(redirects::material))
        .route("/v1/materials/{id}/slide", get(redirects::material))
        .route("/v1/materials/{id}/icc", get(redirects::material))
        .route("/v1/materials/{id}/associated/{name}", get(redirects::associated))
        .route("/tiles/{id}/{*rest}", get(redirects::tile))
        .route("/dzi/{name}", get(redirects::deep_zoom))
        .route("/dzi/{name}/{*rest}", get(redirects::deep_zoom_tile))
        .route("/iiif/{version}/{id}", get(redirects::iiif))
        .route("/iiif/{version}/{id}/{*rest}", get(redirects::iiif_rest))
        .route("/regions/{id}", get(redirects::material))
        .route_layer(guard.clone())
        .route_layer(lead.clone());
    // Runs before forwarding, so that upload data in the request is not sent to the leader.
    let tus = middleware::from_fn_with_state(Arc::clone(app), uploads::tus_middleware);
    let created = Router::new().route("/v1/uploads", post(uploads::create));
    // The creation URL used by clients of tusd and goup.
    let created = created.route("/files/", post(uploads::create));
    let created = created.route_layer(guard.clone()).route_layer(lead.clone()).route_layer(tus);
    let with_bytes = middleware::from_fn_with_state(Arc::clone(app), files::with_bytes);
    let files = get(files::read).put(files::create).delete(files::delete);
    let files = Router::new().route("/v1/spaces/{space}/files/{*key}", files);
    let files = files.route_layer(guard.clone()).route_layer(lead.clone()).route_layer(with_bytes);
    let with_package = middleware::from_fn_with_state(Arc::clone(app), pipelines::with_package);
    let pipelines = Router::new().route("/v1/pipelines", get(pipelines::list).post(pipelines::install));
    let pipelines = pipelines.route_layer(guard.clone()).route_layer(lead.clone()).route_layer(with_package);
    let lead_stream = middleware::from_fn_with_state(Arc::clone(app), leader::forward_stream);
    let streams = Router::new()
        .route("/v1/events", get(events::listen))
        .route("/v1/cluster/backup", get(backup::show))
        .route("/v1/runs/{id}/logs/{stream}", get(logs::show))
        .route("/v1/pipelines/{id}/documents/{*path}", get(pipelines::document))
        .route_layer(guard.clone())
        .route_layer(lead_stream);
    let unread = middleware::from_fn_with_state(Arc::clone(app), leader::forward_without_body);
    // tus discovery needs no user, and does not read the cluster state.
    let tus_methods = get(redirects::upload).post(redirects::upload).patch(redirects::upload).delete(redirects::upload);
    let redirected = Router::new().route("/v1/uploads/{id}", tus_methods.route_layer(unread).options(uploads::options));
    let users = Router::new()
        .route("/v1/uploads", axum::routing::options(uploads::options))
        .route("/files/", axum::routing::options(uploads::options))
        .route_layer(guard)
        .merge(leader_routes)
        .merge(created)
        .merge(files)
        .merge(pipelines)
        .merge(streams)
        .merge(redirected)
        .layer(middleware::from_fn(no_store))
        .with_state(Arc::clone(app));
    // Login routes require no token.
    let open = Router::new()
        .route("/v1/login", post(login::login))
        .route("/v1/login/refresh", post(login::refresh))
        .route_layer(lead.clone())
        .layer(middleware::from_fn(no_store))
        .with_state(Arc::clone(app))
        .merge(registration::routes(app))
        .merge(console);
    let servers = Router::new()
        .route("/internal/v1/nodes", post(internal::register))
        .route("/internal/v1/nodes/{id}/inventory/begin", post(internal::begin_inventory))
        .route("/internal/v1/nodes/{id}/inventory", post(internal::inventory))
        .route("/internal/v1/nodes/{id}/heartbeat", post(internal::heartbeat))
        .route("/internal/v1/nodes/{id}/descriptions", post(recovery::descriptions))
        .route("/internal/v1/nodes/{id}/replicas/{material}", post(internal::replica))
        .route("/internal/v1/nodes/{id}/runs/{run}", post(internal::run))
        .route("/internal/v1/materials/{id}", get(internal::locate))
        .route("/internal/v1/materials/{id}/reader", post(internal::reader))
        .route_layer(lead)
        .merge(raft::routes())
        .with_state(Arc::clone(app));
    metrics::register(metrics, app);
    let ready_app = Arc::clone(app);
    let open = open.merge(openapi::routes(app.auth.is_on()));
    let former = Arc::clone(app);
    let fallback = move |method: Method, uri: Uri| legacy_urls::redirect(Arc::clone(&former), method, uri);
    let api =
        assemble((&app.auth, &app.tls), metrics, Arc::new(move || ready_app.ready()), users, servers, open, fallback);
    swift::routes(api.clone(), Arc::clone(&app.group)).merge(api)
}

/// Adds `Cache-Control: no-store` unless the handler has set the header.
async fn no_store(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    response.headers_mut().entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}
