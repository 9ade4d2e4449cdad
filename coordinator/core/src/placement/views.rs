//! Words the planner's totals: the losses that materials survive, and the work that waits.

use crate::{
    deletions::giving_way,
    materials::records::Materials,
    nodes::status::NodeStatuses,
    placement::{
        obstacle::Obstacle,
        room::{NodeRoom, Room},
        rule::Spread,
    },
    replicas::{
        records::{IncomingReplicaRecord, IncomingReplicas, ReplicasByNode},
        totals::PlacementTotals,
    },
    runs::records::RunsOnNode,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    NodeId,
    placement::{FailureDomain, LossImpact, PlacementStatus, PlacementWait, PlacementWork, WaitEnd},
    wording,
};
use std::cmp::Reverse;

/// Maximum number of uploads and of runs that are named for one drain.
const NAMED_MAX: usize = 10;

pub(crate) fn count_materials(count: u64) -> String {
    format!("{count} material{}", if count == 1 { "" } else { "s" })
}

impl ClusterSnapshot<'_> {
    pub fn placement_status(
        &self,
        totals: &PlacementTotals,
        default_population: u32,
    ) -> Result<PlacementStatus, StateError> {
        let statuses = self.statuses()?;
        let room = Room::load_with_trash(self.view, &statuses)?;
        let members = room.layout.spread_over(|node| statuses.is(node, |status| status.is_member()));
        let running = room.layout.spread_over(|node| statuses.is(node, |status| status.counts()));
        let has_zones = room.nodes().iter().any(|node| node.status.record.zone.is_some());
        let domains = FailureDomain::ALL.into_iter().filter(|domain| has_zones || *domain != FailureDomain::Zone);
        let just_left = self.unreachable_holder(&statuses)?;
        let is_known = totals.is_complete && just_left.is_none();
        let mut in_sources = Vec::new();
        for (readers, count) in self.files_only_in_sources(&statuses)? {
            in_sources.push((room.layout.spread_over(|node| readers.contains(node)), count));
        }
        let impact = |of| {
            let with_one_reader = in_sources.iter().filter(|(readers, _)| readers.in_domain(of) < 2);
            let at_risk = totals.by_spread.sum(|spread| spread.in_domain(of) < 2)
                + with_one_reader.map(|(_, count)| count).sum::<u64>();
            LossImpact { of, is_survived: is_known && at_risk == 0 && running.in_domain(of) > 1, at_risk }
        };
        let losses: Vec<_> = domains.map(impact).collect();
        let below_default = totals.by_population.sum(|population| *population < default_population as usize);
        let mut waits = describe_waits(totals, &statuses);
        for node in room.nodes().iter().filter(|node| node.status.is_draining()) {
            waits.extend(self.work_on_draining_node(node.id, &statuses)?);
            waits.extend(unknown_files(node, &statuses));
        }
        let mut hints = Vec::new();
        if members.machines == 1 {
            hints.push(
                "The cluster stores everything on one machine. To survive its loss, add a node on another.".to_owned(),
            );
        }
        if below_default > 0 {
            hints.push(format!(
                "Materials with fewer replicas than the default population of {default_population}: {below_default}. \
                 'microtome materials population {default_population} --all' raises them."
            ));
        }
        let at = self.observations.wall_clock_at(self.now_ms).unwrap_or_default();
        Ok(PlacementStatus {
            summary: if let Some(node) = just_left {
                format!("not known while {} is unreachable", statuses.name_and_id(node))
            } else if totals.is_complete {
                summarise(&losses, members)
            } else {
                "not known until all materials are checked".to_owned()
            },
            losses,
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

    /// Returns a node whose replicas still count for the planner, although nobody can read them.
    fn unreachable_holder<'s>(&self, statuses: &'s NodeStatuses<'_>) -> Result<Option<&'s NodeId>, StateError> {
        // A new leader has not yet heard from any node.
        let is_settled = self.observations.leader_for_ms(self.now_ms) >= self.timing.unreachable_after_ms;
        for (id, status) in statuses.iter() {
            let is_missed = status.counts() && !status.is_up() && (is_settled || status.observation.is_some());
            if is_missed && self.view.scan_keys::<ReplicasByNode>(&key_encoding::node(id), None).next().is_some() {
                return Ok(Some(id));
            }
        }
        Ok(None)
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
            let ((_, id), IncomingReplicaRecord { generation, size, copying: false }) = entry? else { continue };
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

/// Names the losses that are survived, and the smallest one that is not although the cluster is large enough.
fn summarise(losses: &[LossImpact], members: Spread) -> String {
    let mut survived: Vec<_> =
        losses.iter().filter(|loss| loss.is_survived).map(|loss| format!("any one {}", loss.of.as_str())).collect();
    // The loss of a zone or a machine includes that of a node.
    if survived.len() > 1 {
        survived.pop();
    }
    let survived = if survived.is_empty() {
        "possibly not even the loss of one node".to_owned()
    } else {
        format!("the loss of {}", survived.join(" or "))
    };
    match losses.iter().rfind(|loss| loss.at_risk > 0 && members.in_domain(loss.of) > 1) {
        Some(loss) => format!("{survived} ({} without a second {})", count_materials(loss.at_risk), loss.of.as_str()),
        None => survived,
    }
}

/// Returns the waits, those that need an administrator first.
pub(crate) fn describe_waits(totals: &PlacementTotals, statuses: &NodeStatuses<'_>) -> Vec<PlacementWait> {
    let describe = |((work, obstacle), count): (&(PlacementWork, Obstacle), u64)| {
        let (subject, cause) = (describe_work(work, statuses), obstacle.describe(statuses));
        let text = format!("{subject} waits with {}: {cause}.", count_materials(count));
        PlacementWait { work: work.clone(), count, ends: obstacle.ends(), text }
    };
    let mut waits: Vec<_> = totals.waits.iter().map(describe).collect();
    waits.sort_by_key(|wait| Reverse((wait.ends, wait.count)));
    waits
}

fn describe_work(work: &PlacementWork, statuses: &NodeStatuses<'_>) -> String {
    match work {
        PlacementWork::Repair => "Repair".to_owned(),
        PlacementWork::Drain(node) => format!("The drain of {}", statuses.name_and_id(node)),
        PlacementWork::Spread => "Moving replicas apart".to_owned(),
    }
}
