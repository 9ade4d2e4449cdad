//! Has the nodes, in turn, check that each archive is the right one and takes writes.

use super::{STEP_INTERVAL, jobs::ArchiveKeeper};
use crate::{
    control::{Control, leader_timer::LeaderTimer, node_calls::fetch_json, unreadable},
    core::{
        data::{
            commands::archive::ArchiveCommand,
            records::{
                archives::ArchiveHealth,
                background::{Job, JobKind},
            },
            state::reader::TableReader as _,
        },
        safekeeping::archive::{
            health::{NextCopy, next_copy},
            policy::ArchivePolicy,
        },
        storage::nodes::observations::archive_transfers::LatestProbe,
    },
};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{ArchiveLayout, ArchiveProbe, ExpectedArchive, timer::Timer},
};
use reqwest::Method;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const FOLDER_INTERVAL: Timer = Timer::from_secs(5).in_tests_of("archives", 1);
const BUCKET_INTERVAL: Duration = Duration::from_secs(60);
const FAILING_INTERVAL: Duration = Duration::from_secs(1);

impl Control {
    pub(super) fn expected_archive(&self, archive: &str, layout: ArchiveLayout) -> Result<ExpectedArchive, Problem> {
        let used = self.stored::<ArchiveHealth>(&archive.to_owned())?.map_or(0, |health| health.used_locations);
        Ok(ExpectedArchive {
            layout,
            used_locations: used.min(1 + usize::from(layout.has_second_copy)),
            takes_over: false,
        })
    }

    pub(super) async fn probe_archive(
        &self,
        policy: &ArchivePolicy,
        node: &str,
        takes_over: bool,
    ) -> Result<ArchiveProbe, Problem> {
        let expected = ExpectedArchive { takes_over, ..self.expected_archive(&policy.name, policy.layout)? };
        fetch_json(self.archive_request(Method::POST, node, &policy.name).json(&expected)).await
    }
}

impl ArchiveKeeper<'_> {
    pub(super) fn latest_probe(&self, archive: &str) -> Option<Result<ArchiveProbe, String>> {
        self.control.with_snapshot(|snapshot| {
            Some(snapshot.observations.archive_transfers.probes.get(archive)?.as_ref()?.result.clone())
        })
    }

    fn record_probe(&self, archive: &str, layout: ArchiveLayout, result: Result<ArchiveProbe, String>) {
        let latest = LatestProbe { at: Timestamp::now(), layout, result };
        self.control.observe(|observed| observed.archive_transfers.probes.insert(archive.to_owned(), Some(latest)));
    }

    pub(super) async fn probe_regularly(&self, policy: &ArchivePolicy) {
        let mut timer = LeaderTimer::every(
            POLL_INTERVAL,
            self.control,
            Job::new(
                JobKind::Upkeep,
                format!("checks of {}", policy.name),
                format!("Starting the checks of the archive '{}'", policy.name),
            ),
        );
        let mut turn = 0;
        let mut due = Instant::now();
        while timer.tick(self.stop).await {
            if Instant::now() < due && self.latest_probe(&policy.name).is_some() {
                continue;
            }
            self.control
                .observe(|observed| _ = observed.archive_transfers.probes.entry(policy.name.clone()).or_default());
            let nodes = self.control.nodes_up().unwrap_or_default();
            let Some((node, url)) = nodes.get(turn % nodes.len().max(1)) else { continue };
            let result = match self.control.probe_archive(policy, url, false).await {
                Err(problem) if problem.code != Code::ArchiveUnavailable => {
                    turn += 1;
                    continue;
                }
                result => result.map_err(|problem| format!("node {node}: {}", problem.detail)),
            };
            // A node that fails keeps its turn, so that the others do not end the alert.
            let good = result.as_ref().ok().filter(|probe| probe.write_error.is_none());
            turn += usize::from(good.is_some());
            due = Instant::now()
                + good.map_or(FAILING_INTERVAL, |probe| {
                    probe.scrub_every.min(if probe.has_bucket { BUCKET_INTERVAL } else { FOLDER_INTERVAL.get() })
                });
            self.record_probe(&policy.name, policy.layout, result);
        }
    }

    /// Reports the archives that have copies, but are no longer in the configuration.
    pub(super) async fn watch_removed_archives(&self) {
        let mut timer = LeaderTimer::every(STEP_INTERVAL, self.control, Job::upkeep("Looking for removed archives"));
        let mut cursors = BTreeMap::new();
        while timer.tick(self.stop).await {
            timer.check(self.search_removed_archives(&mut cursors).await);
        }
    }

    async fn search_removed_archives(&self, cursors: &mut BTreeMap<String, MaterialId>) -> Result<(), Problem> {
        let group = &self.control.group;
        let all = group.read(|view| view.scan_records::<ArchiveHealth>(&[], None).collect::<Result<Vec<_>, _>>());
        for (archive, health) in all.map_err(|error| unreadable(&error))? {
            if health.used_locations == 0 || self.policies.iter().any(|policy| policy.name == archive) {
                continue;
            }
            match group
                .read(|view| next_copy(view, &archive, cursors.get(&archive)))
                .map_err(|error| unreadable(&error))?
            {
                NextCopy::Found { material, .. } => {
                    let cause = format!("it is not in the leader's configuration, but has the copy of {material}");
                    self.record_probe(&archive, ArchiveLayout::default(), Err(cause));
                }
                NextCopy::NoneUpTo(material) => drop(cursors.insert(archive, material)),
                NextCopy::End => {
                    cursors.remove(&archive);
                    self.control.observe(|observed| observed.archive_transfers.probes.remove(&archive));
                    self.propose(ArchiveCommand::SetUsedLocations { archive, count: 0 }).await?;
                }
            }
        }
        Ok(())
    }
}
