//! `nodes ls`.

use super::{disks, operations};
use crate::{
    commands::Context,
    terminal::{self, note, pluralise, size, state},
};
use comfy_table::{Cell, Color};
use microtome_client::fetch_all_pages;
use microtome_proto::{
    node::{Lifecycle, Node, NodeReport, Scheduling},
    time::CLOCK_TOLERANCE_MS,
};

/// Lists the storage nodes.
pub(crate) async fn nodes(context: &Context) -> anyhow::Result<()> {
    let nodes = fetch_all_pages(async |query| context.client.nodes(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&nodes);
    }
    if nodes.is_empty() {
        note("no nodes yet: start one with 'microtome nodes serve'");
        return Ok(());
    }
    let rows = nodes.iter().map(row).collect();
    let header =
        ["ID", "NAME", "STATE", "WORK", "ZONE", "COPIES", "STORED", "FREE", "DISK", "CHECKED", "CPU", "LOAD", "URL"];
    context.terminal.table(&header, rows, &[5, 6, 7, 8, 10, 11])?;
    disks::print(context.terminal, &nodes)?;
    for node in &nodes {
        if let Some(unknown @ 1..) = node.report.as_ref().map(|report| report.unknown_copies) {
            note(&format!(
                "{} ({}) holds {} missing from the cluster state: list them with 'microtome \
                 cluster recover --dry-run'",
                node.name,
                node.id,
                pluralise(unknown, "replica that is", "replicas that are")
            ));
        }
    }
    nodes.iter().flat_map(remarks).for_each(|remark| note(&remark));
    Ok(())
}

/// Returns notes about a node that have no column in the table.
fn remarks(node: &Node) -> Vec<String> {
    let name = format!("{} ({})", node.name, node.id);
    let maintenance = node.maintenance_until.map(|at| format!("{name} is in maintenance until {}", terminal::time(at)));
    let repair = node.repair_starts_at.map(|at| {
        format!("files on {name} with one replica left are copied now, and the others from {}", terminal::time(at))
    });
    let clock = node.clock_offset_ms.and_then(clock).map(|clock| format!("the clock of {name} is {clock}"));
    [maintenance, repair, clock].into_iter().flatten().collect()
}

/// Describes a clock offset if it exceeds the tolerance.
pub(crate) fn clock(offset_ms: i64) -> Option<String> {
    let side = if offset_ms > 0 { "ahead" } else { "behind" };
    (offset_ms.unsigned_abs() > CLOCK_TOLERANCE_MS).then(|| format!("{} s {side}", offset_ms.unsigned_abs() / 1_000))
}

fn row(node: &Node) -> Vec<Cell> {
    let report = node.report.as_ref();
    let optional_cell = |text: Option<String>| Cell::new(text.unwrap_or_else(|| "–".to_owned()));
    let work = match (node.lifecycle, node.scheduling, &node.drain) {
        (Lifecycle::Removed, _, _) => state(&node.lifecycle),
        _ if node.maintenance_until.is_some() => Cell::new("maintenance").fg(Color::Yellow),
        (_, Scheduling::Active, _) => Cell::new("yes"),
        (_, _, Some(drain)) => Cell::new(operations::format_drain_progress(drain)).fg(Color::Yellow),
        (_, other, None) => state(&other),
    };
    vec![
        Cell::new(&node.id),
        Cell::new(&node.name),
        state(&node.availability),
        work,
        optional_cell(node.zone.clone()),
        Cell::new(node.replicas),
        optional_cell(report.map(|report| size(report.stored))),
        report.map_or_else(|| Cell::new("–"), free),
        optional_cell(report.map(|report| size(report.disk_total))),
        report.map_or_else(|| Cell::new("–"), scrub_cell),
        optional_cell(report.map(|report| format!("{:.0} %", report.cpu * 100.0))),
        optional_cell(report.map(|report| format!("{:.2}", report.load))),
        Cell::new(&node.url),
    ]
}

fn free(report: &NodeReport) -> Cell {
    let free = size(report.disk_free);
    if report.disk_full { Cell::new(format!("full ({free})")).fg(Color::Red) } else { Cell::new(free) }
}

/// Shows the number of damaged replicas, or the scrub progress if there are none.
fn scrub_cell(report: &NodeReport) -> Cell {
    match (&report.scrub, report.damaged) {
        (_, damaged @ 1..) => Cell::new(format!("{damaged} damaged")).fg(Color::Red),
        (None, 0) => Cell::new("not yet"),
        (Some(scrub), 0) => match scrub.finished_at {
            Some(at) => Cell::new(terminal::time(at)),
            None => Cell::new(format!("{} %", 100 * scrub.read / (scrub.read + scrub.left).max(1))),
        },
    }
}
