//! Finds the room that work lacks, at the least cost to the trash.
//!
//! Room that a node is freeing anyway comes first, then that of [stand-ins](crate::storage::trash::stand_ins), and then the trash's files
//! by their [`Turn`]. Among the nodes that would do, the one that needs the cheapest of these is chosen.

use super::stand_ins;
use crate::{
    data::{
        commands::{command::Command, deletions::DeletionCommand},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cluster::{Meta, MetaRecord},
            deletions::{KeptOnNode, Turn},
            materials::{Materials, replicas::ReplicasToDelete},
            node_selector::NodeTraits,
        },
        state::reader::TableReader as _,
    },
    storage::{
        concatenation::node_choice::UploadParts,
        nodes::{plan_context::PlanContext, snapshot::ClusterSnapshot},
        placement::{
            node_preference::NodePreference,
            room::{NodeRoom, Room},
            stand_in_room::StandIn,
        },
    },
};
use microtome_proto::{MaterialId, NodeId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// If room is lacking again within this time, twice as much is freed, so that small uploads do not wait one by one.
const SHORTAGE_MS: u64 = 20_000;
/// That stops at this fraction of the disk.
const MARGIN_DIVISOR: u64 = 100;

/// A new file that looks for a node.
#[derive(Debug, Clone, Copy)]
pub struct Demand<'a> {
    pub size: u64,
    pub preference: &'a NodePreference,
    /// The parts that it is joined from. Its node needs room for those that it lacks, too.
    pub parts: &'a [MaterialId],
    /// Whether another node needs room for it as well.
    pub has_second_copy: bool,
}

/// A node that has room once the commands are applied, and it has deleted and reported what it is told to.
#[derive(Debug, PartialEq)]
pub struct Relief {
    pub node: NodeId,
    /// The same for the second copy.
    pub second: Option<NodeId>,
    pub commands: Vec<Command>,
}

/// A clone that waits for room on one of these nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LackOfRoom {
    pub(crate) size: u64,
    pub(crate) nodes: Vec<NodeId>,
}

pub(crate) struct PlannedRoom {
    pub(crate) commands: Vec<Command>,
    /// Whether every clone will get its room.
    pub(crate) serves_all: bool,
}

/// Returns `None` if even an empty trash would not be enough. `ahead` has the sizes of the uploads that wait before it.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn for_upload(
    snapshot: &ClusterSnapshot<'_>,
    demand: Demand<'_>,
    ahead: &[u64],
) -> Result<Option<Relief>, StateError> {
    let statuses = snapshot.statuses()?;
    let ctx = PlanContext::of(snapshot, &statuses)?;
    let room = Room::load(snapshot.view, &statuses)?;
    let Some(parts) = UploadParts::read(snapshot.view, demand.parts)? else { return Ok(None) };
    let mut needs = Vec::new();
    for node in room.taking_uploads().filter(|node| !node.status.reach.is_cut_from_leader) {
        let is_allowed = demand.preference.unmet_by(&NodeTraits::of(node.id, &node.status.record)).is_some();
        if is_allowed && parts.are_available_to(node.id, &statuses) {
            let missing: u64 = parts.missing_at(node.id).map(|(_, part)| part.size).sum();
            needs.push((node, demand.size.saturating_add(missing)));
        }
    }
    let mut search = Search::new(&ctx, &room)?;
    for size in ahead {
        let anywhere: Vec<_> = room.taking_uploads().map(|node| (node, *size)).collect();
        search.claim(&anywhere)?;
    }
    let Some(first) = search.make_room(&needs)? else { return Ok(None) };
    let mut second = None;
    let others = room.accepting_work().filter(|node| node.id != first && !node.status.lacks_second_copies());
    let others: Vec<_> = others.map(|node| (node, demand.size)).collect();
    if demand.has_second_copy && !others.is_empty() {
        let Some(node) = search.make_room(&others)? else { return Ok(None) };
        second = Some(node.clone());
    }
    Ok(Some(Relief { node: first.clone(), second, commands: search.commands() }))
}

/// Whether the trash has files that may give way now.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn has_room_to_give(snapshot: &ClusterSnapshot<'_>) -> Result<bool, StateError> {
    let statuses = snapshot.statuses()?;
    let room = Room::load_with_trash(snapshot.view, &statuses)?;
    Ok(room.accepting_work().any(|node| room.disk(node).trash > 0))
}

/// Makes room for what the nodes wait with, and for clones, which come with the most urgent first.
pub(crate) fn plan(ctx: &PlanContext<'_>, room: &Room<'_>, clones: &[LackOfRoom]) -> Result<PlannedRoom, StateError> {
    let mut search = Search::new(ctx, room)?;
    for node in room.nodes().iter().filter(|node| node.status.is_up()) {
        let Some(report) = node.report() else { continue };
        let mut lacking = node.status.news.room_lacking;
        if node.status.accepts_work() && report.disk_total > 0 {
            // Programs of runs and other processes take room without asking.
            let overdrawn = report.disk_reserve.saturating_sub(report.disk_free);
            lacking = lacking.max(overdrawn).max(u64::from(report.disk_full));
        }
        if lacking > 0 {
            let lacking = lacking.saturating_sub(search.coming(node)?);
            search.free_cheapest(&[(node, lacking)])?;
        }
    }
    let mut serves_all = true;
    for clone in clones {
        let needs: Vec<_> = clone.nodes.iter().filter_map(|node| Some((room.node(node)?, clone.size))).collect();
        serves_all &= search.make_room(&needs)?.is_some();
    }
    Ok(PlannedRoom { commands: search.commands(), serves_all })
}

/// A node, and a number of bytes on it.
type Need<'a> = (&'a NodeRoom<'a>, u64);

/// What has to go on one node.
#[derive(Default)]
struct Price {
    stand_ins: Vec<StandIn>,
    files: Vec<MaterialId>,
    /// The turn and the time of removal of the last file that is needed.
    dearest: Option<(Turn, Timestamp)>,
}

/// Serves one need after the other. Its figures are by [disk](crate::data::state::layout::Site::disk).
struct Search<'a> {
    ctx: &'a PlanContext<'a>,
    room: &'a Room<'a>,
    meta: MetaRecord,
    /// The bytes that are being freed, for the disks that have been looked at.
    coming: BTreeMap<usize, u64>,
    /// The bytes that earlier needs will take.
    claimed: BTreeMap<usize, u64>,
    /// Those that are left, once they have been looked for.
    stand_ins: Option<Vec<StandIn>>,
    to_drop: Vec<StandIn>,
    to_give_way: BTreeSet<MaterialId>,
}

impl<'a> Search<'a> {
    fn new(ctx: &'a PlanContext<'a>, room: &'a Room<'a>) -> Result<Self, StateError> {
        Ok(Self {
            ctx,
            room,
            meta: ctx.view.get_record::<Meta>(&())?.unwrap_or_default(),
            coming: BTreeMap::new(),
            claimed: BTreeMap::new(),
            stand_ins: None,
            to_drop: Vec::new(),
            to_give_way: BTreeSet::new(),
        })
    }

    /// Takes room on one of the nodes, and frees it if need be.
    fn make_room(&mut self, needs: &[Need<'a>]) -> Result<Option<&'a NodeId>, StateError> {
        if let Some(node) = self.claim(needs)? {
            return Ok(Some(node));
        }
        let mut lacks = Vec::with_capacity(needs.len());
        for &(node, size) in needs {
            lacks.push((node, self.lacking(node, size)?));
        }
        let Some(position) = self.free_cheapest(&lacks)? else { return Ok(None) };
        let (node, size) = needs[position];
        *self.claimed.entry(node.site.disk).or_default() += size;
        Ok(Some(node.id))
    }

    /// Takes room that is there or is coming.
    fn claim(&mut self, needs: &[Need<'a>]) -> Result<Option<&'a NodeId>, StateError> {
        for &(node, size) in needs {
            if self.lacking(node, size)? == 0 {
                *self.claimed.entry(node.site.disk).or_default() += size;
                return Ok(Some(node.id));
            }
        }
        Ok(None)
    }

    fn lacking(&mut self, node: &NodeRoom<'_>, size: u64) -> Result<u64, StateError> {
        let claimed = self.claimed.get(&node.site.disk).copied().unwrap_or(0);
        Ok(self.room.lacking(node, size, claimed).saturating_sub(self.coming(node)?))
    }

    fn coming(&mut self, node: &NodeRoom<'_>) -> Result<u64, StateError> {
        if let Some(bytes) = self.coming.get(&node.site.disk) {
            return Ok(*bytes);
        }
        let mut bytes = 0;
        for sharer in self.room.on_disk_of(node) {
            bytes += sharer.being_freed(self.ctx.now_ms).max(ordered_deletions(self.ctx, sharer.id)?);
        }
        self.coming.insert(node.site.disk, bytes);
        Ok(bytes)
    }

    /// Frees what one of the nodes lacks. Returns its position.
    fn free_cheapest(&mut self, lacks: &[Need<'a>]) -> Result<Option<usize>, StateError> {
        if self.meta.suspends_expiry(self.ctx.at) {
            return Ok(None);
        }
        let mut best: Option<(usize, Price)> = None;
        for (position, &(node, lacking)) in lacks.iter().enumerate() {
            if lacking > 0
                && let Some(price) = self.price(node, lacking)?
                && best.as_ref().is_none_or(|(_, other)| price.dearest < other.dearest)
            {
                best = Some((position, price));
            }
        }
        let Some((position, price)) = best else { return Ok(None) };
        self.pay(price)?;
        Ok(Some(position))
    }

    /// Returns `None` if the node cannot free that much.
    fn price(&mut self, node: &NodeRoom<'_>, mut lacking: u64) -> Result<Option<Price>, StateError> {
        if self.stand_ins.is_none() {
            self.stand_ins = Some(stand_ins::find(self.ctx, &self.meta)?);
        }
        let mut price = Price::default();
        for stand_in in self.stand_ins.iter().flatten() {
            let is_here = self.room.node(&stand_in.node).is_some_and(|holder| holder.site.disk == node.site.disk);
            if is_here && lacking > 0 {
                lacking = lacking.saturating_sub(stand_in.size);
                price.stand_ins.push(stand_in.clone());
            }
        }
        if lacking == 0 {
            return Ok(Some(price));
        }
        if lacking > self.room.trash_on_disk_of(self.ctx.view, node)? {
            return Ok(None);
        }
        let mut margin = self.margin(node).saturating_sub(lacking);
        for (turn, removed_at, id, size) in self.next_in_line(node, lacking + margin)? {
            if lacking > 0 {
                margin = margin.saturating_sub(size.saturating_sub(lacking));
                lacking = lacking.saturating_sub(size);
                price.dearest = Some((turn, removed_at));
            } else if size <= margin && price.dearest.is_some_and(|(needed, _)| needed == turn) {
                margin -= size;
            } else {
                break;
            }
            price.files.push(id);
        }
        Ok(price.dearest.is_some().then_some(price))
    }

    /// Returns how much to free at least, if that costs no dearer turn.
    fn margin(&self, node: &NodeRoom<'_>) -> u64 {
        let recent = self.meta.gave_way.as_ref().filter(|last| self.ctx.at.millis_since(last.at) < SHORTAGE_MS);
        recent.map_or(0, |last| last.bytes.saturating_mul(2).min(self.room.disk(node).total / MARGIN_DIVISOR))
    }

    /// Returns the first files to give way on a node's disk: enough for `bytes`, or as many as one command takes.
    fn next_in_line(
        &self,
        node: &NodeRoom<'_>,
        bytes: u64,
    ) -> Result<Vec<(Turn, Timestamp, MaterialId, u64)>, StateError> {
        let count_max = self.ctx.limits.commands_max.saturating_sub(self.to_give_way.len());
        let mut line = Vec::new();
        for sharer in self.room.on_disk_of(node) {
            let mut left = bytes;
            let end = line.len() + count_max;
            for entry in self.ctx.view.scan_records::<KeptOnNode>(&key_encoding::node(sharer.id), None) {
                if left == 0 || line.len() == end {
                    break;
                }
                let ((_, turn, removed_at, id), size) = entry?;
                if !self.to_give_way.contains(&id) {
                    left = left.saturating_sub(size);
                    line.push((turn, removed_at, id, size));
                }
            }
        }
        line.sort_unstable();
        line.truncate(count_max);
        Ok(line)
    }

    fn pay(&mut self, price: Price) -> Result<(), StateError> {
        if let Some(left) = &mut self.stand_ins {
            let dropped: BTreeSet<_> = price.stand_ins.iter().map(|stand_in| stand_in.generation).collect();
            left.retain(|stand_in| !dropped.contains(&stand_in.generation));
        }
        for stand_in in price.stand_ins {
            self.count_as_coming(&stand_in.node, stand_in.size)?;
            self.to_drop.push(stand_in);
        }
        for id in price.files {
            if let Some(file) = self.ctx.view.get_record::<Materials>(&id)?
                && self.to_give_way.insert(id)
            {
                for replica in file.verified() {
                    self.count_as_coming(&replica.node, file.size)?;
                }
            }
        }
        Ok(())
    }

    fn count_as_coming(&mut self, node: &NodeId, bytes: u64) -> Result<(), StateError> {
        if let Some(node) = self.room.node(node).filter(|node| node.status.is_up()) {
            let coming = self.coming(node)?;
            self.coming.insert(node.site.disk, coming + bytes);
        }
        Ok(())
    }

    fn commands(&self) -> Vec<Command> {
        let mut commands = Vec::new();
        for chunk in self.to_drop.chunks(self.ctx.limits.commands_max) {
            let replicas = chunk.iter().map(|it| (it.material.clone(), it.node.clone(), it.generation)).collect();
            commands.push(Command::Deletion(DeletionCommand::DropStandIns { replicas }));
        }
        if !self.to_give_way.is_empty() {
            let materials = self.to_give_way.iter().cloned().collect();
            commands.push(Command::Deletion(DeletionCommand::GiveWay { materials }));
        }
        commands
    }
}

/// Returns the bytes of the replicas that a node has yet to delete, and can.
fn ordered_deletions(ctx: &PlanContext<'_>, node: &NodeId) -> Result<u64, StateError> {
    let mut bytes = 0;
    for key in ctx.view.scan_keys::<ReplicasToDelete>(&key_encoding::node(node), None).take(ctx.limits.examined_max) {
        let Some(file) = ctx.view.get_record::<Materials>(&key?.1)? else { continue };
        // The node first has the replica verified that is to remain.
        let is_elsewhere = file.verified().any(|replica| ctx.statuses.is(&replica.node, |status| status.is_up()));
        if file.is_deleted_for_good() || file.is_archived() || is_elsewhere {
            bytes += file.size;
        }
    }
    Ok(bytes)
}
