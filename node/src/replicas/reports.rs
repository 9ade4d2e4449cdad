//! Reports changes of a replica's state to the coordinators, with retries.

use super::store::ReplicaStore;
use microtome_client::ClientError;
use microtome_proto::{Code, Generation, MaterialId, internal::ReplicaReport};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::task::JoinHandle;
use tracing::Instrument as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReportOutcome {
    /// Committed to the cluster state.
    Accepted,
    /// Rejected permanently.
    Rejected(Code),
    /// The node is stopping or has never registered.
    NotSent,
}

/// Guard for a failed upload or clone. While it exists, no new transfer starts under the same assignment, because the
/// delayed failure report would cancel that one too.
pub(crate) struct FailureGuard {
    store: Arc<ReplicaStore>,
    material: MaterialId,
}

impl FailureGuard {
    pub(crate) fn material(&self) -> &MaterialId {
        &self.material
    }

    /// Reports the replica as failed.
    pub(crate) fn report_failed(self, generation: Generation, reason: String) {
        self.report(ReplicaReport::Failed { generation, reason, lacks_room: false });
    }

    /// Sends the report in the background, then releases the guard.
    pub(crate) fn report(self, report: ReplicaReport) {
        let sending = self.store.report(self.material.clone(), report);
        self.store.tasks.clone().spawn(async move {
            let _ = sending.await;
            drop(self);
        });
    }
}

impl Drop for FailureGuard {
    fn drop(&mut self) {
        self.store.unreported_failures.lock().remove(&self.material);
    }
}

/// Delay between attempts, on top of the client's own retries.
const RETRY_DELAY: Duration = Duration::from_secs(1);

impl ReplicaStore {
    /// Spawns a task that sends the report until it is accepted or rejected, or the node stops. The inventory after the
    /// next start covers undelivered reports.
    pub(crate) fn report(self: &Arc<Self>, material: MaterialId, report: ReplicaReport) -> JoinHandle<ReportOutcome> {
        let store = Arc::clone(self);
        self.tasks.spawn(
            async move {
                let stop = store.stop.clone();
                tokio::select! {
                    () = stop.cancelled() => ReportOutcome::NotSent,
                    outcome = send_report(&store, &material, &report) => outcome,
                }
            }
            .in_current_span(),
        )
    }

    /// Marks a replica as failed until the guard is dropped.
    pub(crate) fn failure_guard(self: &Arc<Self>, material: &MaterialId) -> FailureGuard {
        self.unreported_failures.lock().insert(material.clone());
        FailureGuard { store: Arc::clone(self), material: material.clone() }
    }

    /// Whether the replica has a failure that has not been reported yet.
    pub(crate) fn has_unreported_failure(&self, material: &MaterialId) -> bool {
        self.unreported_failures.lock().contains(material)
    }
}

/// Whether a rejection is permanent. Those caused by the clock, the secret or overload may be transient.
pub(crate) fn is_permanent(code: Code) -> bool {
    code == Code::QuotaExceeded
        || (400..500).contains(&code.status()) && !matches!(code.status(), 401 | 403 | 423 | 429)
}

async fn send_report(store: &ReplicaStore, material: &MaterialId, report: &ReplicaReport) -> ReportOutcome {
    loop {
        // The first inventory covers everything that happened before registration.
        let Some(id) = store.id() else { return ReportOutcome::NotSent };
        if store.identity.is_contested() {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }
        let alone = store.client.replica_report(&id, material, report);
        let combined = |reports: Vec<_>| {
            let id = &id;
            async move {
                let results = store.client.replica_reports(id, reports).await.ok()?;
                Some(results.into_iter().map(|result| result.map_err(ClientError::Problem)).collect())
            }
        };
        match store.report_combiner.call((material.clone(), report.clone()), alone, combined).await {
            Ok(()) => return ReportOutcome::Accepted,
            Err(ClientError::Problem(problem)) if is_permanent(problem.code) => {
                // The report is stale. If the cluster state no longer knows the replica, no order will mention it, so
                // the inventory must be reconciled.
                tracing::info!(%material, ?report, %problem, "replica report was rejected");
                // If the material itself was rejected, the coordinators know the replica and will order its deletion.
                let is_known = matches!(problem.code, Code::PreconditionFailed | Code::QuotaExceeded);
                if matches!(report, ReplicaReport::Verified { .. }) && !is_known {
                    store.inventory_outdated.store(true, Ordering::Relaxed);
                }
                return ReportOutcome::Rejected(problem.code);
            }
            Err(error) => tracing::debug!(%material, %error, "cannot deliver replica report; will retry"),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
