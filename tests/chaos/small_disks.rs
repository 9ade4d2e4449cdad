//! A cluster whose nodes have disks that a test can fill.

use crate::{
    cluster::small_disk::SmallDisk,
    support::harness::{Cluster, loopback},
};
use std::fs;

pub const MIB: u64 = 1 << 20;
/// What the nodes of a test keep free.
pub const RESERVE: u64 = 16 * MIB;
/// A coordinator has a disk of its own, so that `status` does not depend on how full that of the machine is.
const COORDINATOR_DISK: u64 = 2_048 * MIB;

/// The servers end before their disks do.
pub struct SmallDisks {
    pub cluster: Cluster,
    _disks: Vec<SmallDisk>,
    _folder: tempfile::TempDir,
}

impl SmallDisks {
    /// Each node has `room` for files. Returns `None` without the permission to mount.
    pub async fn start(coordinators: usize, nodes: usize, room: u64) -> Option<Self> {
        let folder = tempfile::tempdir().unwrap();
        let mut specs = loopback(coordinators + nodes);
        let mut disks = Vec::new();
        for (nth, spec) in specs.iter_mut().enumerate() {
            let path = folder.path().join(nth.to_string());
            fs::create_dir(&path).unwrap();
            disks.push(SmallDisk::mount(&path, if nth < coordinators { COORDINATOR_DISK } else { RESERVE + room })?);
            spec.data_dir = Some(path);
        }
        let cluster = Cluster::start_at(&specs[..coordinators], &specs[coordinators..], None).await;
        Some(Self { cluster, _disks: disks, _folder: folder })
    }
}
