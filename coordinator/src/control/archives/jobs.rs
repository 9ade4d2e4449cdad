//! Has a node bring one material's archived copies up to date, and records what it has found.

use crate::{
    change_broadcast::ChangedObject,
    control::{Control, node_calls::fetch_json, unreadable},
    core::{
        data::{
            commands::{archive::ArchiveCommand, command::Command},
            records::{
                archives::{ArchiveHealth, ArchiveHealthRecord, DamagedCopies},
                materials::{ArchiveStage, MaterialRecord, Materials},
            },
        },
        safekeeping::archive::policy::ArchivePolicy,
    },
};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::{ArchiveJob, ArchiveJobKind, ArchiveJobState, ExpectedArchive, VersionedManifest},
};
use parking_lot::Mutex;
use reqwest::Method;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
};
use tokio::sync::OwnedMutexGuard;
use tokio_util::sync::CancellationToken;

/// What the leader's loops for archives share.
pub(super) struct ArchiveKeeper<'a> {
    pub(super) control: &'a Control,
    pub(super) policies: &'a [ArchivePolicy],
    pub(super) stop: &'a CancellationToken,
    /// Archives that have been read to the end, and have unsigned descriptions.
    pub(super) waits_for_recovery: Mutex<BTreeSet<String>>,
    locks: Mutex<BTreeMap<MaterialId, Weak<tokio::sync::Mutex<()>>>>,
}

impl<'a> ArchiveKeeper<'a> {
    pub(super) fn new(control: &'a Control, policies: &'a [ArchivePolicy], stop: &'a CancellationToken) -> Self {
        Self { control, policies, stop, waits_for_recovery: Mutex::default(), locks: Mutex::default() }
    }

    /// Keeps a scrub from writing an older description over a task's, or repairing what a task deletes.
    pub(super) async fn lock(&self, id: &MaterialId) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.locks.lock();
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(id).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(id.clone(), Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }

    pub(super) fn health(&self, archive: &str) -> Result<ArchiveHealthRecord, Problem> {
        Ok(self.control.stored::<ArchiveHealth>(&archive.to_owned())?.unwrap_or_default())
    }

    pub(super) fn expected(&self, archive: &str) -> Result<ExpectedArchive, Problem> {
        let policy = self.policies.iter().find(|policy| policy.name == archive);
        self.control.expected_archive(archive, policy.map(|policy| policy.layout).unwrap_or_default())
    }

    pub(super) async fn propose(&self, command: ArchiveCommand) -> Result<(), Problem> {
        self.control.group.propose(Command::Archive(command)).await?.into_result()?;
        Ok(())
    }

    /// Runs a job to its end, and returns the node. Returns `None` if the job is no longer wanted. The error is
    /// `archive_unavailable` if the node reports it.
    pub(super) async fn run_job(
        &self,
        archive: &str,
        id: &MaterialId,
        kind: ArchiveJobKind,
    ) -> Result<Option<String>, Problem> {
        let (control, is_write) = (self.control, kind == ArchiveJobKind::Write);
        let is_wanted = |record: &MaterialRecord| {
            !record.is_deleted_for_good()
                && (!is_write || matches!(record.archive_stage(), ArchiveStage::Copying { .. }))
        };
        let Some(record) = control.stored::<Materials>(id)?.filter(is_wanted) else { return Ok(None) };
        let node = self.node_for(id, &record)?;
        let description = control.signed_description(id, &record)?;
        let manifest = VersionedManifest {
            material: id.clone(),
            size: record.size,
            blake3: record.blake3.unwrap_or_default(),
            description,
        };
        let job = Box::new(ArchiveJob { manifest, kind, expected: self.expected(archive)? });
        while control.stored::<Materials>(id)?.as_ref().is_some_and(is_wanted) {
            if control.group.leads_in_term().is_none() {
                return Err(Problem::new(Code::Unavailable, "this coordinator is no longer the leader"));
            }
            let request = control.archive_request(Method::POST, &node, &format!("{archive}/{id}")).json(&job);
            match fetch_json(request).await? {
                ArchiveJobState::Running(percent) if is_write => {
                    control.observe(|observed| observed.archive_transfers.percent.insert(id.clone(), percent));
                    control.group.changes().publish([ChangedObject::Material(id.clone())]);
                }
                ArchiveJobState::Running(_) => {}
                ArchiveJobState::Failed(cause) => {
                    return Err(Problem::new(Code::ArchiveUnavailable, format!("{node}: {cause}")));
                }
                ArchiveJobState::Damaged(cause) => return self.set_damage(id, Some(cause)).await.map(|()| Some(node)),
                state => return Box::pin(self.record_success(archive, &job, state)).await.map(|()| Some(node)),
            }
        }
        Ok(None)
    }

    async fn record_success(&self, archive: &str, job: &ArchiveJob, state: ArchiveJobState) -> Result<(), Problem> {
        let VersionedManifest { material, blake3, .. } = &job.manifest;
        if let ArchiveJobState::Newer(description) = state {
            let descriptions = vec![(material.clone(), blake3.clone(), *description)];
            self.control.take_over_descriptions(&super::recovery::source_name(archive), descriptions, None).await?;
        }
        if job.kind != ArchiveJobKind::Describe {
            self.set_damage(material, None).await?;
        }
        // Not for a write, which may have gone to a folder that the other nodes do not see. A description follows it.
        let count = 1 + usize::from(job.expected.layout.has_second_copy);
        if job.kind != ArchiveJobKind::Write && self.health(archive)?.used_locations != count {
            self.propose(ArchiveCommand::SetUsedLocations { archive: archive.to_owned(), count }).await?;
        }
        Ok(())
    }

    pub(super) async fn set_damage(&self, id: &MaterialId, cause: Option<String>) -> Result<(), Problem> {
        if self.control.stored::<DamagedCopies>(id)?.map(|copy| copy.cause) == cause {
            return Ok(());
        }
        if let Some(cause) = &cause {
            tracing::error!(material = %id, cause, "an archived copy cannot be repaired");
        }
        self.propose(ArchiveCommand::SetDamage { material: id.clone(), cause }).await
    }

    /// Prefers a node with a replica. Every leader chooses the same node, and so continues a running job.
    fn node_for(&self, id: &MaterialId, record: &MaterialRecord) -> Result<String, Problem> {
        let located = self.control.with_snapshot(|snapshot| snapshot.locate(id)).map_err(|error| unreadable(&error))?;
        let mut nodes = located.map(|located| located.holders).unwrap_or_default();
        if nodes.is_empty() && record.verified_archive().is_some() {
            nodes.extend(self.control.nodes_up()?.into_iter().map(|(_, url)| url));
        }
        nodes.sort_unstable();
        let node = nodes.get(record.sequence as usize % nodes.len().max(1)).cloned();
        node.ok_or_else(|| {
            Problem::new(Code::Unavailable, format!("none of the nodes that can read {id} is reachable"))
        })
    }
}
