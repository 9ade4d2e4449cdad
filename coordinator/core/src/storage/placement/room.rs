//! The one account of room, kept by disk.
//!
//! A disk's room is its reported free space, less the reservations of all its nodes, less what has been assigned to them
//! since their reports. A planning round or a preview takes from it what it assigns.

use super::{
    rule::{Location, rate},
    stand_in_room::StandInRoom,
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cluster::Meta,
            deletions::KeptBytes,
            materials::replicas::{IncomingReplicaRecord, IncomingReplicas, NodeTotals},
        },
        state::{
            layout::{Layout, Site, Spread},
            reader::{StateReader, TableReader as _},
        },
    },
    storage::nodes::{
        observations::NodeObservation,
        status::{NodeStatus, NodeStatuses},
    },
};
use microtome_proto::{MaterialId, NodeId, Timestamp, internal::Heartbeat, node::NodeReport};
use std::{collections::BTreeMap, sync::Arc};

/// A disk is nearly full if it has room for less than 1/N of its size.
const NEARLY_FULL_DIVISOR: u64 = 10;
/// An upload that has received nothing for this long is no load.
pub(crate) const IDLE_AFTER_MS: u64 = 10_000;
/// A sick disk counts as this many transfers, so that its node comes last among equally safe ones.
const SICK_DISK_LOAD: f64 = 1_000.0;

/// A file system with one or more nodes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Disk {
    /// Size in bytes. 0 if no node has reported it.
    pub(crate) total: u64,
    /// Bytes that are neither used nor promised.
    pub(crate) free: u64,
    /// Bytes in use once all transfers and deletions have finished.
    pub(crate) used_eventually: u64,
    /// The part of `free` that the trash has yet to give up. See [`Room::count_trash_as_free`].
    pub(crate) trash: u64,
}

/// A member node.
#[derive(Debug, Clone)]
pub(crate) struct NodeRoom<'a> {
    pub(crate) id: &'a NodeId,
    pub(crate) status: &'a NodeStatus<'a>,
    pub(crate) site: Site,
    /// Incoming clones, and uploads that are not idle.
    pub(crate) transfers: usize,
    /// Incoming clones.
    pub(crate) clones: usize,
    /// Bytes of its verified and incoming replicas.
    assigned: u64,
    /// Bytes of the incoming replicas that it has not reported.
    unreported: u64,
}

impl NodeRoom<'_> {
    pub(crate) fn report(&self) -> Option<&NodeReport> {
        self.status.observation.map(|observation| &observation.report)
    }

    /// Returns the bytes of its deleted replicas that its last report does not show as free.
    pub(crate) fn being_freed(&self, now_ms: u64) -> u64 {
        let Some(observation) = self.status.observation else { return 0 };
        let since_report = observation.assigned_bytes.unwrap_or(0).saturating_sub(self.assigned - self.unreported);
        since_report + observation.foreign_usage.just_deleted(now_ms)
    }

    fn add_incoming(&mut self, material: &MaterialId, record: &IncomingReplicaRecord) {
        let idle_ms = self.status.observation.and_then(|observation| {
            let transfer = observation.incoming.get(material).filter(|it| it.generation == record.generation)?;
            Some(observation.beat_ms.saturating_sub(transfer.advanced_ms))
        });
        // A second copy lasts as long as its upload, which may be days.
        let is_clone = record.copying && !record.is_second_copy;
        self.transfers += usize::from(is_clone || idle_ms.is_none_or(|idle_ms| idle_ms < IDLE_AFTER_MS));
        self.clones += usize::from(is_clone);
        self.assigned += record.size;
        self.unreported += if idle_ms.is_none() { record.size } else { 0 };
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Room<'a> {
    pub(crate) layout: Arc<Layout>,
    /// Sorted by id.
    nodes: Vec<NodeRoom<'a>>,
    /// By [`Site::disk`].
    disks: Vec<Disk>,
    pub(super) stand_in_room: StandInRoom,
}

impl<'a> Room<'a> {
    /// `statuses` must have all nodes of `view`.
    pub(crate) fn load(view: &dyn StateReader, statuses: &'a NodeStatuses<'a>) -> Result<Self, StateError> {
        let layout = statuses.layout();
        let directory = view.nodes()?;
        debug_assert_eq!(layout.sites.len(), directory.records().len());
        let mut nodes = Vec::with_capacity(layout.sites.len());
        for (((id, status), &site), &assigned) in
            statuses.iter().zip(layout.sites.values()).zip(directory.stored_bytes())
        {
            if status.is_member() {
                nodes.push(NodeRoom { id, status, site, transfers: 0, clones: 0, assigned, unreported: 0 });
            }
        }
        let disks = vec![Disk::default(); layout.sites.len()];
        let mut room = Self { nodes, disks, layout, stand_in_room: StandInRoom::Any };
        if room.nodes.iter().any(|node| node.status.is_briefly_away) {
            room.stand_in_room = StandInRoom::at(view, room.reported_at())?;
        }
        for entry in view.scan_records::<IncomingReplicas>(&[], None) {
            let ((node, material), record) = entry?;
            if let Some(index) = room.index(&node) {
                room.nodes[index].add_incoming(&material, &record);
            }
        }
        room.measure_disks();
        Ok(room)
    }

    /// Loads the room as people see it, for whom the trash is free room.
    pub(crate) fn load_with_trash(view: &dyn StateReader, statuses: &'a NodeStatuses<'a>) -> Result<Self, StateError> {
        let mut room = Self::load(view, statuses)?;
        room.count_trash_as_free(view)?;
        Ok(room)
    }

    /// Adds what the trash would give up to the room. No upload or clone may be assigned by these figures.
    pub(crate) fn count_trash_as_free(&mut self, view: &dyn StateReader) -> Result<(), StateError> {
        if view.get_record::<Meta>(&())?.unwrap_or_default().suspends_expiry(self.reported_at()) {
            return Ok(());
        }
        for entry in view.scan_records::<KeptBytes>(&[], None) {
            let (node, kept) = entry?;
            if let Some(index) = self.index(&node).filter(|index| self.nodes[*index].status.is_up()) {
                let disk = &mut self.disks[self.nodes[index].site.disk];
                disk.trash += kept.bytes;
                disk.free = disk.free.saturating_add(kept.bytes).min(disk.total);
            }
        }
        Ok(())
    }

    /// Returns the time of the latest report.
    fn reported_at(&self) -> Timestamp {
        self.nodes.iter().filter_map(|node| Some(node.status.observation?.beat_at)).max().unwrap_or_default()
    }

    /// The most cautious of the current reports describes a disk. Its other nodes add only what that cannot include.
    fn measure_disks(&mut self) {
        let mut reported: Vec<_> =
            self.nodes.iter().filter_map(|node| Some((node, node.status.observation?))).collect();
        if self.layout.has_shared_disks {
            reported.sort_by_key(|(node, observation)| (!node.status.is_up(), observation.report.disk_free));
        }
        for (node, NodeObservation { report, foreign_usage, assigned_bytes, .. }) in reported {
            let in_report = assigned_bytes.unwrap_or(node.assigned - node.unreported);
            let disk = &mut self.disks[node.site.disk];
            if disk.total == 0 {
                let used_eventually = foreign_usage.bytes.saturating_add(node.assigned);
                *disk = Disk { total: report.disk_total, free: report.disk_free, used_eventually, trash: 0 };
            } else if node.status.counts() {
                let added = report.disk_promised.saturating_add(node.assigned);
                disk.used_eventually = disk.used_eventually.saturating_add(added).saturating_sub(in_report);
            } else {
                continue;
            }
            // A small transfer can begin and end between two reports.
            let since_report = node.assigned.saturating_sub(in_report).max(node.unreported);
            disk.free = disk.free.saturating_sub(report.disk_promised).saturating_sub(since_report);
        }
    }

    fn index(&self, node: &NodeId) -> Option<usize> {
        self.nodes.binary_search_by(|other| other.id.cmp(node)).ok()
    }

    pub(crate) fn nodes(&self) -> &[NodeRoom<'a>] {
        &self.nodes
    }

    pub(crate) fn accepting_work(&self) -> impl Iterator<Item = &NodeRoom<'a>> {
        self.nodes.iter().filter(|node| node.status.accepts_work())
    }

    pub(crate) fn node(&self, node: &NodeId) -> Option<&NodeRoom<'a>> {
        self.index(node).map(|index| &self.nodes[index])
    }

    pub(crate) fn disk(&self, node: &NodeRoom<'_>) -> Disk {
        self.disks[node.site.disk]
    }

    /// Returns the nodes that are up and lie on a node's disk.
    pub(crate) fn on_disk_of(&self, node: &NodeRoom<'_>) -> impl Iterator<Item = &NodeRoom<'a>> + use<'a, '_> {
        let disk = node.site.disk;
        let others = match self.index(node.id) {
            Some(index) if !self.layout.has_shared_disks => &self.nodes[index..=index],
            _ => &self.nodes[..],
        };
        others.iter().filter(move |other| other.site.disk == disk && other.status.is_up())
    }

    /// Returns the bytes that the trash has on a node's disk.
    pub(crate) fn trash_on_disk_of(&self, view: &dyn StateReader, node: &NodeRoom<'_>) -> Result<u64, StateError> {
        let mut bytes = 0;
        for sharer in self.on_disk_of(node) {
            bytes += view.get_record::<KeptBytes>(sharer.id)?.unwrap_or_default().bytes;
        }
        Ok(bytes)
    }

    /// Returns the bytes that a node has room for.
    pub(crate) fn on(&self, node: &NodeRoom<'_>) -> u64 {
        let report = node.report().filter(|report| !report.disk_full);
        report.map_or(0, |report| self.disk(node).free.saturating_sub(report.disk_reserve))
    }

    /// Returns the size of the largest file that a node has room for. A file lies on one of its disks.
    pub(crate) fn for_one_file(&self, node: &NodeRoom<'_>) -> u64 {
        let on_one_disk = node.status.news.file_size_max.unwrap_or(u64::MAX);
        self.on(node).min(on_one_disk.saturating_add(self.disk(node).trash))
    }

    /// Returns the bytes that a node would have to free for a file, `beside` others of this total size.
    pub(crate) fn lacking(&self, node: &NodeRoom<'_>, size: u64, beside: u64) -> u64 {
        let reserve = node.report().map_or(0, |report| report.disk_reserve);
        let below_reserve = reserve.saturating_sub(self.disk(node).free);
        let for_all = size.saturating_add(beside).saturating_sub(self.on(node));
        size.saturating_sub(self.for_one_file(node)).max(for_all).saturating_add(below_reserve)
    }

    pub(crate) fn is_nearly_full(&self, node: &NodeRoom<'_>) -> bool {
        self.on(node) < self.disk(node).total / NEARLY_FULL_DIVISOR
    }

    /// Returns the bytes that all nodes that accept work have room for.
    pub(crate) fn total(&self) -> u64 {
        let mut by_disk = BTreeMap::<usize, u64>::new();
        for node in self.accepting_work() {
            let room = by_disk.entry(node.site.disk).or_default();
            *room = self.on(node).max(*room);
        }
        by_disk.into_values().fold(0, u64::saturating_add)
    }

    /// Returns one node that accepts work for each disk.
    pub(crate) fn on_distinct_disks(&self) -> impl Iterator<Item = &NodeRoom<'a>> {
        self.accepting_work().map(|node| (node.site.disk, node)).collect::<BTreeMap<_, _>>().into_values()
    }

    pub(crate) fn size_of_disks(&self) -> u64 {
        self.disks.iter().map(|disk| disk.total).fold(0, u64::saturating_add)
    }

    /// Describes a node with `added` more bytes on it. One that takes no new data has no room.
    pub(crate) fn location(&self, node: &NodeRoom<'_>, added: u64) -> Location {
        let left = if node.status.accepts_work() { self.on(node).saturating_sub(added) } else { 0 };
        let cpu = node.report().map_or(0.0, |report| report.cpu.clamp(0.0, 1.0));
        let room = (left as f64 / self.disk(node).total.max(1) as f64).min(1.0);
        let sickness = if node.status.news.has_sick_disk { SICK_DISK_LOAD } else { 0.0 };
        Location { site: node.site, room, load: node.transfers as f64 + cpu + sickness }
    }

    /// Returns the locations of replicas on these members.
    pub(crate) fn locations<'n>(&self, nodes: impl IntoIterator<Item = &'n NodeId>) -> Vec<Location> {
        nodes.into_iter().filter_map(|node| self.node(node)).map(|node| self.location(node, 0)).collect()
    }

    pub(crate) fn spread<'n>(&self, population: usize, nodes: impl IntoIterator<Item = &'n NodeId>) -> Spread {
        rate(population, self.locations(nodes).iter().copied(), &[]).safety.spread
    }

    pub(crate) fn take(&mut self, node: &NodeId, bytes: u64) {
        let Some(index) = self.index(node) else { return };
        let disk = &mut self.disks[self.nodes[index].site.disk];
        disk.free = disk.free.saturating_sub(bytes);
        disk.used_eventually = disk.used_eventually.saturating_add(bytes);
    }

    pub(crate) fn start_transfer(&mut self, node: &NodeId, bytes: u64) {
        self.take(node, bytes);
        let Some(index) = self.index(node) else { return };
        self.nodes[index].transfers += 1;
    }

    pub(crate) fn start_clone(&mut self, node: &NodeId, bytes: u64) {
        self.start_transfer(node, bytes);
        let Some(index) = self.index(node) else { return };
        self.nodes[index].clones += 1;
    }

    /// Accounts for a deletion in a preview.
    pub(crate) fn give_back(&mut self, node: &NodeId, bytes: u64) {
        let Some(index) = self.index(node) else { return };
        let disk = &mut self.disks[self.nodes[index].site.disk];
        disk.free = disk.free.saturating_add(bytes);
        disk.used_eventually = disk.used_eventually.saturating_sub(bytes);
    }
}

/// Returns the bytes of a node's replicas that this heartbeat includes, whether written, preallocated or reserved.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn assigned_bytes(view: &dyn StateReader, node: &NodeId, heartbeat: &Heartbeat) -> Result<u64, StateError> {
    let mut bytes = view.get_record::<NodeTotals>(node)?.unwrap_or_default().bytes;
    for incoming in &heartbeat.incoming {
        let record = view.get_record::<IncomingReplicas>(&(node.clone(), incoming.material.clone()))?;
        bytes += record.filter(|record| record.generation == incoming.generation).map_or(0, |record| record.size);
    }
    Ok(bytes)
}
