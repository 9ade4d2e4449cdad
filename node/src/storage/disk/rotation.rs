//! Finds out whether a folder lies on a disk that seeks.

use rustix::fs::{major, minor};
use std::{fs, os::unix::fs::MetadataExt as _, path::Path};

/// True unless the kernel says otherwise. It says nothing of ZFS, btrfs or NFS, where few large reads help too.
pub(crate) fn is_rotational(folder: &Path) -> bool {
    let Ok(device) = folder.metadata().map(|found| found.dev()) else { return true };
    let flag = |file| fs::read_to_string(format!("/sys/dev/block/{}:{}/{file}", major(device), minor(device)));
    // A partition has the queue of its disk.
    !flag("queue/rotational").or_else(|_| flag("../queue/rotational")).is_ok_and(|flag| flag.trim() == "0")
}
