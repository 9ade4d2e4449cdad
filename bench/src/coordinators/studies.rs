//! Time and memory to attach a sheet, and the time of filters, compared with SQLite on the same rows.

use super::search::start_with_slides;
use crate::{large_state_generator::ClusterSize, process::peak_bytes, report, stats::Spread};
use anyhow::{Context as _, ensure};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use serde::Serialize;
use serde_json::Value;
use std::{
    fs,
    io::{BufWriter, Write as _},
    path::Path,
    time::Instant,
};
use tokio::process::Command;

const SQLITE: &str = include_str!("../../peers/sqlite_filter.py");
/// Each is SQL too, and has the column to sort by.
const FILTERS: [(&str, &str); 5] = [
    ("c1 = 'type 7'", "path"),
    ("c2 between 40 and 60 and c29 in ('type 1', 'type 2')", "path"),
    ("c28 >= 0", "c2"),
    (r#""tissue.fraction" > 0.2 and c2 < 50"#, "c3"),
    ("c28 >= 0", "tissue.fraction"),
];

#[derive(Debug, Serialize)]
pub(super) struct StudyReport {
    rows: u32,
    attach_s: f64,
    /// The coordinator's peak until the sheet is attached.
    memory_mb: f64,
    filters: Vec<FilterMeasurement>,
}

#[derive(Debug, Serialize)]
struct FilterMeasurement {
    filter: &'static str,
    sort: &'static str,
    total: u64,
    /// The first filter after a change also reads the changed rows.
    first_ms: f64,
    microtome_ms: f64,
    sqlite_ms: f64,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    rows: u32,
    attributes: u16,
    rounds: u32,
) -> anyhow::Result<StudyReport> {
    let size = ClusterSize { nodes: 40, materials: rows };
    let (server, _heartbeats) = start_with_slides(program, folder, size, true).await?;
    let url = server.url.clone();
    write_sheet(folder, attributes)?;
    let started = Instant::now();
    let arguments =
        ["materials", "attach", "sheet.csv", "--filter", "kind = slide", "--everywhere", "--json", "--server", &url];
    let attached = json_of(Command::new(program).args(arguments).current_dir(folder)).await?;
    let attach_s = started.elapsed().as_secs_f64();
    ensure!(attached["changes"]["changed"] == rows, "not all rows were attached: {attached}");
    let memory_mb = peak_bytes(server.id())? as f64 / 1e6;
    let mut filters = Vec::new();
    for filter in FILTERS {
        filters.push(time_filter(&url, folder, filter, rounds).await?);
    }
    Ok(StudyReport { rows, attach_s, memory_mb, filters })
}

/// Even columns have numbers, and odd ones words.
fn write_sheet(folder: &Path, attributes: u16) -> anyhow::Result<()> {
    let mut rng = StdRng::seed_from_u64(0);
    let mut sheet = BufWriter::new(fs::File::create(folder.join("sheet.csv"))?);
    write!(sheet, "file")?;
    for column in 0..attributes {
        write!(sheet, ",c{column}")?;
    }
    for name in fs::read_to_string(folder.join("names.txt"))?.lines() {
        write!(sheet, "\n{name}")?;
        for column in 0..attributes {
            let word = if column % 2 == 0 { "" } else { "type " };
            write!(sheet, ",{word}{}", rng.random_range(0..100))?;
        }
    }
    Ok(sheet.flush()?)
}

async fn json_of(command: &mut Command) -> anyhow::Result<Value> {
    let output = command.output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

async fn time_filter(
    server: &str,
    folder: &Path,
    (filter, sort): (&'static str, &'static str),
    rounds: u32,
) -> anyhow::Result<FilterMeasurement> {
    let arguments = ["-c", SQLITE, filter, sort, &rounds.to_string()];
    let (total, sqlite_ms): (u64, f64) =
        serde_json::from_value(json_of(Command::new("python3").args(arguments).current_dir(folder)).await?)?;
    let url = reqwest::Url::parse_with_params(
        &format!("{server}/v1/selection?limit=50&described=true"),
        [("filter", filter), ("sort", sort)],
    )?;
    let http = reqwest::Client::new();
    let mut times = Vec::new();
    for _ in 0..=rounds {
        let started = Instant::now();
        let page: Value = http.get(url.clone()).send().await?.error_for_status()?.json().await?;
        times.push(started.elapsed().as_secs_f64() * 1e3);
        ensure!(page["total"] == total, "{filter} finds {}, but SQLite {total}", page["total"]);
    }
    let first_ms = times.remove(0);
    let microtome_ms = Spread::of(times).context("there are no rounds")?.median;
    Ok(FilterMeasurement { filter, sort, total, first_ms, microtome_ms, sqlite_ms })
}

pub(super) fn show(study: &StudyReport) -> anyhow::Result<()> {
    report::line(&format!(
        "{} rows are attached in {:.1} s, with {:.0} MB",
        study.rows, study.attach_s, study.memory_mb
    ))?;
    let mut rows = Vec::new();
    for found in &study.filters {
        let figures = [found.first_ms, found.microtome_ms, found.sqlite_ms, found.microtome_ms / found.sqlite_ms];
        let mut row = vec![found.filter.to_owned(), found.sort.to_owned(), found.total.to_string()];
        row.extend(figures.map(|figure| format!("{figure:.1}")));
        rows.push(row);
    }
    report::table(&["filter", "sorted by", "results", "first ms", "Microtome ms", "SQLite ms", "ratio"], rows)
}
