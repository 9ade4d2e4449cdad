//! Finds the pool of a folder on ZFS or btrfs. Their datasets and subvolumes have device numbers of their own, but take
//! their room from the pool.

use crate::mount_check::{MOUNTINFO, unescape};
use std::{fs, path::Path};

/// Returns a name that is equal for all folders of this machine in one pool, or `None` on other file systems. Blocks.
pub fn pool_of(folder: &Path) -> Option<String> {
    pool_among(&folder.canonicalize().ok()?, &fs::read_to_string(MOUNTINFO).ok()?)
}

/// The lines are described in `proc_pid_mountinfo(5)`.
fn pool_among(folder: &Path, mountinfo: &str) -> Option<String> {
    let mounts = mountinfo.lines().filter_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let point = unescape(mount.split(' ').nth(4)?);
        folder.starts_with(&point).then(|| (point.components().count(), file_system))
    });
    // Of several mounts at one place, this gives the last, which hides the others.
    let (_, file_system) = mounts.max_by_key(|(depth, _)| *depth)?;
    let (kind, rest) = file_system.split_once(' ')?;
    let source = rest.split(' ').next()?;
    match kind {
        "zfs" => Some(format!("zfs-{}", source.split('/').next()?)),
        "btrfs" => Some(format!("btrfs-{source}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTS: &str = "\
20 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
21 20 0:40 / /tank/a rw shared:2 - zfs tank/a rw,xattr
22 20 0:41 / /tank/b rw shared:3 - zfs tank/slides/b rw,xattr
23 20 0:42 / /fast rw - zfs fast rw
24 20 0:43 /one /srv/one rw - btrfs /dev/sdb rw,subvol=/one
25 20 0:43 /two /srv/with\\040space rw - btrfs /dev/sdb rw,subvol=/two
26 21 8:33 / /tank/a/usb rw - xfs /dev/sdc1 rw
";

    #[test]
    fn datasets_and_subvolumes_belong_to_their_pool() {
        for (folder, pool) in [
            ("/tank/a/node", Some("zfs-tank")),
            ("/tank/b", Some("zfs-tank")),
            ("/fast/node", Some("zfs-fast")),
            ("/srv/one/nested", Some("btrfs-/dev/sdb")),
            ("/srv/with space", Some("btrfs-/dev/sdb")),
            ("/tank/a/usb/node", None),
            ("/tank/ab", None),
        ] {
            assert_eq!(pool_among(Path::new(folder), MOUNTS).as_deref(), pool, "{folder}");
        }
    }
}
