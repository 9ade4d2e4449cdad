//! Startup and shutdown.

use crate::{
    Config, CoordinatorError, certificate_names,
    control::{
        Control, account_maintenance, alerts::AlertMonitor, archives, audit_log, member_changes, notifications,
        protocol_upgrade, schedules, search_index::keep_search_index_current, upload_inspections,
    },
    http::{self, App},
    login::Passwords,
    raft::{self, network::Peers},
    store::folder::{DataFolder, is_unused},
};
use axum::Router;
use futures_util::future::BoxFuture;
use microtome_data_folders::mount_check::{RequireMount, missing_mount};
use microtome_incoming_http::{Auth, Metrics, OwnerOnly, Proxies, Tls, traces::Tracer};
use std::{net::SocketAddr, path::Path, sync::Arc};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// How long a coordinator that stops tries to add its last reads to the audit log.
const LAST_ENTRIES_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);
/// A relayed upload holds this much while its node is slow. It fills a line of 200 Mbit/s with a round trip of 40 ms.
const STREAM_WINDOW: u32 = 1 << 20;

/// Runs a coordinator until `stop` is cancelled. Sends the bound address to `ready` once it is listening.
///
/// The future is boxed so that it is compiled in this crate. An `async fn` is compiled again by each caller, and with the
/// caller's optimisation level.
///
/// # Errors
/// [`CoordinatorError`] if the coordinator cannot start or has to stop.
#[inline(never)]
pub fn run(
    config: Config,
    console: Router,
    stop: CancellationToken,
    ready: oneshot::Sender<SocketAddr>,
) -> BoxFuture<'static, Result<(), CoordinatorError>> {
    Box::pin(run_unboxed(config, console, stop, ready))
}

async fn run_unboxed(
    mut config: Config,
    console: Router,
    stop: CancellationToken,
    ready: oneshot::Sender<SocketAddr>,
) -> Result<(), CoordinatorError> {
    config.check()?;
    let auth = Auth::new(&config.auth).map_err(|error| CoordinatorError::Config(error.to_string()))?;
    let auth = auth.with_cluster_state();
    let listener = microtome_incoming_http::listen(&config.listen).await?;
    let bound = listener.local_addr().map_err(|error| CoordinatorError::Stopped(error.to_string()))?;
    auth.check_address(bound.ip()).map_err(CoordinatorError::Unprotected)?;
    let members = config.members(bound)?;
    let owner_only =
        OwnerOnly::unless_logins(&auth, &config.proxy, members.values()).map_err(CoordinatorError::Unprotected)?;
    let hosts = members.get(&config.id).into_iter().chain(certificate_names::configured(&config)).map(String::as_str);
    let tls = Tls::open(&config.tls, &config.auth, hosts);
    let tls = tls.map_err(|error| CoordinatorError::Config(error.to_string()))?;
    if !bound.ip().is_loopback() {
        certificate_names::add_full_name(tls.clone(), stop.clone());
    }

    let (path, id, name) = (config.data_dir.clone(), config.id, config.cluster_name.clone());
    let require_mount = config.require_mount.clone();
    let open_folder = if members.len() > 1 { DataFolder::open_or_refill } else { DataFolder::open };
    let opened = tokio::task::spawn_blocking(move || {
        check_mount(&path, require_mount.as_ref())?;
        open_folder(&path, id, &name).map_err(CoordinatorError::from)
    });
    let opened = opened.await;
    let (folder, _lock) = opened.map_err(|error| CoordinatorError::Stopped(error.to_string()))??;
    let folder = Arc::new(folder);
    let peers = Peers::new(id, members, folder.cluster(), config.raft.protocol, auth.clone(), tls.clone());
    let peers = Arc::new(peers.map_err(CoordinatorError::Stopped)?);
    let group = Arc::new(raft::open(Arc::clone(&folder), peers, config.raft).await?);
    group.check_protocol()?;
    config.alerts.protection = crate::protection::check(&config, &group)?;
    let control = Arc::new(Control::new(Arc::clone(&group), Arc::clone(&folder), &config));
    let passwords = Arc::new(Passwords::new());
    let first_password = config.first_password.clone();
    let proxies = Proxies::new(&config.proxy);
    let sender = notifications::NotificationSender::new(&config, config.page_url(&group));
    let alerts = AlertMonitor::new(Arc::clone(&control), config.clone(), auth.clone(), Arc::clone(&sender));

    let cleanup_settings = account_maintenance::AccountCleanup::new(&config, &control);
    let metrics = Metrics::default();
    let tracer = Tracer::new(config.traces.as_ref(), "coordinator", &format!("coordinator {id}"), &metrics);
    let app = App::new(
        Arc::clone(&group),
        Arc::clone(&control),
        auth.clone(),
        tls.clone(),
        config.clone(),
        Arc::clone(&passwords),
        Arc::clone(&alerts),
    );
    let app = Arc::new(app.map_err(|error| CoordinatorError::Config(error.to_string()))?);
    let router = http::router(&app, &metrics, &tracer, console);
    let (serving, leading) = (CancellationToken::new(), CancellationToken::new());
    keep_search_index_current(&control, serving.clone());
    let acceptor = tls.acceptor().map(|acceptor| acceptor.with_stream_window(STREAM_WINDOW));
    let serve = microtome_incoming_http::serve(listener, acceptor, proxies, owner_only, None, router, serving.clone());
    let server = tokio::spawn(serve);
    let exporter = tokio::spawn(tracer.export(serving.clone()));
    let leader = tokio::spawn(Arc::clone(&control).run(leading.clone()));
    let alerting = tokio::spawn(alerts.run(leading.clone()));
    let archiving = tokio::spawn(archives::run(Arc::clone(&control), config.archives.clone(), leading.clone()));
    let auditing = tokio::spawn(audit_log::run(
        Arc::clone(&control),
        config.audit_entries_max,
        config.population,
        leading.clone(),
    ));
    let notifier = tokio::spawn(notifications::send(Arc::clone(&control), sender, leading.clone()));
    let scheduling = tokio::spawn(schedules::run(Arc::clone(&control), leading.clone()));
    let feeding = tokio::spawn(Arc::clone(&app).continue_batches(leading.clone()));
    let inspecting = tokio::spawn(upload_inspections::run(Arc::clone(&control), leading.clone()));
    let first = account_maintenance::ensure_first_user(
        Arc::clone(&group),
        Arc::clone(&folder),
        first_password,
        auth.clone(),
        passwords,
        leading.clone(),
    );
    let first = tokio::spawn(first);
    let cleanup = tokio::spawn(account_maintenance::clean_up(
        Arc::clone(&control),
        Arc::clone(&group),
        cleanup_settings,
        leading.clone(),
    ));
    let revoked = tokio::spawn(account_maintenance::follow_revoked(Arc::clone(&group), auth.clone(), serving.clone()));
    let recording = tokio::spawn(Arc::clone(&app).record_reads_regularly(serving.clone()));
    let keys = tokio::spawn(auth.refresh_keys(serving.clone()));
    let certificates = tokio::spawn(tls.watch_files(serving.clone()));
    let upgrader = tokio::spawn(protocol_upgrade::raise(Arc::clone(&control), leading.clone()));
    let changing_members = tokio::spawn(member_changes::finish(Arc::clone(&control), leading.clone()));
    tracing::info!(coordinator = id, address = %bound, "listening");
    let _ = ready.send(bound);

    let result = tokio::select! {
        () = stop.cancelled() => Ok(()),
        result = join_and_monitor(&group) => result,
        never = Box::pin(group.call_peers()) => match never {},
    };
    let _ = tokio::time::timeout(LAST_ENTRIES_TIMEOUT, app.record_all_reads()).await;
    // Transfer leadership while the server still accepts raft messages.
    group.stop().await;
    leading.cancel();
    serving.cancel();
    let _ = tokio::join!(
        server,
        exporter,
        leader,
        alerting,
        archiving,
        auditing,
        recording,
        notifier,
        scheduling,
        feeding,
        inspecting,
        upgrader,
        changing_members,
        keys,
        certificates,
        first,
        cleanup,
        revoked
    );
    result
}

/// Rejects a data folder whose required disk is not mounted. Also rejects an empty folder if the machine is configured
/// to mount a disk there, because a new cluster would be created on the system disk. Blocks.
fn check_mount(path: &Path, require: Option<&RequireMount>) -> Result<(), CoordinatorError> {
    if let Some(require) = require {
        return require.check(path).map_err(CoordinatorError::NotInitialised);
    }
    match missing_mount(path).filter(|_| is_unused(path).unwrap_or(true)) {
        Some(missing) => Err(CoordinatorError::NotInitialised(format!(
            "the data folder {} is empty, and {missing}: mount it, or set 'require_mount = false' for this \
             coordinator to store its data on the system disk",
            path.display()
        ))),
        None => Ok(()),
    }
}

/// Joins the raft group and returns when raft fails.
async fn join_and_monitor(group: &raft::RaftGroup) -> Result<(), CoordinatorError> {
    group.wait_until_old_coordinators_stop().await;
    group.bootstrap().await?;
    let failure = tokio::select! {
        failure = group.failed() => failure,
        never = group.exchange_heartbeats() => match never {},
        never = group.replace_failed_leaders() => match never {},
        never = Box::pin(group.migrate()) => match never {},
        never = group.save_state_regularly() => match never {},
        never = Box::pin(group.rewrite_after_erasures()) => match never {},
        Err(unusable) = group.watch_store() => return Err(unusable),
        outgrown = group.wait_until_too_old() => return Err(outgrown),
    };
    Err(match group.fault() {
        Some(fault) => fault.into(),
        None => CoordinatorError::Stopped(failure.to_string()),
    })
}
