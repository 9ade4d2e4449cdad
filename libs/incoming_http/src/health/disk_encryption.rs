//! Finds out from sysfs whether a block device lies on dm-crypt, which LUKS uses.

use rustix::fs::{major, minor};
use std::{fs, path::Path};

/// How cryptsetup's device ids begin. Those of dm-verity and dm-integrity, which do not encrypt, have `CRYPT-` too.
const ENCRYPTING: [&str; 2] = ["CRYPT-LUKS", "CRYPT-PLAIN"];

/// Returns `None` for a file system without a device of its own, such as ZFS, btrfs or NFS. Blocks.
pub(super) fn is_encrypted(device: u64) -> Option<bool> {
    let folder = fs::canonicalize(format!("/sys/dev/block/{}:{}", major(device), minor(device))).ok()?;
    Some(encrypts(&folder))
}

/// A logical volume or an array is encrypted if all devices below it are.
fn encrypts(device: &Path) -> bool {
    if device.join("partition").exists() {
        return encrypts(&device.join(".."));
    }
    let id = fs::read_to_string(device.join("dm/uuid")).unwrap_or_default();
    let below: Vec<_> = fs::read_dir(device.join("slaves")).into_iter().flatten().flatten().collect();
    ENCRYPTING.iter().any(|prefix| id.starts_with(prefix))
        || (!below.is_empty() && below.iter().all(|entry| encrypts(&entry.path())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_is_encrypted_only_if_all_devices_below_it_are() {
        let volume = tempfile::tempdir().unwrap();
        for (device, id, expected) in [
            (".", "LVM-1", false),
            ("slaves/dm-0", "CRYPT-LUKS2-1-data", true),
            ("slaves/dm-1", "CRYPT-INTEGRITY-more", false),
        ] {
            let folder = volume.path().join(device).join("dm");
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("uuid"), id).unwrap();
            assert_eq!(encrypts(volume.path()), expected, "{id}");
        }
        assert_eq!(is_encrypted(0), None);
    }
}
