//! Coordinator benchmarks: write cost and failover time of a group of three, compared with etcd, and the cost of a
//! million materials and a thousand nodes.

mod bulk_changes;
pub(crate) mod consensus_group;
mod disk_baseline;
mod etcd;
mod failover;
mod first_search;
mod heartbeats;
mod large_state;
mod member_address;
mod microtome;
mod new_leader;
mod output;
mod power_cut;
mod search;
mod simulated_cluster;
mod simulated_node;
mod snapshots;
mod studies;
mod upload_cost;
mod write_client;
pub(crate) mod write_throughput;
mod write_values;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::Serialize;

use crate::{CommonArgs, large_state_generator::ClusterSize, report::note};
use consensus_group::Group;
use failover::FailoverMeasurement;
use simulated_cluster::SimulatedCluster;
use write_throughput::WriteMeasurement;

#[derive(Debug, Args)]
pub(crate) struct Coordinators {
    /// Benchmarks to run [default: all]
    #[arg(long, value_delimiter = ',', value_name = "NAME,…")]
    only: Vec<CoordinatorBenchmark>,
    /// The etcd binary [default: the installed one]
    #[arg(long, value_name = "FILE", default_value = "etcd")]
    etcd: PathBuf,
    /// Numbers of connections to write with
    #[arg(long, default_values_t = [1, 8, 64], value_delimiter = ',', value_name = "N,…",
          value_parser = clap::value_parser!(u16).range(1..=512))]
    connections: Vec<u16>,
    /// Duration of each write measurement
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// Nodes in the large cluster state, each sending one heartbeat per second
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(40..=10_000))]
    nodes: u32,
    /// Materials in the large cluster state
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..=10_000_000))]
    materials: u32,
    /// Attributes in the attached sheet
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(30..200))]
    attributes: u16,
    #[command(flatten)]
    common: CommonArgs,
}

/// The parts of this benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CoordinatorBenchmark {
    /// Durable writes
    Writes,
    /// Failover time
    Leader,
    /// The start of a coordinator with a large cluster state, and its first search
    Starts,
    /// Searching slides and cases in a large cluster state
    Search,
    /// Attaching a sheet to many slides, and filtering by it
    Studies,
    /// Writes during a snapshot of a large cluster state
    Snapshots,
    /// The worklist and a search after the leader of a large cluster is killed
    NewLeader,
    /// The leader's CPU time for an upload, with few and with many nodes
    Uploads,
    /// Many nodes that start at once
    PowerCut,
    /// Setting an attribute on many files, and deleting them
    Bulk,
}

#[derive(Debug, Default, Serialize)]
struct Report {
    writes: Vec<WriteMeasurement>,
    leader: Vec<FailoverMeasurement>,
    starts: Vec<first_search::StartMeasurement>,
    search: Option<search::SearchReport>,
    studies: Vec<studies::StudyReport>,
    snapshots: Option<snapshots::SnapshotReport>,
    new_leader: Vec<new_leader::NewLeaderMeasurement>,
    uploads: Vec<upload_cost::UploadCost>,
    power_cuts: Vec<power_cut::PowerCut>,
    bulk: Vec<bulk_changes::BulkChange>,
}

pub(crate) async fn run(options: &Coordinators) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let is_selected = |benchmark| options.only.is_empty() || options.only.contains(&benchmark);
    let mut report = Report::default();
    if is_selected(CoordinatorBenchmark::Writes) || is_selected(CoordinatorBenchmark::Leader) {
        let mut groups = vec![Group::microtome(&program, &temporary.path().join("microtome")).await?];
        groups.extend(Group::etcd(&options.etcd, &temporary.path().join("etcd"))?);
        for group in &groups {
            group.wait_until_healthy().await?;
        }
        if is_selected(CoordinatorBenchmark::Writes) {
            report.writes = write_throughput::measure(&groups, options).await?;
        }
        if is_selected(CoordinatorBenchmark::Leader) {
            for round in 0..options.common.rounds {
                note(&format!("failover, round {} of {}", round + 1, options.common.rounds));
                for group in &mut groups {
                    for failure in failover::FAILURES {
                        report.leader.push(failover::measure(group, failure, round).await?);
                    }
                }
            }
        }
    }
    if is_selected(CoordinatorBenchmark::Starts) {
        let size = ClusterSize { nodes: options.nodes, materials: options.materials };
        let folder = temporary.path().join("starts");
        report.starts = first_search::measure(&program, &folder, size, options.common.rounds).await?;
    }
    if is_selected(CoordinatorBenchmark::Search) {
        let size = ClusterSize { nodes: options.nodes, materials: options.materials };
        report.search =
            Some(search::measure(&program, &temporary.path().join("search"), size, options.common.rounds).await?);
    }
    if is_selected(CoordinatorBenchmark::Studies) {
        let most = options.materials.min(100_000);
        for rows in [most / 10, most] {
            let folder = temporary.path().join(format!("study-{rows}"));
            report
                .studies
                .push(studies::measure(&program, &folder, rows, options.attributes, options.common.rounds).await?);
        }
    }
    let rounds = options.common.rounds;
    if is_selected(CoordinatorBenchmark::Snapshots) || is_selected(CoordinatorBenchmark::NewLeader) {
        let size = ClusterSize { nodes: options.nodes, materials: options.materials };
        let mut cluster = SimulatedCluster::start(&program, &temporary.path().join("simulated"), size).await?;
        cluster.wait_until_idle().await?;
        if is_selected(CoordinatorBenchmark::Snapshots) {
            report.snapshots = Some(snapshots::measure(&cluster).await?);
        }
        if is_selected(CoordinatorBenchmark::NewLeader) {
            cluster.add_followers().await?;
            report.new_leader = new_leader::measure(&mut cluster, rounds).await?;
        }
    }
    if is_selected(CoordinatorBenchmark::Uploads) {
        report.uploads =
            upload_cost::measure(&program, &temporary.path().join("uploads"), options.nodes, rounds).await?;
    }
    if is_selected(CoordinatorBenchmark::PowerCut) {
        report.power_cuts = power_cut::measure(&program, &temporary.path().join("power-cut"), rounds).await?;
    }
    if is_selected(CoordinatorBenchmark::Bulk) {
        let folder = temporary.path().join("bulk");
        let files = options.materials.min(100_000);
        report.bulk = bulk_changes::measure(&program, &options.etcd, &folder, files, rounds).await?;
    }
    output::show(&report, options.common.json)?;
    if !options.common.json {
        report.starts.iter().try_for_each(first_search::show)?;
        report.studies.iter().try_for_each(studies::show)?;
        report.snapshots.iter().try_for_each(snapshots::show)?;
        report.search.iter().try_for_each(search::show)?;
        show_any(&report.new_leader, new_leader::show)?;
        show_any(&report.uploads, upload_cost::show)?;
        show_any(&report.power_cuts, power_cut::show)?;
        show_any(&report.bulk, bulk_changes::show)?;
    }
    Ok(())
}

fn show_any<T>(measured: &[T], show: fn(&[T]) -> anyhow::Result<()>) -> anyhow::Result<()> {
    if measured.is_empty() { Ok(()) } else { show(measured) }
}
