//! Evidence about the disks that have returned wrong bytes. The replicas are repaired, so nothing else would show them.

use super::server::CheckedServer;
use crate::answers::alerts::check::Check;
use microtome_proto::{Timestamp, disk::Disk, evidence::Evidence};

/// A sound disk damages a file now and then.
const REPLICAS_OF_FAILING_DISK: u64 = 3;
/// The problem ends when the disk has damaged nothing for this long.
const QUIET_MS: u64 = 7 * 86_400_000;

/// There is none for a disk that has damaged nothing lately.
pub(super) fn of_wrong_bytes(server: &CheckedServer<'_>, disk: &Disk, at: Timestamp) -> Option<Evidence> {
    let Disk { folder, damaged, damaged_at, .. } = disk;
    let damaged_at = (*damaged_at)?;
    let subject = format!("{} {folder}", server.subject);
    let check = Check::new("wrong_bytes", &subject, damaged_at);
    let summary = format!(
        "The disk of {} ({folder}) has returned wrong bytes. Replicas that it has damaged in 30 days: {damaged}",
        server.name
    );
    Some(if *damaged >= REPLICAS_OF_FAILING_DISK && at.millis_since(damaged_at) < QUIET_MS {
        check.failed(summary, "Replace the disk. Check its cable and the machine's memory too.")
    } else {
        check.not_set_up(summary, "See the kernel's log (dmesg), and test the disk (smartctl).")
    })
}
