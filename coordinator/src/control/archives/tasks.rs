//! Has nodes execute the queued writes to archives and deletions from them.

use crate::{
    change_broadcast::ChangedObject,
    control::{
        Control,
        leader_timer::LeaderTimer,
        node_calls::{fetch_json, send},
        unreadable,
    },
    core::{
        archive::{
            commands::ArchiveCommand,
            tasks::{ArchiveTask, ArchiveTasks},
        },
        command::Command,
        materials::records::Materials,
        state::reader::{StateError, TableReader as _},
    },
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{ArchiveManifest, ArchiveProgress},
};
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use reqwest::Method;
use std::{collections::BTreeMap, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Concurrent tasks per archive.
const CONCURRENT_TASKS: usize = 4;
/// Tasks examined per poll.
const SCANNED_MAX: usize = 1_000;
/// Initial and maximum pause after a failure. It doubles with each failure in a row, because a retry may send a whole file.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(120));

pub(super) async fn execute(control: &Control, stop: &CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL);
    let (mut running, mut archive_of) = (FuturesUnordered::new(), BTreeMap::<MaterialId, String>::new());
    let mut retry_delays = BTreeMap::<String, Duration>::new();
    let mut cursor = None;
    loop {
        tokio::select! {
            goes_on = timer.tick(&control.group, stop) => if !goes_on { return },
            Some((id, next_delay)) = running.next() => {
                retry_delays.extend(archive_of.remove(&id).map(|archive| (archive, next_delay)));
            }
        }
        if control.group.leads_in_term().is_none() {
            continue;
        }
        control.forget_errors_of_ended_tasks();
        let due = control.due_archive_tasks(&mut archive_of, &mut cursor);
        for (id, task) in due.inspect_err(|error| tracing::error!(%error, "cannot read the state")).unwrap_or_default()
        {
            let delay = retry_delays.get(&task.archive).copied().unwrap_or(RETRY_DELAYS.0);
            running.push(Box::pin(control.attempt_archive_task(id, task, delay)));
        }
    }
}

impl Control {
    /// Chooses tasks and adds them to `running`. The choice is random, so that failing tasks do not hold up the others.
    fn due_archive_tasks(
        &self,
        running: &mut BTreeMap<MaterialId, String>,
        cursor: &mut Option<MaterialId>,
    ) -> Result<Vec<(MaterialId, ArchiveTask)>, StateError> {
        let mut tasks = self.group.read(|view| {
            view.scan_records::<ArchiveTasks>(&[], cursor.as_ref()).take(SCANNED_MAX).collect::<Result<Vec<_>, _>>()
        })?;
        *cursor = tasks.get(SCANNED_MAX - 1).map(|(id, _)| id.clone());
        tasks.shuffle(&mut rand::rng());
        let mut due = Vec::new();
        for (id, task) in tasks {
            let has_slot = running.values().filter(|archive| **archive == task.archive).count() < CONCURRENT_TASKS;
            if has_slot && !running.contains_key(&id) && task.delete_at.is_none_or(|at| at <= Timestamp::now()) {
                running.insert(id.clone(), task.archive.clone());
                due.push((id, task));
            }
        }
        Ok(due)
    }

    fn archive_task(&self, id: &MaterialId) -> Option<ArchiveTask> {
        self.group.read(|view| view.get_record::<ArchiveTasks>(id)).ok().flatten()
    }

    fn forget_errors_of_ended_tasks(&self) {
        self.observe(|observed| observed.archive_transfers.task_errors.retain(|id, _| self.archive_task(id).is_some()));
    }

    /// Returns the material, and the pause after the archive's next failure.
    async fn attempt_archive_task(&self, id: MaterialId, task: ArchiveTask, delay: Duration) -> (MaterialId, Duration) {
        let result = match task.delete_at {
            Some(_) => self.delete_from_archive(&id, &task).await,
            None => self.write_to_archive(&id, &task).await,
        };
        self.observe(|observed| observed.archive_transfers.percent.remove(&id));
        let Err(Problem { detail, .. }) = result else { return (id, RETRY_DELAYS.0) };
        tracing::warn!(material = %id, archive = task.archive, error = detail, "cannot change an archive; will retry");
        self.observe(|observed| observed.archive_transfers.record_task_error(&id, detail));
        self.group.changes().publish([ChangedObject::Material(id.clone())]);
        tokio::time::sleep(delay).await;
        (id, RETRY_DELAYS.1.min(delay * 2))
    }

    async fn delete_from_archive(&self, id: &MaterialId, task: &ArchiveTask) -> Result<(), Problem> {
        send(self.archive_request(Method::DELETE, &self.any_node()?, &format!("{}/{id}", task.archive))).await?;
        self.group.propose(Command::Archive(ArchiveCommand::Deleted { material: id.clone() })).await?.into_result()?;
        Ok(())
    }

    async fn write_to_archive(&self, id: &MaterialId, task: &ArchiveTask) -> Result<(), Problem> {
        let (node, manifest) = self.writer_and_manifest(id)?;
        let path = format!("{}/{id}", task.archive);
        loop {
            if self.group.leads_in_term().is_none() || self.archive_task(id).as_ref() != Some(task) {
                return Ok(());
            }
            match fetch_json(self.archive_request(Method::PUT, &node, &path).json(&manifest)).await? {
                ArchiveProgress::Verified => break,
                ArchiveProgress::Failed(cause) => {
                    return Err(Problem::new(Code::ArchiveUnavailable, format!("{node}: {cause}")));
                }
                ArchiveProgress::Running(percent) => {
                    self.observe(|observed| observed.archive_transfers.percent.insert(id.clone(), percent));
                    self.group.changes().publish([ChangedObject::Material(id.clone())]);
                }
            }
        }
        // A folder that is not shared would be lost together with this node.
        let others: Vec<_> = self.nodes_up()?.into_iter().filter(|(_, url)| *url != node).collect();
        let other = others.choose(&mut rand::rng()).map(|(_, url)| url.clone());
        if let Some(other) = other
            && let Err(Problem { detail, .. }) = send(self.archive_request(Method::GET, &other, &path)).await
        {
            let detail = format!("{other} cannot read the copy that {node} has written: {detail}");
            return Err(Problem::new(Code::ArchiveUnavailable, detail));
        }
        let verified = ArchiveCommand::Verified { material: id.clone(), archive: task.archive.clone() };
        self.group.propose(Command::Archive(verified)).await?.into_result()?;
        Ok(())
    }

    /// Every leader chooses the same node, and so continues a running write.
    fn writer_and_manifest(&self, id: &MaterialId) -> Result<(String, ArchiveManifest), Problem> {
        let found =
            self.with_snapshot(|snapshot| Ok(snapshot.view.get_record::<Materials>(id)?.zip(snapshot.locate(id)?)));
        let unavailable = || Problem::new(Code::Unavailable, format!("none of the nodes that hold {id} is reachable"));
        let (record, mut located) = found.map_err(|error| unreadable(&error))?.ok_or_else(unavailable)?;
        located.holders.sort_unstable();
        let node = located.holders.get(record.sequence as usize % located.holders.len().max(1));
        let (node, blake3) = node.cloned().zip(record.blake3.clone()).ok_or_else(unavailable)?;
        Ok((
            node,
            ArchiveManifest { material: id.clone(), size: record.size, blake3, description: record.description() },
        ))
    }
}
