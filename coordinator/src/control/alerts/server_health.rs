//! Asks all servers for their health, and answers for this coordinator.

use super::AlertMonitor;
use crate::{
    control::{node_calls::fetch_json, unreadable},
    core::{
        answers::alerts::conditions::{LastHealth, RECENT_MS},
        data::encoding::stored_records::StateError,
    },
};
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::{
    Auth, Tls,
    health::{self, latency::Access},
    tls::Peer,
};
use microtome_proto::{
    NodeId, Problem, Timestamp,
    internal::{Aged, DiskHealth, HealthReport},
    node::Availability,
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// Longer than a server waits for its disk or for log entries.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(3);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
const DISK_TEST_INTERVAL: Duration = Duration::from_secs(5);
const CONCURRENT_CALLS: usize = 256;

impl AlertMonitor {
    /// Reports on this coordinator, which should have applied the log up to `wanted`.
    pub(crate) async fn own_health(&self, auth: &Auth, tls: &Tls, wanted: u64) -> HealthReport {
        let mut applied = self.control.group.applied();
        let catch_up = tokio::time::timeout(CATCH_UP_TIMEOUT, async {
            applied.wait_for(|applied| *applied >= wanted).await.is_ok()
        });
        let (report, _) = tokio::join!(health::report(auth, tls, &self.folder), catch_up);
        let entries_behind = Some(wanted.saturating_sub(*applied.borrow()));
        HealthReport {
            entries_behind,
            machine: health::machine_id(),
            disk: self.latency.add_finding(report.disk),
            ..report
        }
    }

    pub(super) async fn time_own_disk(&self) {
        loop {
            tokio::time::sleep(DISK_TEST_INTERVAL).await;
            let folder = Arc::clone(&self.folder);
            let _timed = self.latency.time(Access::Test);
            let _ = tokio::task::spawn_blocking(move || folder.failure()).await;
        }
    }

    /// Fetches reports that are newer than this call. Concurrent callers share a round of requests.
    pub(crate) async fn collect_health(&self) -> Result<(), Problem> {
        let called = Instant::now();
        let mut last_round = self.last_round.lock().await;
        if *last_round > called {
            return Ok(());
        }
        let (started, group) = (Instant::now(), &self.control.group);
        let applied = *group.applied().borrow();
        let fetch = |peer, url: Option<String>| async move {
            let request = group.peers().poll(peer, &format!("{}/internal/v1/health?applied={applied}", url?));
            let report = fetch_json(request.timeout(HEALTH_TIMEOUT)).await.ok()?;
            Some(LastHealth { at: Timestamp::now(), is_current: true, report })
        };
        let ask = |(server, url): (String, Option<String>)| async move {
            let peer = if server.starts_with("coordinator ") { Peer::Coordinator } else { Peer::Server };
            (server, fetch(peer, url).await)
        };
        let servers = self.servers().map_err(|error| unreadable(&error))?;
        let responses: Vec<_> = stream::iter(servers).map(ask).buffer_unordered(CONCURRENT_CALLS).collect().await;
        let mut state = self.state.lock();
        let or_previous = |(server, health): (String, Option<_>)| {
            let previous = state.health.remove(&server).map(|last| LastHealth { is_current: false, ..last });
            Some((server, health.or(previous)?))
        };
        state.health = responses.into_iter().filter_map(or_previous).collect();
        let recent = state.health.iter().filter(|(_, last)| last.is_recent(Timestamp::now()));
        let homes: Vec<_> =
            recent.clone().filter_map(|(server, last)| Some((node_of(server)?, last.report.disk.clone()?))).collect();
        let restore_errors = recent.flat_map(|(server, last)| {
            last.report
                .dependencies
                .restore_errors
                .iter()
                .map(move |(id, error)| (id.clone(), format!("{server}: {error}")))
        });
        let restore_errors = restore_errors.collect();
        let waiting_series = state
            .health
            .iter()
            .filter_map(|(server, last)| Some((node_of(server)?, last.report.dicom.as_ref()?.waiting)))
            .collect();
        drop(state);
        self.control.observe(|observed| {
            observed.archive_transfers.restore_errors = restore_errors;
            let disk_count = |node| {
                let disks = observed.observation(node).into_iter().flat_map(|seen| &seen.report.disks);
                disks.filter(|disk| disk.state.is_in_use()).count()
            };
            let faulty = homes.iter().filter(|(node, home)| is_faulty(home, disk_count(node)));
            observed.faulty_disks = faulty.map(|(node, _)| node.clone()).collect();
            observed.waiting_series = waiting_series;
        });
        *last_round = started;
        Ok(())
    }

    /// Returns all members. A node that shows no sign of life has no URL here, so that nobody waits for it.
    fn servers(&self) -> Result<Vec<(String, Option<String>)>, StateError> {
        let coordinators = self.control.group.coordinators().into_iter();
        let coordinators = coordinators.map(|one| (format!("coordinator {}", one.id), Some(one.url)));
        self.control.with_snapshot(|snapshot| {
            let statuses = snapshot.statuses()?;
            let nodes = statuses.iter().filter(|(_, status)| status.is_member());
            let nodes = nodes.map(|(id, status)| {
                (
                    format!("node {id}"),
                    (status.heartbeats != Availability::Down || status.runs()).then(|| status.record.url.clone()),
                )
            });
            Ok(coordinators.chain(nodes).collect())
        })
    }
}

pub(super) fn node_of(server: &str) -> Option<NodeId> {
    server.strip_prefix("node ")?.parse().ok()
}

/// A disk that is merely full is left to the account of room, which every heartbeat renews.
fn is_faulty(disk: &Aged<DiskHealth>, disk_count: usize) -> bool {
    let hangs = disk_count <= 1 && disk.age_ms > RECENT_MS;
    hangs || (disk.value.fault.is_some() && (disk.value.free > 0 || disk.value.total == 0))
}
