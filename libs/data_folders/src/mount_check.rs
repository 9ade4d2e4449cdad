//! Checks that the disk of a data folder is mounted.
//!
//! Without its disk, a mount point is an empty folder, and a server would start there as a new one. [`missing_mount`]
//! detects this from the machine's mount configuration, [`RequireMount::check`] from the operator's setting.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
};

const FSTAB: &str = "/etc/fstab";
pub(crate) const MOUNTINFO: &str = "/proc/self/mountinfo";
/// Folder of hand-written systemd units. Units generated from fstab are elsewhere.
const UNITS: &str = "/etc/systemd/system";

/// The setting `require_mount`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum RequireMount {
    /// `false`: the data folder may be on the system disk.
    #[default]
    No,
    /// `true`: the data folder or a folder above it must be a mount point; `/` does not count.
    Yes,
    /// This folder must be a mount point, and the data folder must be inside it.
    At(PathBuf),
}

/// A file system that should be mounted and is not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingMount {
    /// Where it should be mounted.
    pub mount_point: PathBuf,
    /// The file that configures it.
    pub configured_in: PathBuf,
}

impl fmt::Display for MissingMount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is configured in {} and not mounted", self.mount_point.display(), self.configured_in.display())
    }
}

impl RequireMount {
    /// Checks that the data folder's disk is mounted. Blocks.
    ///
    /// # Errors
    /// Returns a message if it is not, or if the mounts cannot be read.
    pub fn check(&self, data_dir: &Path) -> Result<(), String> {
        if *self == Self::No {
            return Ok(());
        }
        let unknown = |error: io::Error| format!("cannot find out what is mounted at {}: {error}", data_dir.display());
        let folder = resolve(data_dir).map_err(unknown)?;
        self.check_among(&folder, &mounted(&fs::read_to_string(MOUNTINFO).map_err(unknown)?))
    }

    fn check_among(&self, folder: &Path, mounted: &[PathBuf]) -> Result<(), String> {
        let remedy = "mount the disk and start again, or correct require_mount";
        match self {
            Self::No => Ok(()),
            Self::Yes if mounted.iter().any(|point| *point != Path::new("/") && folder.starts_with(point)) => Ok(()),
            Self::Yes => Err(format!(
                "require_mount is set, but no disk is mounted at {} or above it: {remedy}",
                folder.display()
            )),
            Self::At(point) => {
                let point = resolve(point).unwrap_or_else(|_| point.clone());
                if !folder.starts_with(&point) {
                    return Err(format!(
                        "require_mount is {}, but the data folder {} is not inside it: correct one of them",
                        point.display(),
                        folder.display()
                    ));
                }
                if mounted.contains(&point) {
                    return Ok(());
                }
                Err(format!("require_mount is {}, but nothing is mounted there: {remedy}", point.display()))
            }
        }
    }
}

/// Finds a file system that is configured at or above the folder but not mounted. Returns `None` if the configuration
/// is unreadable, because not every machine has one. Blocks.
pub fn missing_mount(data_dir: &Path) -> Option<MissingMount> {
    // This also triggers an automount.
    let folder = resolve(data_dir).ok()?;
    let mounted = mounted(&fs::read_to_string(MOUNTINFO).ok()?);
    let listed = fs::read_to_string(FSTAB).map(|text| configured(&text)).unwrap_or_default();
    let listed = listed.into_iter().map(|point| (point, PathBuf::from(FSTAB)));
    missing(&folder, listed.chain(units(Path::new(UNITS))), &mounted)
}

fn missing(
    folder: &Path,
    configured: impl Iterator<Item = (PathBuf, PathBuf)>,
    mounted: &[PathBuf],
) -> Option<MissingMount> {
    let missing = configured.filter_map(|(point, configured_in)| {
        let mount_point = resolve(&point).unwrap_or(point);
        let is_missing = folder.starts_with(&mount_point) && !mounted.contains(&mount_point);
        (is_missing && mount_point != Path::new("/")).then_some(MissingMount { mount_point, configured_in })
    });
    missing.max_by_key(|missing| missing.mount_point.components().count())
}

/// The mount points in the text of `/proc/self/mountinfo`.
fn mounted(mountinfo: &str) -> Vec<PathBuf> {
    mountinfo.lines().filter_map(|line| line.split(' ').nth(4)).map(unescape).collect()
}

/// The mount points in the text of `/etc/fstab`. One with `noauto` counts, too: a data folder below it needs it.
fn configured(fstab: &str) -> Vec<PathBuf> {
    let lines = fstab.lines().map(str::trim_start).filter(|line| !line.starts_with('#'));
    let points = lines.filter_map(|line| line.split_ascii_whitespace().nth(1));
    points.filter(|point| point.starts_with('/')).map(unescape).collect()
}

/// The mount points of the systemd units in a folder, each with its file.
fn units(folder: &Path) -> impl Iterator<Item = (PathBuf, PathBuf)> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let files = files.filter(|path| path.extension().is_some_and(|extension| extension == "mount"));
    files.filter_map(|path| Some((unit_mount_point(&fs::read_to_string(&path).ok()?)?, path)))
}

fn unit_mount_point(unit: &str) -> Option<PathBuf> {
    let point = unit.lines().find_map(|line| line.trim().strip_prefix("Where")?.trim_start().strip_prefix('='))?;
    Some(PathBuf::from(point.trim()))
}

/// Decodes the octal escapes used for whitespace and backslashes.
pub(crate) fn unescape(text: &str) -> PathBuf {
    use std::os::unix::ffi::OsStringExt as _;
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    while let Some((&first, after)) = rest.split_first() {
        let octal = after.get(..3).filter(|digits| first == b'\\' && digits.iter().all(|b| (b'0'..=b'7').contains(b)));
        let code = octal.map(|digits| digits.iter().fold(0, |code, digit| code * 8 + u32::from(digit - b'0')));
        match code.and_then(|code| u8::try_from(code).ok()) {
            Some(byte) => {
                bytes.push(byte);
                rest = &after[3..];
            }
            None => {
                bytes.push(first);
                rest = after;
            }
        }
    }
    PathBuf::from(std::ffi::OsString::from_vec(bytes))
}

/// Canonicalises the part of the path that exists.
///
/// # Errors
/// Fails if that part cannot be read.
pub fn resolve(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    for existing in path.ancestors() {
        match existing.canonicalize() {
            Ok(resolved) => {
                let rest = path.strip_prefix(existing).map_err(io::Error::other)?;
                // Joining an empty path would add a slash.
                return Ok(if rest.as_os_str().is_empty() { resolved } else { resolved.join(rest) });
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FSTAB_TEXT: &str = "# /etc/fstab\n\
        UUID=1 / ext4 errors=remount-ro 0 1\n\
        UUID=2\t/srv/slides  xfs defaults,nofail 0 2\n\
        UUID=3 none swap sw 0 0\n\
        \n\
        nas:/export /mnt/old\\040slides nfs noauto 0 0\n";
    const MOUNTINFO_TEXT: &str = "22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n\
        40 22 0:35 / /mnt/old\\040slides rw - nfs4 nas:/export rw\n";

    fn find(folder: &str, mountinfo: &str) -> Option<PathBuf> {
        let listed = configured(FSTAB_TEXT).into_iter().map(|point| (point, PathBuf::from(FSTAB)));
        missing(Path::new(folder), listed, &mounted(mountinfo)).map(|missing| missing.mount_point)
    }

    #[test]
    fn a_configured_disk_that_is_not_mounted_is_found_for_folders_below_it() {
        assert_eq!(find("/srv/slides/node", MOUNTINFO_TEXT), Some("/srv/slides".into()));
        assert_eq!(find("/srv/slides", MOUNTINFO_TEXT), Some("/srv/slides".into()));
        assert_eq!(find("/srv/slides-2", MOUNTINFO_TEXT), None);
        assert_eq!(find("/mnt/old slides/node", MOUNTINFO_TEXT), None);
        assert_eq!(find("/mnt/old slides/node", "22 1 8:1 / / rw - ext4 /dev/sda1 rw"), Some("/mnt/old slides".into()));
        assert_eq!(find("/home/ada", ""), None, "the root is always mounted");
    }

    #[test]
    fn a_required_mount_must_be_there_and_hold_the_folder() {
        let mounted = mounted(MOUNTINFO_TEXT);
        let check = |require: RequireMount, folder: &str| require.check_among(Path::new(folder), &mounted);
        assert!(check(RequireMount::No, "/srv/slides").is_ok());
        assert!(check(RequireMount::Yes, "/srv/slides").unwrap_err().contains("/srv/slides"));
        assert!(check(RequireMount::Yes, "/mnt/old slides/node").is_ok());
        assert!(check(RequireMount::At("/mnt/old slides".into()), "/mnt/old slides/node").is_ok());
        assert!(
            check(RequireMount::At("/mnt/old slides".into()), "/srv/slides").unwrap_err().contains("is not inside")
        );
        assert!(
            check(RequireMount::At("/srv/slides".into()), "/srv/slides").unwrap_err().contains("nothing is mounted")
        );
    }

    #[test]
    fn a_unit_names_its_mount_point() {
        let unit = "[Unit]\nDescription=Slides\n[Mount]\nWhat=/dev/sdb1\nWhere = /srv/slides\n";
        assert_eq!(unit_mount_point(unit), Some("/srv/slides".into()));
        assert_eq!(unit_mount_point("[Mount]\nWhat=/dev/sdb1\n"), None);
    }

    #[test]
    fn this_machine_has_a_root_and_a_folder_that_is_not_there_yet_is_resolved() {
        assert!(mounted(&fs::read_to_string(MOUNTINFO).unwrap()).contains(&PathBuf::from("/")));
        let dir = tempfile::tempdir().unwrap();
        let real = dir.path().canonicalize().unwrap();
        std::os::unix::fs::symlink(&real, real.join("link")).unwrap();
        assert_eq!(resolve(&real.join("link/a/b")).unwrap(), real.join("a/b"));
        assert!(RequireMount::At(real.clone()).check(&real.join("a")).unwrap_err().contains("nothing is mounted"));
    }
}
