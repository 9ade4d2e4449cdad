//! Creates package archives reproducibly: the same folder always gives the same bytes.

use super::{Package, PackageError, path_validation};
use microtome_proto::pipeline::Kind;
use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, BufWriter},
    os::unix::fs::PermissionsExt as _,
    path::Path,
};
use zip::{CompressionMethod, DateTime, ZipWriter, write::SimpleFileOptions};

/// Tool artefacts that no program needs.
const IGNORED: &[&str] = &[".git", ".DS_Store", "__pycache__"];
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
    let temporary = to.with_file_name(name);
    let written =
        write(&package, &temporary, to).and_then(|()| fs::rename(&temporary, to).map_err(PackageError::io(to)));
    if written.is_err() {
        // The file may not exist.
        let _ = fs::remove_file(&temporary);
    }
    written.map(|()| package)
}

/// Whether the layer replaces this entry: a container's image, or a virtual environment for local work.
fn is_replaced_by_layer(Package { folder, manifest, .. }: &Package, path: &str) -> bool {
    manifest.environment.as_deref().is_some_and(|environment| match manifest.kind {
        Kind::Container => path == environment,
        _ => folder.join(path).join("pyvenv.cfg").is_file(),
    })
}

fn write(package: &Package, temporary: &Path, to: &Path) -> Result<(), PackageError> {
    let file = File::create(temporary).map_err(PackageError::io(temporary))?;
    let own: Vec<_> = [temporary, to].into_iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
    let mut archive = ZipWriter::new(BufWriter::new(file));
    let mut waiting = vec![String::new()];
    while let Some(path) = waiting.pop() {
        if !path.is_empty() && is_replaced_by_layer(package, &path) {
            continue;
        }
        let on_disk = package.folder.join(&path);
        let failed = || PackageError::io(&on_disk);
        let metadata = fs::symlink_metadata(&on_disk).map_err(failed())?;
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Deflated)
            .last_modified_time(DateTime::default())
            .unix_permissions(if metadata.is_dir() || metadata.permissions().mode() & 0o111 != 0 {
                0o755
            } else {
                0o644
            })
            .large_file(metadata.len() >= u32::MAX.into());
        let zip_error = |error: zip::result::ZipError| PackageError::io(temporary)(error.into());
        if metadata.is_dir() {
            if !path.is_empty() {
                archive.add_directory(&path, options).map_err(zip_error)?;
            }
            let mut children = Vec::new();
            for entry in fs::read_dir(&on_disk).map_err(failed())? {
                let name = entry.map_err(failed())?.file_name();
                let name = name
                    .into_string()
                    .map_err(|name| PackageError::entry(&name.to_string_lossy(), "its name is not UTF-8"))?;
                if !IGNORED.contains(&name.as_str()) {
                    children.push(if path.is_empty() { name } else { format!("{path}/{name}") });
                }
            }
            // Reverse order, because entries are popped from the end.
            children.sort_unstable_by(|one, other| other.cmp(one));
            waiting.append(&mut children);
            continue;
        }
        if fs::canonicalize(&on_disk).is_ok_and(|path| own.contains(&path)) {
            continue;
        }
        path_validation::path(path.as_bytes(), DEPTH_MAX).map_err(|reason| PackageError::entry(&path, reason))?;
        if metadata.is_symlink() {
            let target = fs::read_link(&on_disk).map_err(failed())?;
            let target = target.to_string_lossy();
            // Chains of symlinks are checked when unpacking.
            path_validation::follow(&path, &target, "", |_| None)
                .map_err(|reason| PackageError::entry(&path, reason))?;
            archive.add_symlink(&path, &target, options).map_err(zip_error)?;
        } else if metadata.is_file() {
            archive.start_file(&path, options).map_err(zip_error)?;
            let mut file = File::open(&on_disk).map_err(failed())?;
            io::copy(&mut file, &mut archive).map_err(failed())?;
        } else {
            return Err(PackageError::entry(&path, "it is neither a file nor a folder nor a link"));
        }
    }
    let mut file = archive.finish().map_err(|error| PackageError::io(temporary)(error.into()))?;
    io::Write::flush(&mut file).map_err(PackageError::io(temporary))
}
