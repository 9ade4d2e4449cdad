//! Has nodes compare an upload with the earlier one that it continues, and returns its bytes to a material that has lost them.

use super::{
    Control,
    leader_timer::LeaderTimer,
    node_calls::{fetch_json, send},
    unreadable,
};
use crate::core::{
    answers::standing::Standing,
    data::{
        commands::{
            archive::ArchiveCommand,
            arrivals::{ArrivalCommand, Comparison},
            command::Command,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::{
            arrivals::UnsettledUploads,
            background::{Job, JobKind},
            materials::{MaterialRecord, Materials},
            nodes::Nodes,
            space_files::MaterialsByHash,
        },
        state::reader::TableReader as _,
    },
    laboratory::arrivals::repeats::current_upload,
    storage::{cluster::role::is_standby, nodes::snapshot::ClusterSnapshot},
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem,
    internal::{LostMaterial, ReplicaContents},
    limits::full_read_timeout,
};
use reqwest::{Method, RequestBuilder};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const BATCH_LEN: usize = 256;
const CONCURRENT_CALLS: usize = 8;
/// Materials with one hash in one place that are examined for each upload. Empty files, say, can be any number.
const TWINS_MAX: usize = 8;

pub(super) async fn run(control: &Control, stop: &CancellationToken) {
    let mut timer =
        LeaderTimer::every(POLL_INTERVAL, control, Job::new(JobKind::Intake, "repeats", "Comparing repeated uploads"));
    let mut after = None;
    while timer.tick(stop).await {
        let waiting = control
            .look(|state| state.view.scan_keys::<UnsettledUploads>(&[], after.as_ref()).take(BATCH_LEN).collect());
        let waiting: Vec<_> = timer.check(waiting).unwrap_or_default();
        // Uploads on unreachable nodes must not hold up the others.
        after = waiting.get(BATCH_LEN - 1).cloned();
        timer.check(stop.run_until_cancelled(Box::pin(settle_all(control, waiting))).await.transpose());
    }
}

async fn settle_all(control: &Control, waiting: Vec<MaterialId>) -> Result<(), String> {
    let calls = stream::iter(waiting).map(|id| try_to_settle(control, id)).buffer_unordered(CONCURRENT_CALLS);
    calls.collect::<Vec<_>>().await.into_iter().collect()
}

async fn try_to_settle(control: &Control, id: MaterialId) -> Result<(), String> {
    Box::pin(control.settle(&id)).await.map(drop).map_err(|problem| format!("{id}: {}", problem.detail))
}

impl Control {
    /// Makes a lost file readable before the sender of its repeat hears of success.
    pub(crate) async fn return_bytes_of_repeat(&self, id: &MaterialId) -> Result<(), Problem> {
        if self
            .group
            .read(|view| view.get_record::<UnsettledUploads>(id))
            .map_err(|error| unreadable(&error))?
            .is_none()
        {
            return Ok(());
        }
        let upload = self.record(id)?;
        match &upload.spec.lineage.continues {
            Some(original) if upload.spec.lineage.is_repeat => self.return_bytes_if_lost(id, &upload, original).await,
            _ => Ok(()),
        }
    }

    /// Gives the bytes of any new upload to the lost files with its hash, in its space and outside spaces. Its sender has
    /// proved to have the bytes, and learns nothing.
    pub(super) async fn return_bytes_to_twins(&self, id: &MaterialId, upload: &MaterialRecord) -> Result<(), Problem> {
        for space in [String::new()].into_iter().chain(upload.spec.terms.space.clone()) {
            let prefix = key_encoding::texts(&space, upload.blake3.as_deref().unwrap_or_default());
            let twins: Vec<_> = self
                .group
                .read(|view| view.scan_keys::<MaterialsByHash>(&prefix, None).take(TWINS_MAX).collect::<Result<_, _>>())
                .map_err(|error| unreadable(&error))?;
            for (.., twin) in twins {
                if twin != *id {
                    self.return_bytes_if_lost(id, upload, &twin).await?;
                }
            }
        }
        Ok(())
    }

    async fn return_bytes_if_lost(
        &self,
        from: &MaterialId,
        upload: &MaterialRecord,
        to: &MaterialId,
    ) -> Result<(), Problem> {
        let record = self.record(to)?;
        if record.is_deleted()
            || record.present_source().is_some()
            || self.look(|state| state.is_present(to, &record))?
        {
            return Ok(());
        }
        Box::pin(self.return_bytes(from, upload, to, &record)).await
    }

    /// Returns them on each node that has the upload, because its sender waits for two copies. One is enough to succeed.
    pub(super) async fn return_bytes(
        &self,
        from: &MaterialId,
        upload: &MaterialRecord,
        to: &MaterialId,
        lost: &MaterialRecord,
    ) -> Result<(), Problem> {
        let mut returned = Err(no_holder(from));
        if lost.is_archived() {
            // Its replica would be deleted at once, in favour of the damaged copy.
            self.group
                .propose(Command::Archive(ArchiveCommand::Restore { material: to.clone() }))
                .await?
                .into_result()?;
        }
        let request = LostMaterial {
            material: to.clone(),
            blake3: lost.blake3.clone().unwrap_or_default(),
            description: self.signed_description(to, lost)?,
        };
        for replica in upload.verified().take(lost.spec.population as usize) {
            returned = returned.or(self.return_bytes_on(&replica.node, from, &request).await);
        }
        returned
    }

    async fn return_bytes_on(&self, node: &NodeId, from: &MaterialId, lost: &LostMaterial) -> Result<(), Problem> {
        let url = self.look(|state| state.view.get_record::<Nodes>(node))?.ok_or_else(|| no_holder(from))?.url;
        let replica = fetch_json(self.ask_about_replica(Method::POST, &url, from, "twins").json(lost)).await?;
        self.invalidate_inventory(node).await;
        self.group
            .propose(Command::ReconcileInventory { node: node.clone(), lost: Vec::new(), held: vec![replica] })
            .await?
            .into_result()?;
        tracing::info!(material = %lost.material, upload = %from, %node, "a lost file has its bytes again");
        self.wake();
        Ok(())
    }

    async fn settle(&self, id: &MaterialId) -> Result<(), Problem> {
        let upload = self.record(id)?;
        let Some(earlier_id) = &upload.spec.lineage.continues else { return Ok(()) };
        let found = if upload.spec.lineage.is_repeat {
            if let Some(original) = self.look(|state| state.view.get_record::<Materials>(earlier_id))?
                && !original.is_deleted()
                && !self.is_intact(earlier_id, &original).await?
            {
                // The next round verifies the result.
                return self.return_bytes(id, &upload, earlier_id, &original).await;
            }
            // Its sender asks by its id, until the original has two copies.
            if matches!(self.look(|state| state.standing(id))?, Ok(Standing::Waiting)) {
                return Ok(());
            }
            Comparison::Equal
        } else if self.look(|state| is_standby(state.view))? {
            return Ok(());
        } else {
            match self.look(|state| current_upload(state.view, earlier_id))? {
                Some(earlier) if earlier.spec.lineage.continues.is_some() => return Ok(()),
                Some(earlier) if self.look(|state| state.is_present(earlier_id, &earlier))? => {
                    if earlier.is_archived() {
                        self.group
                            .propose(Command::Archive(ArchiveCommand::Restore { material: earlier_id.clone() }))
                            .await?;
                    }
                    Comparison::of(
                        &self.contents(earlier_id, earlier.size).await?,
                        &self.contents(id, earlier.size).await?,
                    )
                }
                _ => Comparison::Unknown,
            }
        };
        self.group
            .propose(Command::Arrival(ArrivalCommand::Settle { upload: id.clone(), found }))
            .await?
            .into_result()
            .map(drop)
    }

    /// Has a replica read in full. To keep a repeat of an archived file costs less than to read the archive.
    pub(super) async fn is_intact(&self, id: &MaterialId, record: &MaterialRecord) -> Result<bool, Problem> {
        if record.is_only_in_archive() || !self.look(|state| state.is_present(id, record))? {
            return Ok(false);
        }
        let read = send(self.ask_about_replica(Method::POST, &self.holder(id)?, id, "verify")).await;
        Ok(read.is_ok())
    }

    async fn contents(&self, id: &MaterialId, len: u64) -> Result<ReplicaContents, Problem> {
        fetch_json(self.ask_about_replica(Method::GET, &self.holder(id)?, id, &format!("contents/{len}"))).await
    }

    fn ask_about_replica(&self, method: Method, node: &str, id: &MaterialId, question: &str) -> RequestBuilder {
        let url = format!("{node}/internal/v1/blobs/{id}/{question}");
        let size = self.record(id).map_or(0, |record| record.size);
        self.group.peers().call(method, &url).timeout(full_read_timeout(size))
    }

    /// Returns the URL of a node that has the material.
    pub(crate) fn holder(&self, id: &MaterialId) -> Result<String, Problem> {
        let located = self.look(|state| state.locate(id))?.ok_or_else(|| no_holder(id))?;
        located.holders.into_iter().next().ok_or_else(|| no_holder(id))
    }

    pub(super) fn look<T>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, StateError>,
    ) -> Result<T, Problem> {
        self.with_snapshot(read).map_err(|error| unreadable(&error))
    }
}

fn no_holder(id: &MaterialId) -> Problem {
    Problem::new(Code::Unavailable, format!("none of the nodes that hold {id} is reachable"))
}
