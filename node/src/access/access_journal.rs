//! The files in which reads wait for the coordinators. Everything here blocks.
//!
//! Each line is a report. A line that a crash has cut off was not synced, so its reads were not served.

use microtome_data_folders::durable_fs;
use microtome_proto::{
    Timestamp,
    internal::{DetailedAccess, DetailedAccessReport},
};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

/// A file is read at once, so a new one is begun at this size.
const FILE_LEN_MAX: u64 = 4 << 20;
/// Version 0.9.0 has left files of one line.
const EXTENSIONS: [&str; 2] = ["jsonl", "json"];
const DAMAGED_EXTENSION: &str = "damaged";

pub(super) struct AccessJournal {
    folder: PathBuf,
    open: Option<OpenFile>,
}

struct OpenFile {
    path: PathBuf,
    file: File,
    len: u64,
}

/// The files that get no further lines.
#[derive(Default)]
pub(super) struct ClosedFiles {
    /// Oldest first.
    pub(super) waiting: BTreeSet<PathBuf>,
    pub(super) damaged: Option<PathBuf>,
}

pub(super) struct Contents {
    pub(super) accesses: Vec<DetailedAccess>,
    pub(super) is_damaged: bool,
}

impl AccessJournal {
    pub(super) const fn new(folder: PathBuf) -> Self {
        Self { folder, open: None }
    }

    /// Returns once the report is durable.
    pub(super) fn append(&mut self, report: &DetailedAccessReport) -> io::Result<()> {
        let mut line = serde_json::to_vec(report)?;
        line.push(b'\n');
        let mut open = match self.open.take() {
            Some(open) if open.len < FILE_LEN_MAX => open,
            _ => self.create_file()?,
        };
        if let Err(error) = open.append(&line) {
            // The log must not get reads that are refused.
            let _ = if open.len == 0 { fs::remove_file(&open.path) } else { open.file.set_len(open.len) };
            return Err(error);
        }
        self.open = Some(open);
        Ok(())
    }

    fn create_file(&self) -> io::Result<OpenFile> {
        if !self.folder.is_dir() {
            durable_fs::create_folder(&self.folder)?;
        }
        let name = format!("{}-{:016x}.jsonl", Timestamp::now().as_millis(), rand::random::<u64>());
        let path = self.folder.join(name);
        Ok(OpenFile { file: File::create_new(&path)?, path, len: 0 })
    }

    /// Closes the open file only if no other waits, so that an outage leaves few files.
    pub(super) fn closed_files(&mut self) -> io::Result<ClosedFiles> {
        let mut files = ClosedFiles::default();
        let entries = match fs::read_dir(&self.folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.open = None;
                return Ok(files);
            }
            entries => entries?,
        };
        for entry in entries {
            let path = entry?.path();
            let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
            if extension == DAMAGED_EXTENSION {
                files.damaged = Some(path);
            } else if EXTENSIONS.contains(&extension) && self.open.as_ref().is_none_or(|open| open.path != path) {
                files.waiting.insert(path);
            }
        }
        if files.waiting.is_empty() {
            files.waiting.extend(self.open.take().map(|open| open.path));
        }
        Ok(files)
    }
}

impl OpenFile {
    fn append(&mut self, line: &[u8]) -> io::Result<()> {
        self.file.write_all(line)?;
        self.file.sync_data()?;
        if self.len == 0
            && let Some(folder) = self.path.parent()
        {
            durable_fs::sync_folder(folder)?;
        }
        self.len += line.len() as u64;
        Ok(())
    }
}

pub(super) fn read(path: &Path) -> io::Result<Contents> {
    let mut contents = Contents { accesses: Vec::new(), is_damaged: false };
    for line in fs::read(path)?.split_inclusive(|byte| *byte == b'\n') {
        match serde_json::from_slice::<DetailedAccessReport>(line) {
            Ok(report) => contents.accesses.extend(report.accesses),
            Err(_) => contents.is_damaged |= line.ends_with(b"\n"),
        }
    }
    Ok(contents)
}

/// Keeps a file for the administrator, who may make out more of it.
pub(super) fn set_aside(path: &Path) -> io::Result<()> {
    durable_fs::rename(path, &path.with_extension(DAMAGED_EXTENSION))
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::internal::{AccessKind, MaterialAccess};

    fn report(by: &str) -> DetailedAccessReport {
        let access = MaterialAccess {
            material: "m-1".parse().unwrap(),
            kind: AccessKind::Download,
            by: by.to_owned(),
            user: None,
            address: String::new(),
            at: Timestamp::now(),
        };
        DetailedAccessReport { accesses: vec![DetailedAccess { access, part: None }] }
    }

    fn readers(path: &Path) -> Vec<String> {
        read(path).unwrap().accesses.into_iter().map(|detailed| detailed.access.by).collect()
    }

    #[test]
    fn a_file_that_waits_gets_no_more_lines_and_the_next_is_kept_open() {
        let folder = tempfile::tempdir().unwrap();
        let mut journal = AccessJournal::new(folder.path().join("accesses"));
        assert!(journal.closed_files().unwrap().waiting.is_empty());
        journal.append(&report("ada")).unwrap();
        let first = journal.closed_files().unwrap().waiting;
        for reader in ["ben", "eve"] {
            journal.append(&report(reader)).unwrap();
            assert_eq!(journal.closed_files().unwrap().waiting, first);
        }

        let mut restarted = AccessJournal::new(folder.path().join("accesses"));
        let mut found: Vec<_> = restarted.closed_files().unwrap().waiting.iter().map(|path| readers(path)).collect();
        found.sort();
        assert_eq!(found, [vec!["ada"], vec!["ben", "eve"]]);
    }

    #[test]
    fn a_cut_line_is_no_damage_but_a_changed_one_is() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("1.json");
        let line = serde_json::to_string(&report("ada")).unwrap();
        let cut = &line[..20];
        for (text, is_damaged) in
            [(line.clone(), false), (format!("{line}\n{cut}"), false), (format!("{cut}\n{line}\n"), true)]
        {
            fs::write(&path, text).unwrap();
            assert_eq!(readers(&path), ["ada"]);
            assert_eq!(read(&path).unwrap().is_damaged, is_damaged);
        }
        set_aside(&path).unwrap();
        let files = AccessJournal::new(folder.path().to_owned()).closed_files().unwrap();
        assert!(files.waiting.is_empty() && files.damaged.is_some());
    }
}
