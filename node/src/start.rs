//! Starting and stopping a node.

use crate::{
    access::{
        access_log::{self, AccessLog},
        grant_cache::GrantCache,
    },
    agent::{Agent, RegistrationInfo, admission::Admission, disk_care},
    archive::Archives,
    config::Config,
    dicom_receiver::{self, Inbox},
    error::NodeError,
    health::HealthChecks,
    http,
    node::Node,
    pixels::{PixelEngine, PixelLimits},
    replicas::{
        background_repair::{self, RemoteReplicas},
        journal_flush,
        material_locator::Locator,
        scrub::{self, Scrub},
        store::ReplicaStore,
        surplus,
        tickets::Tickets,
    },
    runs::RunExecutor,
    source_upkeep,
    sources::Sources,
    spawn_helpers,
    storage::{
        blobs::RepairContext,
        data_folders::{DataFolders, OpenedFolders},
        disk_set::Blobs,
        incoming::IncomingReplica,
        read_activity::ReadActivity,
        roll_call::RollCall,
    },
    transfers::{Transfers, clone::Clones, upload::Uploads, upload_check::UploadChecker},
};
use futures_util::future::{BoxFuture, join_all};
use microtome_client::{BandwidthLimit, Client, TlsConfig};
use microtome_incoming_http::{
    Auth, CallCombiner, Metrics, OwnerOnly, Proxies, Tls,
    cors::AllowedOrigins,
    listen,
    passing::Connections,
    raise_open_files_max, serve,
    tls::Peer,
    traces::{Tracer, trace_parent},
};
use microtome_outgoing_http::CallLog;
use microtome_proto::internal::node_credentials::UNPROTECTED_LABEL;
use parking_lot::Mutex;
use std::{
    io,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
    time::{Duration, Instant},
};
use tokio::{runtime::Handle, sync::oneshot, time::timeout};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// File descriptors per open replica: the data file and the leaves.
const FILES_PER_REPLICA: u64 = 2;
/// Lower and upper limit on the size of the open replica cache.
const OPEN_REPLICAS: (u64, u64) = (16, 8192);
/// Time that uploads, clones and runs get at shutdown to persist their progress.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(15);
/// The same after the home has failed, where some tasks may never end.
const RESTART_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs a node until `stop` is cancelled. Sends the bound address to `ready` once it listens. The node serves its
/// replicas even if no coordinator is reachable.
///
/// The future is boxed so that it is compiled in this crate. An `async fn` is compiled again by each caller, and with the
/// caller's optimisation level.
///
/// # Errors
/// Fails if the node cannot start or must stop.
#[inline(never)]
pub fn run(
    config: Config,
    stop: CancellationToken,
    ready: oneshot::Sender<SocketAddr>,
) -> BoxFuture<'static, Result<(), NodeError>> {
    Box::pin(run_unboxed(config, stop, ready))
}

/// Starts again in the same process when the home is gone, because a thread that waits for a disk keeps `exec` from ending it.
async fn run_unboxed(
    mut config: Config,
    stop: CancellationToken,
    ready: oneshot::Sender<SocketAddr>,
) -> Result<(), NodeError> {
    let mut ready = Some(ready);
    let mut hanging = Vec::new();
    loop {
        match Box::pin(run_with_one_home(config.clone(), &stop, ready.take(), &mut hanging)).await {
            Err(gone @ NodeError::HomeGone(_)) => tracing::warn!("{gone}"),
            ended => return ended,
        }
        if let Some(listed) = config.folder.reloads.as_mut().map(|reloads| reloads.borrow_and_update().clone()) {
            config.set_data_folders(&listed);
        }
    }
}

/// `hanging` has the former home, if there is no use in trying it.
async fn run_with_one_home(
    mut config: Config,
    stop: &CancellationToken,
    ready: Option<oneshot::Sender<SocketAddr>>,
    hanging: &mut Vec<PathBuf>,
) -> Result<(), NodeError> {
    let folders = config.data_folders();
    let known = std::mem::take(hanging);
    let listed = tokio::task::spawn_blocking(move || RollCall::for_start(&folders, known)).await;
    let listed = listed.map_err(|error| NodeError::Config(error.to_string()))?;
    config.set_data_folders(&listed.answering);
    config.check()?;

    let listener = listen(&config.listen).await?;
    let folder_error = |cause| NodeError::Folder { folder: config.data_dir.clone(), cause };
    let address = listener.local_addr().map_err(folder_error)?;
    let url = config.url_at(address);
    let (auth, tls) = config.auth_and_tls(url.as_ref().unwrap_or(&config.listen))?;
    auth.check_address(address.ip()).map_err(NodeError::Exposed)?;
    let url = url?;
    let servers = config.coordinators.iter().chain([&url]);
    let owner_only = OwnerOnly::unless_logins(&auth, &config.proxy, servers).map_err(NodeError::Exposed)?;
    // Also stop the tasks if this future is dropped or the node fails.
    let stop = stop.child_token();
    let _stopped = stop.clone().drop_guard();
    let (owned, token) = (config.clone(), stop.clone());
    let opened = tokio::task::spawn_blocking(move || open(&owned, &listed, url, auth, tls, token)).await;
    // The folders stay locked until this function returns.
    let (node, interrupted, _lock) = opened.map_err(|error| folder_error(io::Error::other(error)))??;
    let admission = Admission::resume(&node, &config)?;
    if let Some(address) = &config.dicom.listen {
        let listener = listen(address).await?;
        let address = listener.local_addr().map_err(folder_error)?;
        node.auth.check_address(address.ip()).map_err(NodeError::Exposed)?;
        tracing::info!(%address, "receiving DICOM");
        let receiving = dicom_receiver::listen(listener, Arc::clone(&node.dicom), node.tls.clone(), owner_only.clone());
        node.store.tasks.spawn(receiving);
    }
    node.store.tasks.spawn(dicom_receiver::publish_settled(Arc::clone(&node.dicom)));
    Uploads::restore(&node.transfers, interrupted);
    node.store.blobs.repair_context().repair_source(RemoteReplicas::new(&node.store, Handle::current()));
    node.store.tasks.spawn(node.auth.clone().refresh_keys(stop.clone()));
    node.store.tasks.spawn(node.tls.clone().watch_files(stop.clone()));
    node.store.tasks.spawn(background_repair::run(Arc::clone(&node.store)));
    node.store.tasks.spawn(surplus::remove_duplicates(Arc::clone(&node.store)));

    node.store.tasks.spawn(access_log::report(Arc::clone(&node.accesses)));
    node.store.tasks.spawn(scrub::run(Arc::clone(&node.scrub), scrub_settings(&config)));
    node.store.tasks.spawn(scrub::expire_checksums(Arc::clone(&node.store)));
    node.store.tasks.spawn(Arc::clone(&node.runs).clean_up());
    node.store.tasks.spawn(source_upkeep::run(Arc::clone(&node.store), Arc::clone(&node.pixels)));
    node.store.empty_trash();

    if let Some(ready) = ready {
        let _ = ready.send(address);
    }
    tracing::info!(%address, url = node.store.url, data_dir = %config.data_dir.display(), "node is listening");
    let mut labels = config.all_labels();
    if !node.auth.is_on() && node.store.identity.key().is_some() {
        labels.insert(UNPROTECTED_LABEL.to_owned(), "true".to_owned());
    }
    let info = RegistrationInfo {
        name: config.name_or_host(),
        zone: config.zone.clone(),
        labels,
        coordinators: node.store.client.servers(),
    };
    // Add the stored coordinators, in case all configured ones are down.
    let coordinators = info.coordinators.iter().cloned().chain(node.store.identity.coordinators());
    node.store.client.set_servers(coordinators.collect::<Vec<_>>());
    let tracer = Tracer::new(config.traces.as_ref(), "node", &config.name_or_host(), &node.metrics);
    let fast_path = Some(tracer.bypass(http::fast_path(&node, &node.metrics)));
    let (tls, proxies) = (node.tls.acceptor(), Proxies::new(&config.proxy));
    let router = tracer.instrument(http::router(&node));
    let serving = serve(listener, tls, proxies, owner_only, fast_path, router, stop.clone());
    node.store.tasks.spawn(tracer.export(stop.clone()));
    let agent = Box::pin(Agent::new(Arc::clone(&node), info, admission).run());
    let ended = async {
        let ended = tokio::select! {
            ended = agent => ended,
            restart = Box::pin(disk_care::run(&node, &config.folder)) => Err(restart),
        };
        stop.cancel();
        ended
    };
    let ((), ended) = tokio::join!(serving, ended);
    if node.store.layout.latency.hangs() {
        hanging.push(node.store.layout.root().to_owned());
    }
    shut_down(node).await;
    ended
}

async fn shut_down(node: Arc<Node>) {
    node.store.tasks.close();
    let is_home_usable = !node.store.layout.is_detached() && !node.store.layout.latency.hangs();
    let patience = if is_home_usable { SHUTDOWN_TIMEOUT } else { RESTART_TIMEOUT };
    if timeout(patience, node.store.tasks.wait()).await.is_err() {
        tracing::warn!("some tasks did not finish before the shutdown timeout; they resume at the next start");
    }
    let disks = node.store.blobs.disks().into_iter().filter(|disk| !disk.layout.latency.hangs());
    // The next start replays a journal that is left.
    let _ = timeout(SHUTDOWN_TIMEOUT, join_all(disks.map(journal_flush::flush))).await;
    if !is_home_usable {
        return;
    }
    // The server has stopped, so no further reads can occur.
    let saved =
        spawn_helpers::blocking(move || node.read_activity.lock().save(node.store.blobs.reads(), &node.store.layout))
            .await;
    if let Err(error) = saved {
        tracing::warn!(%error, "cannot save read activity; idle materials on this node will expire later");
    }
}

/// Opens the data folders. Blocks.
pub(crate) fn open(
    config: &Config,
    listed: &RollCall,
    url: String,
    auth: Auth,
    tls: Tls,
    stop: CancellationToken,
) -> Result<(Arc<Node>, Vec<IncomingReplica>, UnlockOnDrop), NodeError> {
    let metrics = Metrics::default();
    let damage = RepairContext::default();
    metrics.register(|registry| {
        registry.register("damaged_reads", "Reads that found damaged data", damage.damaged_reads());
        registry.register("repaired_groups", "Damaged 16 KiB groups that were repaired", damage.repaired_groups());
    });
    let (min, max) = OPEN_REPLICAS;
    // Replicas get a quarter of the file descriptors, connections get half.
    let open_max = (raise_open_files_max() / 4 / FILES_PER_REPLICA).clamp(min, max);
    let blobs = Blobs::new(open_max as usize, config.reserve_bytes, damage);
    let folders = DataFolders::new(config.folder.require_mount.clone());
    let OpenedFolders { identity, home, interrupted } = folders.open(listed, config.folder.new_identity, &blobs)?;
    let (layout, space) = (home.layout.clone(), Arc::clone(&home.space));
    let folder = |cause: io::Error| NodeError::Folder { folder: home.layout.root().to_owned(), cause };
    if auth.is_on() {
        identity.protect().map_err(folder)?;
    } else if identity.key().is_some() && !config.folder.without_authentication {
        return Err(NodeError::WasProtected(config.data_dir.clone()));
    }
    let (clones, uploads) = interrupted.into_iter().partition(IncomingReplica::is_clone);
    let readers = ReadActivity::open(&layout).map_err(folder)?;
    let pixels = PixelEngine::new(&PixelLimits::default());
    pixels.register_metrics(&metrics);
    let (tokens, name) = (auth.clone(), format!("node {}", config.name_or_host()));
    let tls_for = |peer| tls.client_config(peer).map_err(|error| NodeError::Config(error.to_string()));
    let tls_config = TlsConfig::of_server(tls_for(Peer::Coordinator)?, tls.encrypts());
    let tokens = Arc::new(move || tokens.own_node_token(&name));
    let to_coordinators = Connections::new(&tls, Peer::Coordinator);
    let to_coordinators = to_coordinators.map_err(|error| NodeError::Config(error.to_string()))?;
    let calls = CallLog::new(tls_for(Peer::Server)?, tls.encrypts());
    let calls = calls.map_err(|error| NodeError::Config(error.to_string()))?;
    let client = Client::encrypted(config.coordinators.clone(), tokens, tls_config)
        .with_trace_parent(trace_parent)
        .with_call_log(Arc::clone(&calls))
        .with_nodes_apart(tls_for(Peer::Server)?);
    let store = Arc::new(ReplicaStore {
        tickets: Tickets::new(&auth),
        sources: Sources::new(&config.sources, &layout, &space, &client, &blobs.open_files),
        locator: Locator::new(&client, &url, &config.proxy),
        identity,
        url,
        layout,
        space,
        blobs,
        folders,
        clone_limit: BandwidthLimit::default(),
        archive_limit: Arc::default(),
        inventory_outdated: AtomicBool::new(false),
        is_standby: AtomicBool::new(false),
        unreported_failures: Mutex::default(),
        report_combiner: CallCombiner::default(),
        client,
        stop,
        tasks: TaskTracker::new(),
    });
    auth.confirm_with(crate::access::confirmation::confirmer(&store));
    let archives = Archives::new(&store, config.archives.clone(), scrub_settings(config));
    let transfers = Arc::new(Transfers {
        store: Arc::clone(&store),
        archives: Arc::clone(&archives),
        auth: auth.clone(),
        uploads: Uploads::new(config.uploads_expire_after),
        clones: Clones::default(),
        checks: config.checks.clone().map(UploadChecker::new),
        inventory_reported: tokio::sync::RwLock::new(false),
        awaits_review: AtomicBool::new(false),
    });
    let node = Arc::new(Node {
        transfers,
        archives,
        dicom: Inbox::open(&store, config.dicom.clone()).map_err(folder)?,
        pixels: Arc::new(pixels),
        s3_upload_combiner: CallCombiner::default(),
        tiles_served: AtomicU64::new(0),
        orders_due: Arc::default(),
        read_activity: Mutex::new(readers),
        recovery: Arc::default(),
        runs: Arc::new(RunExecutor::new(&store, config.runs_max, &config.programs).map_err(folder)?),
        health: HealthChecks::new(&home, scrub_settings(config)),
        scrub: Arc::new(Scrub::open(&store)),
        accesses: AccessLog::new(&store),
        other_hosts: Default::default(),
        grants: GrantCache::new(&store.client),
        to_coordinators,
        origins: AllowedOrigins::new(&config.proxy.allowed_origins),
        auth,
        tls,
        metrics,
        requests_active: Arc::default(),
        started: Instant::now(),
        standing: Mutex::default(),
        obstacle: Mutex::default(),
        calls,
        store,
    });
    Clones::restore(&node.transfers, clones);
    let lock = UnlockOnDrop(Arc::clone(&node.store));
    Ok((node, uploads, lock))
}

fn scrub_settings(config: &Config) -> scrub::ScrubSettings {
    scrub::ScrubSettings {
        bytes_per_s: config.scrub_bytes_per_s,
        keeps_up: config.scrub_keeps_up,
        interval: config.scrub_every,
    }
}

/// Unlocks the data folders, although a task may still refer to the node. It can publish and discard nothing there any more.
pub(crate) struct UnlockOnDrop(Arc<ReplicaStore>);

impl Drop for UnlockOnDrop {
    fn drop(&mut self) {
        for disk in self.0.blobs.disks() {
            disk.layout.mark_detached();
            disk.unlock();
        }
    }
}
