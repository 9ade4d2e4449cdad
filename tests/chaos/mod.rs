//! Chaos tests: the cluster's guarantees must hold while seeded faults hit uploads, reads, deletes and runs.
//!
//! Each scenario prints the acknowledged and lost uploads, the wrong bytes served and the recovery time. Any lost
//! upload or wrong byte fails the test.
//!
//! ```sh
//! MICROTOME_CHAOS_SECONDS=600 MICROTOME_CHAOS_SEEDS=1,2,3 cargo test --test scenarios chaos -- --nocapture
//! ```
//! A seed fixes the faults and their order. Their exact timing depends on the machine.

mod administrators;
mod cut_uploads;
mod disks;
mod faults;
mod final_checks;
mod full_trash;
mod invariants;
mod linearizability;
mod load;
mod multipart_uploads;
mod network;
mod runs;
mod short_lives;
mod small_disks;

use crate::support::{
    clocks::Clocks,
    harness::{Cluster, ServerSpec, loopback},
};
use faults::Faults;
use linearizability::Registers;
use load::Load;
use network::Network;
use runs::Runs;
use std::{env, time::Duration};

const COORDINATORS: usize = 3;
const NODES: usize = 4;
/// Servers require a secret to listen beyond loopback.
const SECRET: &str = "a secret for tests of faults";

fn seconds() -> Duration {
    let configured = env::var("MICROTOME_CHAOS_SECONDS").ok().and_then(|text| text.parse().ok());
    Duration::from_secs(configured.unwrap_or(20))
}

fn seeds(default: &[u64]) -> Vec<u64> {
    let configured = env::var("MICROTOME_CHAOS_SEEDS").ok();
    let configured = configured.map(|text| text.split(',').filter_map(|seed| seed.trim().parse().ok()).collect());
    configured.unwrap_or_else(|| default.to_vec())
}

async fn run_scenario(seed: u64, mut specs: Vec<ServerSpec>, network: Option<&Network>) {
    let clocks = Clocks::new(&mut specs);
    let disks = disks::Disks::new(&mut specs[COORDINATORS..]);
    let (coordinators, nodes) = specs.split_at(COORDINATORS);
    let mut cluster = Cluster::start_at(coordinators, nodes, Some(SECRET)).await;
    let registers = Registers::start(&cluster, SECRET, seed).await;
    let runs = Runs::start(&cluster, SECRET).await;
    let load = Load::start(&cluster, SECRET, seed);
    let mut faults = Faults::new(seed, network, clocks.as_ref(), disks);
    faults.run_for(&mut cluster, &load, seconds()).await;
    faults.end(&mut cluster).await;
    let history = load.stop().await;
    let (calls, unanswered) = registers.verify(seed).await;
    eprintln!("seed {seed}: {calls} control API calls ({unanswered} without a response) are linearizable");
    let runs = runs.verify(seed).await;
    eprintln!("seed {seed}: {runs} runs submitted, each done once, with the same result");
    final_checks::verify(&cluster, SECRET, seed, &history, &faults).await;
}

/// Killed and frozen processes, disks that are corrupt, slow or hang, and clocks that are off by an hour.
#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_data_survives_process_faults() {
    for seed in seeds(&[1]) {
        run_scenario(seed, loopback(COORDINATORS + NODES), None).await;
    }
}

/// The same faults, plus two-way and one-way partitions, slow links and packet loss.
#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_data_survives_network_faults() {
    for seed in seeds(&[3]) {
        let Some(network) = Network::new(COORDINATORS + NODES) else { return };
        run_scenario(seed, network.specs(), Some(&network)).await;
    }
}
