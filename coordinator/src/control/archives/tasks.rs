//! Has nodes execute the queued writes to archives and deletions from them.

use super::jobs::ArchiveKeeper;
use crate::{
    change_broadcast::ChangedObject,
    control::{Control, leader_timer::LeaderTimer, node_calls::send},
    core::data::{
        commands::archive::ArchiveCommand,
        encoding::stored_records::StateError,
        records::{
            archives::{ArchiveTask, ArchiveTasks},
            background::Job,
            cluster::Meta,
            materials::{ArchiveRecord, ArchiveStage, Materials},
        },
        state::reader::TableReader as _,
    },
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use microtome_outgoing_http::retry_delay;
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    internal::{ArchiveDeletion, ArchiveJobKind},
};
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use reqwest::Method;
use std::{collections::BTreeMap, time::Duration};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Concurrent tasks per archive.
const CONCURRENT_TASKS: usize = 4;
/// Tasks examined per poll.
const SCANNED_MAX: usize = 1_000;
/// Initial and maximum pause after a failure. It doubles with each failure in a row, because a retry may send a whole file.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(120));

pub(super) async fn execute(keeper: &ArchiveKeeper<'_>) {
    let ArchiveKeeper { control, stop, .. } = *keeper;
    let mut timer = LeaderTimer::every(POLL_INTERVAL, control, Job::upkeep("Starting transfers to archives"));
    let (mut running, mut archive_of) = (FuturesUnordered::new(), BTreeMap::<MaterialId, String>::new());
    let mut failures_by_archive = BTreeMap::<String, u32>::new();
    let mut cursor = None;
    loop {
        tokio::select! {
            goes_on = timer.tick(stop) => if !goes_on { return },
            Some((id, failures)) = running.next() => {
                failures_by_archive.extend(archive_of.remove(&id).map(|archive| (archive, failures)));
            }
        }
        if control.group.leads_in_term().is_none() {
            continue;
        }
        control.forget_errors_of_ended_tasks();
        let due = control.due_archive_tasks(&mut archive_of, &mut cursor);
        for (id, task) in timer.check(due).unwrap_or_default() {
            let failures = failures_by_archive.get(&task.archive).copied().unwrap_or(0);
            running.push(Box::pin(keeper.attempt_task(id, task, failures)));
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
        let awaits_review =
            self.group.read(|view| view.get_record::<Meta>(&()))?.is_some_and(|meta| meta.awaits_review());
        let mut due = Vec::new();
        for (id, task) in tasks {
            let has_slot = running.values().filter(|archive| **archive == task.archive).count() < CONCURRENT_TASKS;
            if has_slot
                && !running.contains_key(&id)
                && task.delete_at.is_none_or(|at| !awaits_review && at <= Timestamp::now())
            {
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
}

impl ArchiveKeeper<'_> {
    /// Returns the material, and the number of the archive's failures in a row.
    async fn attempt_task(&self, id: MaterialId, task: ArchiveTask, failures: u32) -> (MaterialId, u32) {
        let (control, result) = (self.control, self.execute_task(&id, &task).await);
        control.observe(|observed| observed.archive_transfers.percent.remove(&id));
        let Err(Problem { code, detail, .. }) = result else {
            control.observe(|observed| observed.archive_transfers.task_errors.remove(&id));
            return (id, 0);
        };
        if code == Code::Gone {
            tokio::time::sleep(RETRY_DELAYS.0).await;
            return (id, failures);
        }
        tracing::warn!(material = %id, archive = task.archive, error = detail, "cannot change an archive; will retry");
        control.observe(|observed| observed.archive_transfers.record_task_error(&id, detail));
        control.group.changes().publish([ChangedObject::Material(id.clone())]);
        tokio::time::sleep(retry_delay(RETRY_DELAYS.0, RETRY_DELAYS.1, failures)).await;
        (id, failures + 1)
    }

    async fn execute_task(&self, id: &MaterialId, task: &ArchiveTask) -> Result<(), Problem> {
        let _lock = self.lock(id).await;
        if task.delete_at.is_some() {
            return self.delete(id, task).await;
        }
        match self
            .control
            .stored::<Materials>(id)?
            .and_then(|record| Some((record.archive?, record.description_version)))
        {
            Some((ArchiveRecord { stage: ArchiveStage::Copying { .. }, .. }, _)) => self.write(id, &task.archive).await,
            Some((copy, version)) if copy.is_verified => {
                match self.run_job(&task.archive, id, ArchiveJobKind::Describe).await? {
                    Some(_) => self.propose(ArchiveCommand::Described { material: id.clone(), version }).await,
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    async fn delete(&self, id: &MaterialId, task: &ArchiveTask) -> Result<(), Problem> {
        let (control, archive) = (self.control, &task.archive);
        let deletion = ArchiveDeletion { used_locations: self.expected(archive)?.used_locations };
        let request = control.archive_request(Method::DELETE, &control.any_node()?, &format!("{archive}/{id}"));
        send(request.query(&deletion)).await?;
        self.propose(ArchiveCommand::Deleted { material: id.clone() }).await
    }

    async fn write(&self, id: &MaterialId, archive: &str) -> Result<(), Problem> {
        let Some(node) = self.run_job(archive, id, ArchiveJobKind::Write).await? else { return Ok(()) };
        // A folder that is not shared would be lost together with this node.
        let others: Vec<_> = self.control.nodes_up()?.into_iter().filter(|(_, url)| *url != node).collect();
        let other = others.choose(&mut rand::rng()).map(|(_, url)| url.clone());
        if let Some(other) = other
            && send(self.control.archive_request(Method::HEAD, &other, &format!("{archive}/{id}"))).await.is_err()
        {
            let detail =
                format!("{other} cannot read the copy that {node} has written: all nodes must share the archive");
            return Err(Problem::new(Code::ArchiveUnavailable, detail));
        }
        self.propose(ArchiveCommand::Verified { material: id.clone(), archive: archive.to_owned() }).await
    }
}
