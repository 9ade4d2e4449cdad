//! What differs between the file systems of Unix and Windows.

#[cfg(unix)]
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
#[cfg(windows)]
use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
use std::{
    env,
    fs::{File, Metadata, OpenOptions},
    io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// Identifies a file or folder, also after it is renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileId {
    device: u64,
    pub(crate) inode: u64,
}

#[cfg(unix)]
pub(crate) fn file_id(_: &Path, metadata: &Metadata) -> FileId {
    FileId { device: metadata.dev(), inode: metadata.ino() }
}

/// Falls back to the path, because some network disks have no ids and two files must never share one.
#[cfg(windows)]
pub(crate) fn file_id(path: &Path, _: &Metadata) -> FileId {
    /// Needed to open a folder.
    const BACKUP_SEMANTICS: u32 = 0x0200_0000;
    let file = File::options().access_mode(0).custom_flags(BACKUP_SEMANTICS).open(path);
    match file.and_then(winapi_util::file::information) {
        Ok(found) if !matches!(found.file_index(), 0 | u64::MAX) => {
            FileId { device: found.volume_serial_number(), inode: found.file_index() }
        }
        _ => {
            let hash = blake3::hash(path.as_os_str().as_encoded_bytes());
            FileId { device: 0, inode: u64::from_le_bytes(std::array::from_fn(|index| hash.as_bytes()[index])) }
        }
    }
}

/// Returns the time of modification, in nanoseconds since 1970.
pub(crate) fn modified_ns(metadata: &Metadata) -> i64 {
    metadata.modified().map_or(0, ns_since_1970)
}

/// Returns the time of the last status change, which programs cannot set. On Windows, the later of creation and
/// modification stands in for it.
pub(crate) fn changed_ns(metadata: &Metadata) -> i64 {
    #[cfg(unix)]
    return metadata.ctime().saturating_mul(1_000_000_000).saturating_add(metadata.ctime_nsec());
    #[cfg(windows)]
    return metadata.created().map_or(0, ns_since_1970).max(modified_ns(metadata));
}

fn ns_since_1970(time: SystemTime) -> i64 {
    let ns = |duration: Duration| i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX);
    time.duration_since(UNIX_EPOCH).map_or_else(|earlier| -ns(earlier.duration()), ns)
}

/// Resolves links where it can. Windows cannot on some virtual and encrypted drives.
pub(crate) fn absolute(path: &Path) -> io::Result<PathBuf> {
    path.canonicalize().or_else(|error| if cfg!(windows) { std::path::absolute(path) } else { Err(error) })
}

pub(crate) fn read_at(file: &File, buf: &mut [u8], offset: u64) -> io::Result<usize> {
    #[cfg(unix)]
    return file.read_at(buf, offset);
    #[cfg(windows)]
    return file.seek_read(buf, offset);
}

/// On Windows, a new file gets the rights of its folder instead.
pub(crate) fn write_with_mode(#[cfg_attr(windows, expect(unused_variables))] mode: u32) -> OpenOptions {
    let mut options = File::options();
    options.write(true);
    #[cfg(unix)]
    options.mode(mode);
    options
}

/// Makes a rename durable. Windows cannot sync a folder.
pub(crate) fn sync_folder(folder: &Path) -> io::Result<()> {
    if cfg!(windows) { Ok(()) } else { File::open(folder)?.sync_all() }
}

/// Returns Microtome's folder in the one that `variable` names, or else in `default` below the home folder.
pub(crate) fn user_folder(variable: &str, default: &str) -> Option<PathBuf> {
    let absolute = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let home = if cfg!(windows) { "USERPROFILE" } else { "HOME" };
    Some(absolute(variable).or_else(|| Some(absolute(home)?.join(default)))?.join("microtome"))
}

/// Replaces what a file's name cannot have on this system. The caller must still refuse an empty name, `.` and `..`.
pub fn safe_file_name(name: &str) -> String {
    let name = name.replace(|c: char| c == '/' || c.is_control(), "_");
    if cfg!(windows) { windows_name(&name) } else { name }
}

/// Windows drops a final dot or space, and takes some names for devices, whatever their extension.
fn windows_name(name: &str) -> String {
    let name = name.replace(['\\', ':', '*', '?', '"', '<', '>', '|'], "_");
    let stem = name.split('.').next().unwrap_or_default().trim_end().to_ascii_uppercase();
    let is_device = matches!(&*stem, "CON" | "PRN" | "AUX" | "NUL" | "CONIN$" | "CONOUT$")
        || matches!(stem.strip_suffix(char::is_numeric), Some("COM" | "LPT"));
    let mark = |is_needed| if is_needed { "_" } else { "" };
    format!("{}{name}{}", mark(is_device), mark(name.ends_with(['.', ' '])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_no_path_stream_or_device_on_windows() {
        for (name, safe) in [
            (r"..\..\a.svs", ".._.._a.svs"),
            ("C:a", "C_a"),
            ("scan 12:30.svs", "scan 12_30.svs"),
            ("nul.tar.gz", "_nul.tar.gz"),
            ("COM¹", "_COM¹"),
            ("COM10", "COM10"),
            ("console", "console"),
            (".. ", ".. _"),
        ] {
            assert_eq!(windows_name(name), safe);
        }
    }
}
