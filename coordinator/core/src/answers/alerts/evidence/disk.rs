//! Evidence about the data folders of a server.

use super::server::CheckedServer;
use crate::answers::alerts::{check::Check, conditions::RECENT_MS};
use microtome_proto::{
    disk::{Disk, DiskState},
    evidence::Evidence,
    internal::{Aged, DiskHealth},
};

const REPLACE: &str = "The cluster makes its replicas again from the others. Check its mount and the kernel's log (dmesg), and reload the \
 node. Or mount a new disk, and run 'sudo microtome nodes replace-disk' with the folder on that machine.";
const REPAIR: &str = "Check its mount and the kernel's log (dmesg). Repair or replace the disk. Then reload a node that has several, or restart the server.";

/// `disks` are those of a node's last heartbeat. A server's only folder is checked afresh for its health report.
pub(super) fn of_disks(server: &CheckedServer<'_>, disks: &[Disk]) -> Vec<Evidence> {
    let Some((health, path)) = server.health().and_then(|health| Some((health, health.report.folder.as_ref()?))) else {
        return vec![server.unreported("disk")];
    };
    let named = |path: &str| format!("The data folder of {} ({path})", server.name);
    let disks: Vec<_> = disks.iter().filter(|disk| disk.state != DiskState::Drained).collect();
    if disks.len() <= 1 && disks.iter().all(|disk| disk.state != DiskState::Slow) {
        let disk = health.report.disk.as_ref();
        let seen_at = disk.map(|disk| health.time_of(disk.age_ms));
        return vec![of_write(Check::new("disk", &server.subject, seen_at), &named(path), disk)];
    }
    let of_one = |disk: &Disk| {
        let subject = format!("{} {}", server.subject, disk.folder);
        of_disk(Check::new("disk", &subject, health.at), &named(&disk.folder), disk)
    };
    disks.into_iter().map(of_one).collect()
}

fn of_disk(check: Check<'_>, folder: &str, disk: &Disk) -> Evidence {
    let Disk { replicas, transfers, .. } = disk;
    if let Some(problem) = &disk.problem {
        let remedy = match disk.state {
            DiskState::Failed => REPLACE,
            DiskState::Draining => {
                "Give the node more room, put the folder back into data_dir, or run 'microtome nodes drain'."
            }
            DiskState::Full => "Delete what other programs have written to that disk.",
            DiskState::Unusable => "Correct that, or take the folder out of data_dir. Then reload the node.",
            DiskState::Working | DiskState::Slow | DiskState::Failing | DiskState::Drained => REPAIR,
        };
        return check.failed(format!("{folder} {problem}"), remedy);
    }
    if disk.state == DiskState::Draining {
        return check.awaited(format!(
            "{folder} is being drained. Replicas left: {replicas}, unfinished transfers: {transfers}"
        ));
    }
    let free = disk.free.saturating_mul(100).checked_div(disk.size).unwrap_or(0);
    check.good(format!("{folder} is its own and took a write. Replicas: {replicas}, free: {free} %"))
}

fn of_write(check: Check<'_>, folder: &str, disk: Option<&Aged<DiskHealth>>) -> Evidence {
    match disk.filter(|disk| disk.age_ms <= RECENT_MS).map(|disk| &disk.value.fault) {
        None => check.unknown(format!("{folder} has not finished a write in time"), REPAIR),
        Some(Some(fault)) => check.failed(format!("{folder} {fault}"), REPAIR),
        Some(None) => check.good(format!("{folder} is its own and took a write")),
    }
}

/// Of several folders, names one that is not encrypted.
pub(super) fn of_encryption(server: &CheckedServer<'_>, disks: &[Disk]) -> Option<Evidence> {
    let check = server.check("encryption");
    let report = &server.last?.report;
    let first = report.folder.iter().zip(report.disk.as_ref().map(|disk| disk.value.is_encrypted));
    let in_use = disks.iter().filter(|disk| disk.state.is_in_use());
    let all = first.chain(in_use.map(|disk| (&disk.folder, disk.is_encrypted)));
    let (path, is_encrypted) = all.min_by_key(|(_, is_encrypted)| *is_encrypted == Some(true))?;
    let folder = format!("data folder of {} ({path})", server.name);
    let remedy = "See 'Encrypting disks' in the manual's tls.md.";
    Some(match is_encrypted {
        Some(true) => check.good(format!("The {folder} is encrypted")),
        Some(false) => check.not_set_up(format!("The {folder} is not encrypted with LUKS"), remedy),
        None => check.not_set_up(format!("It is unknown whether the {folder} is encrypted"), remedy),
    })
}
