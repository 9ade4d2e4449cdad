//! An in-memory node whose disk is a map.

use super::support::*;
use crate::data::commands::command::Command;
use microtome_proto::{
    Generation, MaterialId, NodeId, RunId,
    internal::{Heartbeat, Incoming, Inventory, InventoryEntry, Order, Read, ReadsReport, RunBeat},
    node::NodeReport,
    protocol::PROTOCOL,
    run::Progress,
};
use std::collections::{BTreeMap, BTreeSet};

/// Transfer rate of clones and uploads.
const BYTES_PER_S: u64 = 10;
/// Seconds until damage is detected.
const FOUND_AFTER_S: u64 = 4;
/// Seconds that a run takes.
const RUN_S: u32 = 5;
pub(super) const DISK: u64 = 10_000;

/// A clone or upload in progress.
#[derive(Debug)]
struct Transfer {
    generation: Generation,
    offset: u64,
    size: u64,
    /// Empty for an upload.
    sources: Vec<String>,
    /// Whether it takes an upload while that arrives.
    follows: bool,
}

impl Transfer {
    fn new(generation: Generation, size: u64) -> Self {
        Self { generation, offset: 0, size, sources: Vec::new(), follows: false }
    }
}

/// The materials on each running node, by URL.
pub(super) type Holders = BTreeMap<String, BTreeSet<MaterialId>>;

#[derive(Debug, Clone, Copy)]
pub(super) struct Hardware {
    pub(super) zone: Option<usize>,
    pub(super) machine: usize,
    pub(super) disk: u64,
    pub(super) runs_max: Option<u32>,
}

impl Hardware {
    pub(super) fn registration(self, name: &str) -> Command {
        let zone = self.zone.map(|zone| zone.to_string());
        register_labelled(name, zone.as_deref(), &[("machine", &self.machine.to_string())])
    }
}

pub(super) struct VirtualNode {
    pub(super) hardware: Hardware,
    pub(super) name: String,
    pub(super) id: NodeId,
    /// Whether the process runs.
    pub(super) is_alive: bool,
    /// Whether it is partitioned from the coordinator.
    pub(super) is_cut_off: bool,
    /// Whether it still has to register and report its inventory.
    pub(super) is_new: bool,
    pub(super) disk: BTreeMap<MaterialId, InventoryEntry>,
    /// Damaged replicas with the age of the damage in seconds. They are detected after a delay and repaired from
    /// another node.
    corrupted: BTreeMap<MaterialId, u64>,
    incoming: BTreeMap<MaterialId, Transfer>,
    /// Each with its attempt and the seconds that it has left.
    runs: BTreeMap<RunId, (Generation, u32)>,
    /// Reports to deliver before the next orders.
    reports: Vec<Command>,
    /// Seconds since it was started.
    up_s: u64,
    /// Uncommitted reads with their age in seconds.
    reads: BTreeMap<MaterialId, u64>,
}

impl VirtualNode {
    /// Creates a newly started node with an empty disk.
    pub(super) fn new(name: String, id: NodeId, hardware: Hardware) -> Self {
        Self {
            hardware,
            name,
            id,
            is_alive: true,
            is_cut_off: false,
            is_new: true,
            disk: BTreeMap::new(),
            corrupted: BTreeMap::new(),
            incoming: BTreeMap::new(),
            runs: BTreeMap::new(),
            reports: Vec::new(),
            up_s: 0,
            reads: BTreeMap::new(),
        }
    }

    pub(super) fn kill(&mut self) {
        self.is_alive = false;
        self.runs.clear();
        self.reads.clear();
        // Unsent reports are lost, but the data stays on disk.
        self.reports.clear();
    }

    pub(super) fn start(&mut self) {
        if !self.is_alive {
            self.is_alive = true;
            self.is_new = true;
            self.up_s = 0;
        }
    }

    pub(super) fn is_connected(&self) -> bool {
        self.is_alive && !self.is_cut_off
    }

    /// Starts an upload.
    pub(super) fn receive(&mut self, material: MaterialId, generation: Generation, size: u64) {
        self.incoming.insert(material, Transfer::new(generation, size));
    }

    /// Does one second of work, whether connected or not.
    pub(super) fn work(&mut self, holders: &Holders) {
        self.up_s += 1;
        self.reads.values_mut().for_each(|ago_s| *ago_s += 1);
        let mut complete = Vec::new();
        for (material, transfer) in &mut self.incoming {
            let holds = |url: &String| holders.get(url).is_some_and(|held| held.contains(material));
            let has_source = transfer.sources.is_empty() || transfer.sources.iter().any(holds);
            if has_source || (transfer.follows && transfer.sources.iter().any(|url| holders.contains_key(url))) {
                transfer.offset = transfer.size.min(transfer.offset + BYTES_PER_S);
            }
            // A second copy ends only with the hash of the first.
            if transfer.offset == transfer.size && (has_source || !transfer.follows) {
                complete.push(material.clone());
            }
        }
        for material in complete {
            let transfer = self.incoming.remove(&material).unwrap();
            self.reports.push(verified(&material, &self.id, transfer.generation, transfer.size));
            self.disk.insert(material.clone(), inventory_entry(&material, transfer.generation, transfer.size));
        }
        self.corrupted.retain(|material, since_s| {
            *since_s += 1;
            let is_elsewhere = holders.values().any(|held| held.contains(material));
            self.disk.contains_key(material) && (*since_s <= FOUND_AFTER_S || !is_elsewhere)
        });
        for (_, left) in self.runs.values_mut() {
            *left = left.saturating_sub(1);
        }
    }

    /// Corrupts a replica silently.
    pub(super) fn corrupt(&mut self, material: &MaterialId) {
        self.corrupted.insert(material.clone(), 0);
    }

    /// Returns the complete, undamaged replicas.
    pub(super) fn intact(&self) -> impl Iterator<Item = &MaterialId> {
        self.disk.keys().filter(|material| !self.corrupted.contains_key(*material))
    }

    /// Takes the pending reports.
    pub(super) fn reports(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.reports)
    }

    /// Removes and returns the finished runs with their attempts.
    pub(super) fn finished_runs(&mut self) -> Vec<(RunId, Generation)> {
        let finished = self.runs.extract_if(.., |_, (_, left)| *left == 0);
        finished.map(|(run, (attempt, _))| (run, attempt)).collect()
    }

    pub(super) fn heartbeat(&self) -> Heartbeat {
        let incoming = self.incoming.iter().map(|(material, transfer)| Incoming {
            material: material.clone(),
            generation: transfer.generation,
            offset: transfer.offset,
            check: None,
        });
        let runs = self.runs.iter().map(|(run, (attempt, _))| RunBeat {
            run: run.clone(),
            attempt: *attempt,
            progress: Progress::default(),
            bytes_moved: 0,
            held: false,
        });
        Heartbeat {
            instance: String::new(),
            report: self.report(),
            damaged: self.damaged(),
            incoming: incoming.collect(),
            runs: runs.collect(),
            uses: self.uses(),
            ..Heartbeat::default()
        }
    }

    fn damaged(&self) -> Vec<(MaterialId, Generation)> {
        let found = self.corrupted.iter().filter(|(_, since_s)| **since_s >= FOUND_AFTER_S);
        let held = found.filter_map(|(material, _)| self.disk.get(material));
        held.map(|held| (held.material.clone(), held.generation)).collect()
    }

    /// Reads a replica. Returns whether it exists.
    pub(super) fn read(&mut self, material: &MaterialId) -> bool {
        let is_here = self.is_alive && self.disk.contains_key(material);
        if is_here {
            self.reads.insert(material.clone(), 0);
        }
        is_here
    }

    /// Keeps only the reads that the leader wants reported again.
    pub(super) fn retain_reads(&mut self, again: &BTreeSet<MaterialId>) {
        self.reads.retain(|material, _| again.contains(material));
    }

    fn uses(&self) -> ReadsReport {
        let read = |(material, ago_s): (&MaterialId, &u64)| Read { material: material.clone(), ago_ms: ago_s * 1_000 };
        ReadsReport {
            read: self.reads.iter().map(read).collect(),
            known_for_ms: self.up_s * 1_000,
            ..ReadsReport::default()
        }
    }

    pub(super) fn inventory(&self) -> Inventory {
        let incoming = self.incoming.iter().map(|(material, transfer)| (material.clone(), transfer.generation));
        Inventory { incoming: incoming.collect(), ..inventory_page(self.disk.values().cloned().collect()) }
    }

    pub(super) fn report(&self) -> NodeReport {
        let stored = self.disk.values().map(|held| held.size).sum();
        let arrived = self.incoming.values().map(|transfer| transfer.offset).sum::<u64>();
        NodeReport {
            disk_total: self.hardware.disk,
            runs_max: self.hardware.runs_max,
            protocol: PROTOCOL,
            disk_free: self.hardware.disk.saturating_sub(stored + arrived),
            disk_promised: self.incoming.values().map(|transfer| transfer.size - transfer.offset).sum(),
            stored,
            ..NodeReport::default()
        }
    }

    pub(super) fn execute(&mut self, order: Order) {
        match order {
            Order::Copy { material, generation, size, sources, .. } => {
                if self.disk.contains_key(&material) {
                    return;
                }
                let transfer = self.incoming.entry(material).or_insert_with(|| Transfer::new(generation, size));
                if transfer.generation < generation {
                    *transfer = Transfer::new(generation, size);
                }
                transfer.sources = sources;
            }
            Order::Follow { wanted } => {
                let (material, generation) = (wanted.material, wanted.generation);
                if let Some(held) = self.disk.get_mut(&material) {
                    held.generation = held.generation.max(generation);
                    self.reports.push(verified(&material, &self.id, generation, wanted.size));
                    return;
                }
                let transfer = self.incoming.entry(material).or_insert_with(|| Transfer::new(generation, wanted.size));
                if transfer.generation <= generation {
                    transfer.generation = generation;
                    transfer.sources = Vec::from_iter(wanted.follows);
                    transfer.follows = true;
                }
            }
            Order::Join { wanted, parts } => {
                let (material, generation) = (wanted.material, wanted.generation);
                if let Some(held) = self.disk.get(&material) {
                    if held.generation == generation {
                        self.reports.push(verified(&material, &self.id, generation, wanted.size));
                    }
                } else if parts.iter().all(|part| self.disk.contains_key(part)) {
                    let joined =
                        self.incoming.entry(material).or_insert_with(|| Transfer::new(generation, wanted.size));
                    if joined.generation < generation {
                        *joined = Transfer::new(generation, wanted.size);
                    }
                }
            }
            Order::Drop { material, generation, half, blake3, keeps_upload } => {
                let is_it = |held: &InventoryEntry| blake3.as_ref().is_none_or(|blake3| *blake3 == held.blake3);
                if !half && self.disk.get(&material).is_some_and(|held| held.generation <= generation && is_it(held)) {
                    self.disk.remove(&material);
                }
                let stays = |transfer: &Transfer| keeps_upload && transfer.sources.is_empty();
                if self
                    .incoming
                    .get(&material)
                    .is_some_and(|transfer| transfer.generation <= generation && !stays(transfer))
                {
                    self.incoming.remove(&material);
                }
                if !half {
                    self.reports.push(replica_gone(&material, &self.id, generation));
                }
            }
            Order::Run { run, attempt, .. } => {
                self.runs.insert(run, (attempt, RUN_S));
            }
            // The simulation does not pause runs.
            Order::Hold { .. } => {}
            Order::Stop { run, .. } => {
                self.runs.remove(&run);
            }
        }
    }

    /// Deletes the replica and any transfer of a material.
    pub(super) fn delete_replica(&mut self, material: &MaterialId) {
        self.disk.remove(material);
        self.incoming.remove(material);
    }

    /// Describes the pending work, if any. Ignores clones of lost materials, whose source never returns.
    pub(super) fn pending_work(&self, lost: &BTreeSet<MaterialId>) -> Option<String> {
        let pulls = self.incoming.keys().any(|material| !lost.contains(material));
        let works = pulls || !self.runs.is_empty() || !self.reports.is_empty();
        works.then(|| format!("{} works: {:?} {:?} {:?}", self.name, self.incoming, self.runs, self.reports))
    }
}
