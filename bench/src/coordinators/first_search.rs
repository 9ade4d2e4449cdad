//! Time from the start of a coordinator with a large state until it has answered a search.

use super::large_state::{NAME, StartupStats, seed, start, startup_stats};
use crate::{
    large_state_generator::ClusterSize,
    report::{self, note},
};
use serde::Serialize;
use std::{fs, path::Path, time::Instant};

#[derive(Debug, Serialize)]
pub(super) struct StartMeasurement {
    start: StartupStats,
    search: StartupStats,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    size: ClusterSize,
    rounds: u32,
) -> anyhow::Result<Vec<StartMeasurement>> {
    note(&format!("generating a state with {} materials", size.materials));
    fs::create_dir_all(folder)?;
    let data = folder.join(NAME);
    tokio::task::spawn_blocking(move || seed(data, size)).await??;
    let mut measured = Vec::new();
    for round in 1..=rounds {
        note(&format!("first search, round {round} of {rounds}"));
        let (mut server, start) = start(program, folder, size).await?;
        let asked_at = Instant::now();
        reqwest::get(format!("{}/v1/search/materials?q=0000007", server.url)).await?.error_for_status()?;
        measured.push(StartMeasurement { start, search: startup_stats(&server, asked_at)? });
        // The next round measures a start after a normal stop.
        server.stop();
    }
    Ok(measured)
}

pub(super) fn show(StartMeasurement { start, search }: &StartMeasurement) -> anyhow::Result<()> {
    report::line(&format!(
        "started in {:.1} s with {:.0} MB; the first search took {:.1} s and {:.1} CPU seconds, with {:.0} MB",
        start.seconds,
        start.resident_mb,
        search.seconds,
        search.cpu_s - start.cpu_s,
        search.resident_mb
    ))
}
