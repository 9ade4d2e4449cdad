//! The file in which `watch` records what it has done: in the watched folder, or in the user's own if that is read-only.

use crate::{
    local_fs::{self, modified_ns},
    transfer::observer::Observer,
    upload_journal::state_folder,
};
use anyhow::Context as _;
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

pub(super) struct LogFile {
    /// Open for appending.
    pub(super) file: File,
    /// The lines of both places, since the folder's permissions may have changed.
    pub(super) lines: Vec<u8>,
    /// When it was last written, in nanoseconds since 1970.
    pub(super) written: i64,
}

impl LogFile {
    pub(super) fn open(folder: &Path, name: &str, observer: &dyn Observer) -> anyhow::Result<Self> {
        fs::read_dir(folder).with_context(|| folder.display().to_string())?;
        let inside = folder.join(name);
        let outside = outside_path(folder, name);
        let mut found = Vec::new();
        for path in [&inside].into_iter().chain(outside.iter().filter(|path| path.exists())) {
            match fs::read(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                lines => {
                    found.push((modified_ns(&fs::metadata(path)?), lines.with_context(|| path.display().to_string())?));
                }
            }
        }
        found.sort();
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        let mut file = match append(&inside) {
            Ok(file) => file,
            Err(error) => {
                let failed = || {
                    format!(
                        "cannot write {} ({error}), nor a record in your home: set XDG_STATE_HOME to a folder that you can write",
                        inside.display()
                    )
                };
                let outside = outside.with_context(failed)?;
                fs::create_dir_all(outside.with_file_name("")).with_context(failed)?;
                observer.note(&format!(
                    "{} cannot be written, so {} records what is done",
                    folder.display(),
                    outside.display()
                ));
                append(&outside).with_context(failed)?
            }
        };
        let written = found.last().map_or(modified_ns(&file.metadata()?), |(written, _)| *written);
        let texts: Vec<_> = found.into_iter().map(|(_, lines)| lines).collect();
        // A crash may have left the last line unfinished.
        if texts.iter().any(|text| text.last().is_some_and(|byte| *byte != b'\n')) {
            file.write_all(b"\n")?;
        }
        Ok(Self { file, lines: texts.join(&b'\n'), written })
    }
}

fn outside_path(folder: &Path, name: &str) -> Option<PathBuf> {
    let hash = blake3::hash(local_fs::absolute(folder).ok()?.as_os_str().as_encoded_bytes());
    Some(state_folder()?.join("watched").join(format!("{:.32}{name}", hash.to_hex().as_str())))
}
