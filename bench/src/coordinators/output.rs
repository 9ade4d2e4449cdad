//! Prints the results as tables or JSON.

use super::Report;
use super::consensus_group::GroupKind;
use super::failover::{FAILURES, FailoverMeasurement};
use super::write_throughput::WriteMeasurement;
use crate::report;
use crate::stats::Spread;

pub(super) fn show(report: &Report, is_json: bool) -> anyhow::Result<()> {
    if is_json {
        return report::json(report);
    }
    writes(&report.writes)?;
    leader(&report.leader)
}

const KINDS: [GroupKind; 2] = [GroupKind::Microtome, GroupKind::Etcd];

type Figure = (&'static str, fn(&WriteMeasurement) -> f64, usize);

const FIGURES: [Figure; 6] = [
    ("writes/s", |written| written.writes_per_s, 0),
    ("p50 ms", |written| written.p50_ms, 2),
    ("p99 ms", |written| written.p99_ms, 2),
    ("CPU s/1000", |written| written.cpu_s_per_1000, 3),
    ("memory MB", |written| written.resident_mb, 0),
    ("asking CPU s/1000", |written| written.asking_cpu_s_per_1000, 3),
];

fn writes(all: &[WriteMeasurement]) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    let mut connections: Vec<u16> = all.iter().map(|written| written.connections).collect();
    connections.sort_unstable();
    connections.dedup();
    for connections in connections {
        let of = |kind| all.iter().filter(move |written| written.group == kind && written.connections == connections);
        for kind in KINDS {
            let figures = FIGURES.map(|(_, figure, digits)| spread(of(kind).map(figure), digits));
            if of(kind).next().is_some() {
                rows.push(row([kind.to_string(), connections.to_string()], figures));
            }
        }
        let ratios = FIGURES.map(|(_, figure, _)| {
            let peers =
                |ours: &WriteMeasurement| of(GroupKind::Etcd).find(|theirs| theirs.round == ours.round).map(figure);
            let pairs = of(GroupKind::Microtome).filter_map(|ours| Some((figure(ours), peers(ours)?)));
            Spread::of_ratios(pairs).map_or_else(|| "–".to_owned(), |ratio| ratio.show(2))
        });
        if of(GroupKind::Etcd).next().is_some() {
            rows.push(row(["ratio".to_owned(), connections.to_string()], ratios));
        }
    }
    if rows.is_empty() {
        return Ok(());
    }
    let header: Vec<_> = ["writes to", "connections"].into_iter().chain(FIGURES.map(|(name, _, _)| name)).collect();
    report::table(&header, rows)
}

fn row<const N: usize>(labels: [String; 2], figures: [String; N]) -> Vec<String> {
    labels.into_iter().chain(figures).collect()
}

fn spread(values: impl Iterator<Item = f64>, digits: usize) -> String {
    Spread::of(values).map_or_else(|| "–".to_owned(), |spread| spread.show(digits))
}

fn leader(all: &[FailoverMeasurement]) -> anyhow::Result<()> {
    let cases = FAILURES.into_iter().flat_map(|failure| KINDS.map(|kind| (failure, kind)));
    let rows = cases.filter_map(|(failure, kind)| {
        let own = all.iter().filter(|failover| failover.group == kind && failover.failure == failure);
        let spread = Spread::of(own.map(|failover| failover.seconds))?;
        Some(vec![
            format!("{failure:?}").to_lowercase(),
            kind.to_string(),
            format!("{:.2}", spread.median),
            format!("{:.2}", spread.max),
        ])
    });
    let rows: Vec<_> = rows.collect();
    if rows.is_empty() { Ok(()) } else { report::table(&["leader", "of", "median s", "worst s"], rows) }
}
