//! The components of a running node. Request handlers get only the ones that they use.

use crate::{
    ReplicaStore, health::HealthChecks, pixel_route_state::PixelService, read_activity::ReadActivity,
    runs::RunExecutor, scrub::Scrub, unknown_replicas::Recovery,
};
use microtome_client::Client;
use microtome_server::{Metrics, Tls};
use parking_lot::Mutex;
use std::{
    sync::{Arc, atomic::AtomicU32},
    time::Instant,
};
use tokio::sync::Notify;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// A running node.
pub(crate) struct Node {
    pub(crate) store: Arc<ReplicaStore>,
    /// Notified when a coordinator has new orders for this node.
    pub(crate) orders_due: Arc<Notify>,
    /// Read activity to report, for idle expiry.
    pub(crate) read_activity: Mutex<ReadActivity>,
    /// Replicas that the cluster state does not know.
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) pixels: Arc<PixelService>,
    /// Runs in progress.
    pub(crate) runs: Arc<RunExecutor>,
    /// Progress of the scrub.
    pub(crate) scrub: Scrub,
    pub(crate) health: HealthChecks,
    /// API client that authenticates with a server token.
    pub(crate) client: Client,
    pub(crate) tls: Tls,
    pub(crate) metrics: Metrics,
    /// Number of requests in progress.
    pub(crate) requests_active: Arc<AtomicU32>,
    pub(crate) started: Instant,
    /// Cancelled when the node stops.
    pub(crate) stop: CancellationToken,
    /// Background tasks that must finish before the process exits.
    pub(crate) tasks: TaskTracker,
}
