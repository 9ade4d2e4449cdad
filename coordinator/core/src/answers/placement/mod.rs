//! Words the planner's totals: the work that waits, beside [what the cluster survives](crate::storage::survival).

mod explanation;

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{
                Materials,
                replicas::{IncomingReplicaRecord, IncomingReplicas},
            },
            runs::RunsOnNode,
        },
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{snapshot::ClusterSnapshot, status::NodeStatuses},
        placement::{
            obstacle::{NodeObstacle, Obstacle},
            room::{NodeRoom, Room},
        },
        replicas::totals::PlacementTotals,
        survival::{votes::Attendance, wording::count_materials},
        trash::giving_way,
    },
};
use microtome_proto::{
    NodeId,
    placement::{PlacementStatus, PlacementWait, PlacementWork, WaitEnd},
    wording,
};
use std::cmp::Reverse;

/// Maximum number of uploads and of runs that are named for one drain.
const NAMED_MAX: usize = 10;

impl ClusterSnapshot<'_> {
    pub fn placement_status(
        &self,
        totals: &PlacementTotals,
        attendance: &Attendance,
        default_population: u32,
    ) -> Result<PlacementStatus, StateError> {
        let statuses = self.statuses()?;
        let room = Room::load_with_trash(self.view, &statuses)?;
        let survival = self.survival(totals, attendance)?;
        let below_default = totals.by_population.sum(|population| *population < default_population as usize);
        let mut waits = describe_waits(totals, &statuses);
        for node in room.nodes().iter().filter(|node| node.status.is_draining()) {
            waits.extend(self.work_on_draining_node(node.id, &statuses)?);
            waits.extend(unknown_files(node, &statuses));
        }
        let mut hints = survival.hints(room.layout.has_always_had_one_node);
        if below_default > 0 {
            hints.push(format!(
                "Materials with fewer replicas than the default population of {default_population}: {below_default}. \
                 'microtome materials population {default_population} --all' raises them."
            ));
        }
        let at = self.observations.wall_clock_at(self.now_ms).unwrap_or_default();
        Ok(PlacementStatus {
            summary: survival.summary(),
            losses: survival.impacts(),
            unreadable: survival.unreadable,
            repair_room: survival.room_for_repair(),
            misplaced: totals.waits.sum(|(work, _)| *work == PlacementWork::Spread),
            below_default_population: below_default,
            is_complete: totals.is_complete,
            room: room.total(),
            trash_bytes: giving_way::trash_bytes(self.view)?,
            trash: Some(giving_way::trash(self.view, at)?),
            removed_back_to: giving_way::removed_back_to(self.view, at)?,
            disk_total: room.size_of_disks(),
            waits,
            hints,
        })
    }

    /// Returns the uploads and runs that a drain lets finish.
    fn work_on_draining_node(
        &self,
        node: &NodeId,
        statuses: &NodeStatuses<'_>,
    ) -> Result<Vec<PlacementWait>, StateError> {
        let (prefix, work) = (key_encoding::node(node), PlacementWork::Drain(node.clone()));
        let mut causes = Vec::new();
        for entry in self.view.scan_records::<IncomingReplicas>(&prefix, None).take(NAMED_MAX) {
            let ((_, id), IncomingReplicaRecord { generation, size, copying: false, .. }) = entry? else { continue };
            let name = self.view.get_record::<Materials>(&id)?.map(|record| record.spec.name).unwrap_or_default();
            let arrived = self.observations.arrival(&id, node, generation).map_or(0, |arrival| arrival.offset);
            causes.push(format!(
                "is waiting for the upload of '{name}' ({id}), {} of {} received: abort it with 'microtome rm {id}'",
                wording::size(arrived),
                wording::size(size)
            ));
        }
        for entry in self.view.scan_keys::<RunsOnNode>(&prefix, None).take(NAMED_MAX) {
            causes.push(format!("waits: {}", Obstacle::Run(entry?.1).describe(statuses)));
        }
        let subject = describe_work(&work, statuses);
        let wait = |cause| PlacementWait {
            work: work.clone(),
            count: 1,
            ends: WaitEnd::Later,
            text: format!("{subject} {cause}."),
        };
        Ok(causes.into_iter().map(wait).collect())
    }
}

/// A drain cannot move the replicas of materials that the state lacks.
fn unknown_files(node: &NodeRoom<'_>, statuses: &NodeStatuses<'_>) -> Option<PlacementWait> {
    let (work, count) = (PlacementWork::Drain(node.id.clone()), node.status.unknown_replicas());
    let subject = describe_work(&work, statuses);
    let text = format!(
        "{subject} waits for unknown files ({count}), which may have no other copy. Run 'microtome cluster recover'."
    );
    (count > 0).then_some(PlacementWait { work, count, ends: WaitEnd::ByAdministrator, text })
}

/// Returns the waits, those that need an administrator first.
pub(crate) fn describe_waits(totals: &PlacementTotals, statuses: &NodeStatuses<'_>) -> Vec<PlacementWait> {
    let drain = drain_that_leaves_too_few(totals, statuses);
    let describe = |((work, obstacle), count): (&(PlacementWork, Obstacle), u64)| {
        let (subject, cause) = (describe_work(work, statuses), obstacle.describe(statuses));
        let mut text = format!("{subject} waits with {}: {cause}.", count_materials(count));
        if let Some(node) = drain
            && matches!(obstacle, Obstacle::NoNode | Obstacle::At(_, NodeObstacle::Silent | NodeObstacle::Down))
        {
            text += &format!(" To stop the drain instead, run 'microtome nodes uncordon {node}'.");
        }
        PlacementWait { work: work.clone(), count, ends: obstacle.ends(), text }
    };
    let mut waits: Vec<_> = totals.waits.iter().map(describe).collect();
    waits.sort_by_key(|wait| Reverse((wait.ends, wait.count)));
    waits
}

/// Returns a running node that is being drained, if the other running nodes are too few for some population.
fn drain_that_leaves_too_few<'s>(totals: &PlacementTotals, statuses: &'s NodeStatuses<'_>) -> Option<&'s NodeId> {
    let running = || statuses.iter().filter(|(_, status)| status.is_up());
    let staying = running().filter(|(_, status)| !status.is_draining()).count();
    if totals.by_population.sum(|population| *population > staying) == 0 {
        return None;
    }
    running().find(|(_, status)| status.is_draining()).map(|(id, _)| id)
}

fn describe_work(work: &PlacementWork, statuses: &NodeStatuses<'_>) -> String {
    match work {
        PlacementWork::Repair => "Repair".to_owned(),
        PlacementWork::Drain(node) => format!("The drain of {}", statuses.name_and_id(node)),
        PlacementWork::Spread => "Moving replicas apart".to_owned(),
    }
}
