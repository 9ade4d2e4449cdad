//! The disks in `nodes ls`.

use crate::terminal::{self, Terminal, note, size};
use comfy_table::{Cell, Color};
use microtome_proto::{
    disk::{Disk, DiskState},
    node::{Availability, Lifecycle, Node},
};

pub(super) fn print(terminal: Terminal, nodes: &[Node]) -> anyhow::Result<()> {
    let members = nodes.iter().filter(|node| node.lifecycle == Lifecycle::Member);
    let disks: Vec<_> = members.flat_map(|node| disks_of(node).map(move |disk| (node, disk))).collect();
    if disks.is_empty() {
        return Ok(());
    }
    terminal.line("")?;
    let header = ["NODE", "DATA FOLDER", "STATE", "COPIES", "STORED", "ROOM", "SIZE", "DAMAGED"];
    terminal.table(&header, disks.iter().map(|(node, disk)| row(node, disk)).collect(), &[3, 4, 5, 6, 7])?;
    for (node, disk) in disks {
        if let Some(problem) = &disk.problem {
            note(&format!("{} on {} {problem}{}", disk.folder, node.name, drive(node, disk)));
        }
    }
    Ok(())
}

fn disks_of(node: &Node) -> impl Iterator<Item = &Disk> {
    node.report.iter().flat_map(|report| &report.disks)
}

fn row(node: &Node, disk: &Disk) -> Vec<Cell> {
    let figure = |text: String| Cell::new(if disk.state.is_in_use() { text } else { "–".to_owned() });
    vec![
        Cell::new(&node.name),
        Cell::new(&disk.folder),
        state(node, disk),
        figure(disk.replicas.to_string()),
        figure(size(disk.stored)),
        figure(size(disk.room)),
        figure(size(disk.size)),
        figure(disk.damaged.to_string()),
    ]
}

fn state(node: &Node, disk: &Disk) -> Cell {
    // The last report says nothing about now.
    if node.availability != Availability::Up {
        return Cell::new("unknown").fg(Color::Yellow);
    }
    let colour = match disk.state {
        DiskState::Working => Color::Green,
        DiskState::Slow | DiskState::Draining | DiskState::Drained => Color::Yellow,
        DiskState::Full | DiskState::Failing | DiskState::Failed | DiskState::Unusable => Color::Red,
    };
    Cell::new(disk.state.as_str()).fg(colour)
}

/// Says which drive to pull. For a failed one, only the cluster's record still knows.
fn drive(node: &Node, disk: &Disk) -> String {
    let serial_number =
        |serial: Option<&String>| serial.map(|serial| format!(". Serial number: {serial}")).unwrap_or_default();
    match node.lost_disks.iter().rfind(|lost| lost.folder == disk.folder) {
        Some(lost) if disk.state == DiskState::Failed => {
            format!(". It was lost at {}{}", terminal::time(lost.lost_at), serial_number(lost.serial.as_ref()))
        }
        _ => serial_number(disk.serial.as_ref()),
    }
}
