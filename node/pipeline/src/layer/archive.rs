//! Writes a built environment as a `.tar.gz`, without references to the folder in which it was built.

use flate2::{Compression, write::GzEncoder};
use microtome_proto::pipeline::ENVIRONMENT;
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};
use tar::{Builder, EntryType, Header};

/// Larger files in `bin` are not scripts.
const SCRIPT_LEN_MAX: u64 = 1 << 20;

pub(super) fn write(prefix: &Path, to: &Path) -> io::Result<()> {
    let mut archive =
        Builder::new(BufWriter::with_capacity(1 << 20, GzEncoder::new(File::create(to)?, Compression::fast())));
    let mut waiting = vec![PathBuf::new()];
    while let Some(folder) = waiting.pop() {
        for entry in fs::read_dir(prefix.join(&folder))? {
            let entry = entry?;
            let (path, metadata) = (folder.join(entry.file_name()), entry.metadata()?);
            let mut header = Header::new_gnu();
            header.set_mode(metadata.permissions().mode() & 0o755);
            header.set_size(0);
            if metadata.is_dir() {
                header.set_entry_type(EntryType::Directory);
                archive.append_data(&mut header, &path, io::empty())?;
                waiting.push(path);
            } else if metadata.is_symlink() {
                header.set_entry_type(EntryType::Symlink);
                if let Some(target) = relative_target(&fs::read_link(entry.path())?, &folder, prefix) {
                    archive.append_link(&mut header, &path, target)?;
                }
            } else if folder == Path::new("bin") && metadata.len() <= SCRIPT_LEN_MAX {
                let bytes = relocated(fs::read(entry.path())?, prefix);
                header.set_size(bytes.len() as u64);
                archive.append_data(&mut header, &path, bytes.as_slice())?;
            } else if metadata.is_file() {
                header.set_size(metadata.len());
                archive.append_data(&mut header, &path, File::open(entry.path())?)?;
            }
        }
    }
    archive.into_inner()?.into_inner()?.finish()?.flush()
}

/// Makes the target of a link in `folder` relative. `None` if it is outside the environment, which nodes would refuse.
fn relative_target(target: &Path, folder: &Path, prefix: &Path) -> Option<PathBuf> {
    if target.is_relative() {
        return Some(target.to_owned());
    }
    let inside = target.strip_prefix(prefix).or_else(|_| target.strip_prefix(ENVIRONMENT)).ok()?;
    Some(folder.components().map(|_| "..").collect::<PathBuf>().join(inside))
}

/// Replaces the path of the interpreter, which pip writes into the scripts that it installs.
fn relocated(bytes: Vec<u8>, prefix: &Path) -> Vec<u8> {
    match str::from_utf8(&bytes) {
        Ok(script) if script.starts_with("#!") => script.replace(&*prefix.to_string_lossy(), ENVIRONMENT).into_bytes(),
        _ => bytes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{UnpackLimits, unpack_layer};
    use std::os::unix::fs::symlink;

    #[test]
    fn scripts_and_links_work_at_the_mount_point() {
        let dir = tempfile::tempdir().unwrap();
        let (prefix, archive, unpacked) = (dir.path().join("built"), dir.path().join("a"), dir.path().join("b"));
        fs::create_dir_all(prefix.join("bin")).unwrap();
        fs::create_dir_all(prefix.join("lib")).unwrap();
        fs::write(prefix.join("bin/tool"), format!("#!{}/bin/python\n", prefix.display())).unwrap();
        symlink(prefix.join("bin/tool"), prefix.join("lib/tool")).unwrap();
        symlink("/etc/passwd", prefix.join("lib/outside")).unwrap();
        write(&prefix, &archive).unwrap();
        unpack_layer(&archive, &unpacked, &UnpackLimits::default()).unwrap();
        assert_eq!(fs::read_to_string(unpacked.join("lib/tool")).unwrap(), "#!/environment/bin/python\n");
        assert!(!unpacked.join("lib/outside").exists());
    }
}
