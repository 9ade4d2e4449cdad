//! Time of a search among many slides and cases, compared with SQLite on the same names.

use super::{
    heartbeats::HeartbeatLoad,
    large_state::{GRACE_PERIOD, NAME, start},
};
use crate::{
    large_state_generator::{self, ClusterSize},
    local_cluster::address_of,
    process::Usage,
    report::{self, note},
    stats::Spread,
};
use anyhow::ensure;
use microtome_coordinator::Config;
use rand::{SeedableRng as _, rngs::StdRng};
use serde::Serialize;
use serde_json::Value;
use std::{fs, path::Path, process::Command, time::Instant};
use test_servers::Server;

const SLIDES_PER_CASE: usize = 100;
const SQLITE: &str = include_str!("../../peers/sqlite_search.py");
/// The list, the search word and the sort order.
const SEARCHES: [(&str, &str, &str); 5] = [
    ("cases", "", ""),
    ("cases", "00007", ""),
    ("materials", "", "newest"),
    ("materials", "00007", "newest"),
    ("materials", "ki67", "name"),
];

#[derive(Debug, Serialize)]
pub(super) struct SearchReport {
    /// Time from when the coordinator listens until it has built its index and answered a search.
    first_s: f64,
    /// The coordinator's memory by then.
    memory_mb: f64,
    searches: Vec<SearchMeasurement>,
}

/// Medians of the rounds.
#[derive(Debug, Serialize)]
struct SearchMeasurement {
    query: String,
    total: u64,
    microtome_ms: f64,
    sqlite_ms: f64,
}

/// Starts a coordinator whose slides lie in cases, and writes their names to `names.txt`. Their results, if they are
/// to have any, go to `fractions.json`.
pub(super) async fn start_with_slides(
    program: &Path,
    folder: &Path,
    size: ClusterSize,
    has_results: bool,
) -> anyhow::Result<(Server, HeartbeatLoad)> {
    note(&format!("a coordinator with {} slides, {SLIDES_PER_CASE} in each case", size.materials));
    fs::create_dir_all(folder)?;
    let (data_dir, names) = (folder.join(NAME), folder.join("names.txt"));
    let seeding = tokio::task::spawn_blocking(move || {
        let (mut state, nodes) = large_state_generator::generate(size, &mut StdRng::seed_from_u64(0))?;
        fs::write(&names, large_state_generator::group_into_cases(&mut state, SLIDES_PER_CASE)?.join("\n"))?;
        if has_results {
            let fractions = large_state_generator::add_results(&mut state, &nodes[0], &mut StdRng::seed_from_u64(1))?;
            fs::write(names.with_file_name("fractions.json"), serde_json::to_string(&fractions)?)?;
        }
        microtome_coordinator::backup::restore_state(&Config { data_dir, ..Config::default() }.into(), &state)?;
        anyhow::Ok(nodes)
    });
    let nodes = seeding.await??;
    let (server, _) = start(program, folder, size).await?;
    let heartbeats = HeartbeatLoad::start(address_of(&server)?, &nodes, size.disk_total())?;
    Ok((server, heartbeats))
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    size: ClusterSize,
    rounds: u32,
) -> anyhow::Result<SearchReport> {
    let (server, _heartbeats) = start_with_slides(program, folder, size, false).await?;
    let address = address_of(&server)?;
    let http = reqwest::Client::new();
    let search = async |query: &str| {
        let started = Instant::now();
        let page: Value = http
            .get(format!("http://{address}/v1/search/{query}&limit=30"))
            .send()
            .await?
            .error_for_status()?
            .json()
            .await?;
        anyhow::Ok((page["total"].as_u64().unwrap_or(0), started.elapsed().as_secs_f64() * 1e3))
    };
    let first_s = search("cases?").await?.1 / 1e3;
    let memory_mb = Usage::of(server.id())?.resident_bytes as f64 / 1e6;
    tokio::time::sleep(GRACE_PERIOD).await;
    note(&format!("searching at http://{address}"));
    let mut searches = Vec::new();
    for (list, word, order) in SEARCHES {
        let query = format!("{list}?q={word}{}{order}", if order.is_empty() { "" } else { "&sort=" });
        let (mut total, mut own, mut peer) = (0, Vec::new(), Vec::new());
        for _ in 0..rounds {
            let (found, ms) = search(&query).await?;
            let sqlite =
                Command::new("python3").args(["-c", SQLITE, list, word, order]).current_dir(folder).output()?;
            let (expected, sqlite_ms): (u64, f64) = serde_json::from_slice(&sqlite.stdout)?;
            ensure!(found == expected, "{query} finds {found}, but SQLite {expected}");
            total = found;
            own.push(ms);
            peer.push(sqlite_ms);
        }
        let [microtome_ms, sqlite_ms] =
            [own, peer].map(|times| Spread::of(times).map_or(f64::NAN, |spread| spread.median));
        searches.push(SearchMeasurement { query, total, microtome_ms, sqlite_ms });
    }
    Ok(SearchReport { first_s, memory_mb, searches })
}

pub(super) fn show(found: &SearchReport) -> anyhow::Result<()> {
    let row = |SearchMeasurement { query, total, microtome_ms: own, sqlite_ms: peer }: &SearchMeasurement| {
        vec![query.clone(), total.to_string(), format!("{own:.0}"), format!("{peer:.0}"), format!("{:.2}", own / peer)]
    };
    report::table(
        &["search", "results", "Microtome ms", "SQLite ms", "ratio"],
        found.searches.iter().map(row).collect(),
    )?;
    report::line(&format!("first search: {:.1} s after the start, with {:.0} MB", found.first_s, found.memory_mb))
}
