//! Describes the drive below a folder, from sysfs.

use microtome_incoming_http::health::FolderCheck;
use rustix::fs::{major, minor};
use std::{collections::BTreeSet, fs, os::unix::fs::MetadataExt as _, path::Path};

/// SCSI's page "unit serial number" has a header of this length before the text.
const VPD_HEADER: usize = 4;

/// What the system knows about a drive. It knows nothing for ZFS, btrfs or NFS, which have no device of their own.
#[derive(Debug, Clone, Default)]
pub struct Drive {
    /// Its serial number. An array has several, separated by commas.
    pub serial: Option<String>,
    /// Whether it lies on dm-crypt.
    pub is_encrypted: Option<bool>,
}

impl Drive {
    /// Finds the drive on which a folder lies, or would lie if it were created. Blocks.
    pub fn below(folder: &Path) -> Self {
        let Some(found) = folder.ancestors().find_map(|path| fs::metadata(path).ok()) else { return Self::default() };
        let device = found.dev();
        let serials = serial_numbers(Path::new(&format!("/sys/dev/block/{}:{}", major(device), minor(device))));
        let serial = serials.into_iter().reduce(|all, next| format!("{all}, {next}"));
        Self { serial, is_encrypted: FolderCheck::is_encrypted(device) }
    }
}

/// A partition, a logical volume or an array has those of the drives below it.
fn serial_numbers(device: &Path) -> BTreeSet<String> {
    if device.join("partition").exists() {
        return serial_numbers(&device.join(".."));
    }
    let below = fs::read_dir(device.join("slaves")).into_iter().flatten().flatten();
    below.flat_map(|entry| serial_numbers(&entry.path())).chain(own_serial_number(device)).collect()
}

fn own_serial_number(device: &Path) -> Option<String> {
    // NVMe, virtio, and SCSI with SATA.
    [("device/serial", 0), ("serial", 0), ("device/vpd_pg80", VPD_HEADER)].into_iter().find_map(|(file, start)| {
        let bytes = fs::read(device.join(file)).ok()?;
        let text = bytes.into_iter().skip(start).filter(u8::is_ascii_graphic);
        let serial: String = text.map(char::from).collect();
        if serial.is_empty() { None } else { Some(serial) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_has_the_serial_numbers_of_its_drives() {
        let array = tempfile::tempdir().unwrap();
        for (file, content) in [
            ("slaves/nvme0n1/device/serial", &b"S4EW 123  \n"[..]),
            ("slaves/sdb/device/vpd_pg80", b"\0\x80\0\x2a  ZL2A9X\0"),
            ("slaves/vda/serial", b""),
        ] {
            let path = array.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        assert_eq!(Vec::from_iter(serial_numbers(array.path())), ["S4EW123", "ZL2A9X"]);
    }
}
