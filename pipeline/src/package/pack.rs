//! Creates package archives reproducibly: the same folder always gives the same bytes.

use super::{Package, PackageError, names};
use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, BufWriter},
    os::unix::fs::PermissionsExt as _,
    path::Path,
};
use zip::{CompressionMethod, DateTime, ZipWriter, write::SimpleFileOptions};

/// Tool artefacts that no program needs.
const LEFT_OUT: &[&str] = &[".git", ".DS_Store", "__pycache__"];
/// Deeper folders would be rejected when unpacking.
const DEPTH_MAX: usize = 50;

/// Packs a pipeline's folder as a `.zip` and returns the package. Replaces `to` only once the archive is complete.
///
/// # Errors
/// Fails if the folder is not a valid package, or on an I/O error.
pub fn pack(folder: &Path, to: &Path) -> Result<Package, PackageError> {
    let package = Package::open(folder)?;
    let mut name: OsString = to.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    let beside = to.with_file_name(name);
    let written = write(folder, &beside, to).and_then(|()| fs::rename(&beside, to).map_err(PackageError::machine(to)));
    if written.is_err() {
        // The file may not exist.
        let _ = fs::remove_file(&beside);
    }
    written.map(|()| package)
}

fn write(folder: &Path, beside: &Path, to: &Path) -> Result<(), PackageError> {
    let file = File::create(beside).map_err(PackageError::machine(beside))?;
    let own: Vec<_> = [beside, to].into_iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
    let mut archive = ZipWriter::new(BufWriter::new(file));
    let mut waiting = vec![String::new()];
    while let Some(path) = waiting.pop() {
        let on_disk = folder.join(&path);
        let failed = || PackageError::machine(&on_disk);
        let about = fs::symlink_metadata(&on_disk).map_err(failed())?;
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Deflated)
            .last_modified_time(DateTime::default())
            .unix_permissions(if about.is_dir() || about.permissions().mode() & 0o111 != 0 { 0o755 } else { 0o644 })
            .large_file(about.len() >= u32::MAX.into());
        let cannot = |error: zip::result::ZipError| PackageError::machine(beside)(error.into());
        if about.is_dir() {
            if !path.is_empty() {
                archive.add_directory(&path, options).map_err(cannot)?;
            }
            let mut inside = Vec::new();
            for entry in fs::read_dir(&on_disk).map_err(failed())? {
                let name = entry.map_err(failed())?.file_name();
                let name = name
                    .into_string()
                    .map_err(|name| PackageError::entry(&name.to_string_lossy(), "its name is not UTF-8"))?;
                if !LEFT_OUT.contains(&name.as_str()) {
                    inside.push(if path.is_empty() { name } else { format!("{path}/{name}") });
                }
            }
            // Reverse order, because entries are popped from the end.
            inside.sort_unstable_by(|one, other| other.cmp(one));
            waiting.append(&mut inside);
            continue;
        }
        if fs::canonicalize(&on_disk).is_ok_and(|path| own.contains(&path)) {
            continue;
        }
        names::path(path.as_bytes(), DEPTH_MAX).map_err(|why| PackageError::entry(&path, why))?;
        if about.is_symlink() {
            let target = fs::read_link(&on_disk).map_err(failed())?;
            let target = target.to_string_lossy();
            // Chains of symlinks are checked when unpacking.
            names::follow(&path, &target, "", |_| None).map_err(|why| PackageError::entry(&path, why))?;
            archive.add_symlink(&path, &target, options).map_err(cannot)?;
        } else if about.is_file() {
            archive.start_file(&path, options).map_err(cannot)?;
            let mut file = File::open(&on_disk).map_err(failed())?;
            io::copy(&mut file, &mut archive).map_err(failed())?;
        } else {
            return Err(PackageError::entry(&path, "it is neither a file nor a folder nor a link"));
        }
    }
    let mut file = archive.finish().map_err(|error| PackageError::machine(beside)(error.into()))?;
    io::Write::flush(&mut file).map_err(PackageError::machine(beside))
}
