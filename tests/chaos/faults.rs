//! Seeded injection of temporary faults.

use super::{COORDINATORS, disks::Disks};
use crate::{
    chaos::{
        load::Load,
        network::{Cut, Network},
    },
    support::{
        clocks::Clocks,
        harness::{Cluster, Server},
    },
};
use microtome_proto::MaterialId;
use rand::{Rng as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use rustix::fs::OFlags;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, fs, io,
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::Path,
    time::{Duration, Instant},
};

/// A fault that lasts until it is undone. Server indexes count coordinators first, then nodes.
#[derive(Debug, Clone, Copy)]
enum Fault {
    Killed(usize),
    Stopped(usize),
    Cut(Cut),
    /// Clock offset in seconds.
    Clock(usize, i64),
    /// Delay of each read and write in milliseconds.
    Disk(usize, u32),
}

/// Leaders killed per scenario. More than one, so that a restarted coordinator can become leader.
const LEADERS_KILLED: u32 = 3;
/// Clock offset, large enough to put server tokens far outside their validity.
const JUMP_S: i64 = 3600;

/// Active faults and counts of past ones.
pub struct Faults<'a> {
    rng: StdRng,
    network: Option<&'a Network>,
    clocks: Option<&'a Clocks>,
    disks: Option<Disks>,
    active: Vec<(Instant, Fault)>,
    /// The one node on which each material is corrupted, so that an intact replica remains.
    damaged: BTreeMap<MaterialId, usize>,
    counts: BTreeMap<&'static str, u32>,
}

impl fmt::Display for Faults<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all: Vec<_> = self.counts.iter().map(|(name, count)| format!("{name} {count}")).collect();
        f.write_str(&all.join(", "))
    }
}

fn server(cluster: &mut Cluster, nth: usize) -> &mut Server {
    let coordinators = cluster.coordinators.len();
    match nth.checked_sub(coordinators) {
        None => &mut cluster.coordinators[nth],
        Some(node) => &mut cluster.nodes[node],
    }
}

impl<'a> Faults<'a> {
    pub fn new(seed: u64, network: Option<&'a Network>, clocks: Option<&'a Clocks>, disks: Option<Disks>) -> Self {
        let rng = StdRng::seed_from_u64(seed);
        Self { rng, network, clocks, disks, active: Vec::new(), damaged: BTreeMap::new(), counts: BTreeMap::new() }
    }

    /// Injects faults for a while. Leaders are killed regardless of the seed.
    pub async fn run_for(&mut self, cluster: &mut Cluster, load: &Load, duration: Duration) {
        let (start, until) = (Instant::now(), Instant::now() + duration);
        let mut leaders_killed = 0;
        while Instant::now() < until {
            tokio::time::sleep(Duration::from_millis(self.rng.random_range(200..1200))).await;
            let over = |(end, _): &mut (Instant, Fault)| *end < Instant::now();
            for (_, fault) in self.active.extract_if(.., over).collect::<Vec<_>>() {
                self.undo(cluster, fault);
            }
            let is_due = start.elapsed() > duration * (leaders_killed + 1) / (LEADERS_KILLED + 1);
            if is_due && self.kill_the_leader(cluster, load).await {
                leaders_killed += 1;
            } else {
                self.inject_random(cluster, load);
            }
        }
    }

    /// Undoes all faults.
    pub async fn end(&mut self, cluster: &mut Cluster) {
        for (_, fault) in std::mem::take(&mut self.active) {
            self.undo(cluster, fault);
        }
        cluster.wait_for_nodes(cluster.nodes.len()).await;
    }

    /// Returns whether the leader was killed.
    async fn kill_the_leader(&mut self, cluster: &mut Cluster, load: &Load) -> bool {
        let Ok(info) = load.client.cluster().await else { return false };
        let fault = Fault::Killed(info.leader as usize - 1);
        let is_done = self.allows(cluster, fault) && self.inject(cluster, fault);
        if is_done {
            *self.counts.entry("leaders killed").or_default() += 1;
            self.active.push((Instant::now() + Duration::from_secs(2), fault));
        }
        is_done
    }

    fn inject_random(&mut self, cluster: &mut Cluster, load: &Load) {
        let servers = cluster.coordinators.len() + cluster.nodes.len();
        let nth = self.rng.random_range(0..servers);
        let other = self.rng.random_range(0..servers);
        let fault = match self.rng.random_range(0..17) {
            0..3 => Fault::Killed(nth),
            3 | 4 => Fault::Stopped(nth),
            5 | 6 => return self.corrupt_byte(cluster, load),
            7 | 8 if self.clocks.is_some() => {
                Fault::Clock(nth, if self.rng.random_bool(0.5) { JUMP_S } else { -JUMP_S })
            }
            9 if self.network.is_some() => Fault::Cut(Cut::Host(nth)),
            10 if self.network.is_some() => Fault::Cut(Cut::OneWay(nth, other)),
            11 if self.network.is_some() => Fault::Cut(Cut::Slow(nth)),
            12 if self.network.is_some() => Fault::Cut(Cut::Lossy(nth)),
            13.. if self.disks.is_some() => Fault::Disk(
                COORDINATORS + nth % cluster.nodes.len(),
                if self.rng.random_bool(0.5) { 1_500 } else { u32::MAX },
            ),
            _ => return self.corrupt_byte(cluster, load),
        };
        if self.allows(cluster, fault) {
            let seconds = self.rng.random_range(1.0..8.0);
            if self.inject(cluster, fault) {
                self.active.push((Instant::now() + Duration::from_secs_f64(seconds), fault));
            }
        }
    }

    /// Allows one fault per server and keeps a majority of coordinators healthy, so that writes still succeed.
    fn allows(&self, cluster: &Cluster, fault: Fault) -> bool {
        let hit = |fault: &Fault| match *fault {
            Fault::Killed(nth)
            | Fault::Stopped(nth)
            | Fault::Clock(nth, _)
            | Fault::Disk(nth, _)
            | Fault::Cut(Cut::Host(nth) | Cut::Slow(nth) | Cut::Lossy(nth)) => vec![nth],
            Fault::Cut(Cut::OneWay(from, to)) => vec![from, to],
        };
        let now: BTreeSet<usize> = self.active.iter().flat_map(|(_, fault)| hit(fault)).collect();
        let new: BTreeSet<usize> = hit(&fault).into_iter().collect();
        let is_own = matches!(fault, Fault::Cut(Cut::OneWay(from, to)) if from == to);
        let coordinators = now.union(&new).filter(|nth| **nth < cluster.coordinators.len()).count();
        let nodes = now.union(&new).count() - coordinators;
        !is_own && now.is_disjoint(&new) && coordinators <= 1 && nodes <= 2
    }

    /// Returns whether the fault was injected.
    fn inject(&mut self, cluster: &mut Cluster, fault: Fault) -> bool {
        let name = match fault {
            Fault::Killed(nth) => {
                server(cluster, nth).kill();
                if nth < cluster.coordinators.len() { "coordinators killed" } else { "nodes killed" }
            }
            Fault::Stopped(nth) => {
                server(cluster, nth).signal("STOP");
                if nth < cluster.coordinators.len() { "coordinators stopped" } else { "nodes stopped" }
            }
            Fault::Cut(cut) => {
                if !self.network.expect("a network").cut(cut) {
                    return false;
                }
                match cut {
                    Cut::Host(_) => "hosts cut off",
                    Cut::OneWay(..) => "links cut one way",
                    Cut::Slow(_) => "links made slow",
                    Cut::Lossy(_) => "links made lossy",
                }
            }
            Fault::Disk(nth, delay_ms) => {
                self.disks.as_ref().expect("disks").delay(nth - COORDINATORS, &server(cluster, nth).data_dir, delay_ms);
                if delay_ms == u32::MAX { "disks hung" } else { "disks made slow" }
            }
            Fault::Clock(nth, seconds) => {
                self.clocks.expect("skewable clocks").set(nth, seconds);
                if seconds > 0 { "clocks put forward" } else { "clocks put back" }
            }
        };
        *self.counts.entry(name).or_default() += 1;
        true
    }

    fn undo(&mut self, cluster: &mut Cluster, fault: Fault) {
        match fault {
            Fault::Killed(nth) => server(cluster, nth).start(),
            Fault::Stopped(nth) => server(cluster, nth).signal("CONT"),
            Fault::Cut(cut) => self.network.expect("a network").restore(cut),
            Fault::Disk(nth, _) => self.disks.as_ref().expect("disks").heal(nth - COORDINATORS),
            Fault::Clock(nth, _) => self.clocks.expect("skewable clocks").set(nth, 0),
        }
    }

    /// Corrupts one byte of a material that has at least two replicas.
    fn corrupt_byte(&mut self, cluster: &Cluster, load: &Load) {
        let ids: Vec<_> = load.history.files.lock().unwrap().keys().cloned().collect();
        let Some(id) = ids.choose(&mut self.rng) else { return };
        let folder = |nth: usize| cluster.nodes[nth].data_dir.join("materials").join(id.as_str());
        let holders: Vec<_> =
            (0..cluster.nodes.len()).filter(|&nth| folder(nth).join("manifest.json").exists()).collect();
        let Some(&nth) = holders.choose(&mut self.rng) else { return };
        if holders.len() < 2 || self.damaged.get(id).is_some_and(|damaged| *damaged != nth) {
            return;
        }
        let name = if self.rng.random_range(0..4) == 0 { "leaves" } else { "file" };
        let position = self.rng.random_range(0.0..1.0);
        if corrupt_on_disk(&folder(nth).join(name), position).is_ok() {
            self.damaged.insert(id.clone(), nth);
            *self.counts.entry("bytes changed").or_default() += 1;
        }
    }
}

const BLOCK: usize = 4096;

/// Corrupts a byte below the page cache, like a failing disk. Cached pages are invalidated, not modified.
fn corrupt_on_disk(path: &Path, position: f64) -> io::Result<()> {
    let direct = OFlags::DIRECT.bits().cast_signed();
    let file = fs::File::options().read(true).write(true).custom_flags(direct).open(path)?;
    let len = file.metadata()?.len();
    let at = ((len as f64 * position) as u64).min(len.saturating_sub(1));
    let start = at / BLOCK as u64 * BLOCK as u64;
    // Direct writes need whole blocks in aligned memory.
    let mut memory = vec![0; 2 * BLOCK];
    let from = memory.as_ptr().align_offset(BLOCK);
    let block = &mut memory[from..from + BLOCK];
    file.read_at(block, start)?;
    block[(at - start) as usize] ^= 0xff;
    file.write_all_at(block, start)?;
    // Writing the last block may have extended the file.
    if file.metadata()?.len() > len { file.set_len(len) } else { Ok(()) }
}
