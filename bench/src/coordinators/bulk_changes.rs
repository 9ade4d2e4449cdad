//! One command that changes many files, compared with etcd's single writes.

use super::{consensus_group::Group, simulated_cluster::SimulatedCluster, write_throughput};
use crate::{
    large_state_generator::{ClusterSize, SPACE},
    report,
    stats::Spread,
};
use serde::Serialize;
use std::{
    path::Path,
    time::{Duration, Instant},
};

const NODES: u32 = 10;
const ETCD_CONNECTIONS: u16 = 64;
const ETCD_DURATION: Duration = Duration::from_secs(3);
const COMMANDS: [(&str, &[&str]); 2] = [
    ("set an attribute", &["materials", "set", "--space", SPACE, "--attribute", "Cohort=A"]),
    ("delete", &["rm", "--space", SPACE, "--filter", "Cohort = A", "--for-good", "--yes"]),
];

#[derive(Debug, Serialize)]
pub(super) struct BulkChange {
    command: &'static str,
    files_per_s: f64,
    etcd_writes_per_s: Option<f64>,
}

pub(super) async fn measure(
    program: &Path,
    etcd: &Path,
    folder: &Path,
    files: u32,
    rounds: u32,
) -> anyhow::Result<Vec<BulkChange>> {
    let mut measured = Vec::new();
    for round in 0..rounds {
        let folder = folder.join(round.to_string());
        let mut etcd_writes_per_s = None;
        if let Some(group) = Group::etcd(etcd, &folder.join("etcd"))? {
            group.wait_until_healthy().await?;
            etcd_writes_per_s =
                Some(write_throughput::cost(&group, ETCD_CONNECTIONS, ETCD_DURATION).await?.elapsed_s.recip());
        }
        // Half of the materials are in the space.
        let size = ClusterSize { nodes: NODES, materials: 2 * files };
        let mut cluster = SimulatedCluster::start(program, &folder, size).await?;
        cluster.add_followers().await?;
        for (command, arguments) in COMMANDS {
            let started = Instant::now();
            cluster.command(arguments).await?;
            let files_per_s = f64::from(files) / started.elapsed().as_secs_f64();
            measured.push(BulkChange { command, files_per_s, etcd_writes_per_s });
        }
        let left = cluster.client.cluster().await?.materials;
        anyhow::ensure!(left == u64::from(files), "{left} files are left, instead of {files}");
    }
    Ok(measured)
}

pub(super) fn show(all: &[BulkChange]) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    for (command, _) in COMMANDS {
        let changes = || all.iter().filter(|change| change.command == command);
        let mut row = vec![command.to_owned()];
        row.extend(Spread::of(changes().map(|it| it.files_per_s)).map(|rate| rate.show(0)));
        row.extend(Spread::of(changes().filter_map(|it| it.etcd_writes_per_s)).map(|rate| rate.show(0)));
        let pairs = changes().filter_map(|it| Some((it.files_per_s, it.etcd_writes_per_s?)));
        row.extend(Spread::of_ratios(pairs).map(|ratio| ratio.show(2)));
        rows.push(row);
    }
    report::table(&["command", "files/s", "etcd's writes/s", "ratio"], rows)
}
