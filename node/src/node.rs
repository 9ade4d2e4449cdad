//! The components of a running node. Only `http` and `agent` see all of them.

use crate::{
    access::{access_log::AccessLog, grant_cache::GrantCache, misdirected::OtherHosts},
    archive::Archives,
    dicom_receiver::Inbox,
    health::HealthChecks,
    pixels::PixelEngine,
    replicas::{scrub::Scrub, store::ReplicaStore, unknown::Recovery},
    runs::RunExecutor,
    storage::read_activity::ReadActivity,
    transfers::Transfers,
};
use microtome_incoming_http::{Auth, CallCombiner, Metrics, Tls, cors::AllowedOrigins, passing::Connections};
use microtome_outgoing_http::CallLog;
use microtome_proto::{
    Problem,
    internal::{S3Call, S3Refusal, S3Upload, node_credentials::Standing},
};
use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64},
    },
    time::Instant,
};
use tokio::sync::Notify;

type S3UploadCombiner = CallCombiner<S3Call, Result<Result<S3Upload, S3Refusal>, Problem>>;

/// A running node.
pub(crate) struct Node {
    pub(crate) store: Arc<ReplicaStore>,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) dicom: Arc<Inbox>,
    pub(crate) archives: Arc<Archives>,
    /// Notified when a coordinator has new orders for this node.
    pub(crate) orders_due: Arc<Notify>,
    /// Read activity to report, for idle expiry.
    pub(crate) read_activity: Mutex<ReadActivity>,
    /// Replicas that the cluster state does not know.
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) pixels: Arc<PixelEngine>,
    /// Number of tiles served since startup.
    pub(crate) tiles_served: AtomicU64,
    pub(crate) s3_upload_combiner: S3UploadCombiner,
    /// Runs in progress.
    pub(crate) runs: Arc<RunExecutor>,
    /// Progress of the scrub.
    pub(crate) scrub: Arc<Scrub>,
    pub(crate) health: HealthChecks,
    /// Viewings and downloads.
    pub(crate) accesses: Arc<AccessLog>,
    pub(crate) grants: GrantCache,
    pub(crate) other_hosts: OtherHosts,
    pub(crate) standing: Mutex<Standing>,
    /// Why the last call to the coordinators has failed, while it is not registered.
    pub(crate) obstacle: Mutex<Option<String>>,
    /// The servers that have not responded to it.
    pub(crate) calls: Arc<CallLog>,
    /// For the clients' requests that it passes on.
    pub(crate) to_coordinators: Connections,
    pub(crate) origins: AllowedOrigins,
    /// Verifies tokens.
    pub(crate) auth: Auth,
    pub(crate) tls: Tls,
    pub(crate) metrics: Metrics,
    /// Number of requests in progress.
    pub(crate) requests_active: Arc<AtomicU32>,
    pub(crate) started: Instant,
}
