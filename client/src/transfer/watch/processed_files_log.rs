//! Log of processed files, so that no step is repeated. It has one JSON line per step.

use super::log_file::LogFile;
use crate::transfer::{folder_reading::FileVersion, observer::Observer};
use anyhow::Context as _;
use microtome_proto::{MaterialId, RunId};
use serde::{Deserialize, Serialize};
use std::{collections::HashMap, fs::File, io::Write as _, path::Path};

const FILE_NAME: &str = ".microtome-taken";

/// Processing state of a file. A later line for the same file version supersedes earlier ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchRecord {
    /// Path relative to the watched folder.
    pub path: String,
    #[serde(flatten)]
    pub(super) version: FileVersion,
    /// What it is stored as.
    pub material: MaterialId,
    /// The run that was started on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<RunId>,
    /// BLAKE3 of the upload. Earlier releases, which did not record `changed`, hashed only samples.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) fingerprint: Option<String>,
    /// An incomplete earlier upload of this file that has yet to be deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) replaces: Option<MaterialId>,
    /// The top of a slide's archive, which keeps its name when the slide's folder is renamed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) parts: Vec<String>,
}

/// All records and their log file.
pub(super) struct WatchLog {
    by_version: HashMap<FileVersion, WatchRecord>,
    file: File,
    /// When the log was last written before it was opened, in nanoseconds since 1970.
    pub(super) written: i64,
}

impl WatchLog {
    pub(super) fn open(folder: &Path, observer: &dyn Observer) -> anyhow::Result<Self> {
        let LogFile { file, lines, written } = LogFile::open(folder, FILE_NAME, observer)?;
        Ok(Self { by_version: parse(&lines, folder, observer), file, written })
    }

    /// Unless the record has the same change time, only the content shows whether it is of this file.
    pub(super) fn get(&self, version: &FileVersion) -> Option<&WatchRecord> {
        self.by_version.get(&version.without_change_time())
    }

    pub(super) fn write(&mut self, record: WatchRecord) -> anyhow::Result<()> {
        let mut line = serde_json::to_vec(&record)?;
        line.push(b'\n');
        self.by_version.insert(record.version.without_change_time(), record);
        self.file.write_all(&line).and_then(|()| self.file.sync_data()).context(FILE_NAME)
    }

    /// The run on a material.
    pub(super) fn find_run(&self, material: &MaterialId) -> Option<&RunId> {
        self.by_version.values().find(|record| record.material == *material)?.run.as_ref()
    }

    /// Returns the last upload from this path.
    pub(super) fn last_from(&self, path: &str) -> Option<&WatchRecord> {
        let uploads = self.by_version.values().filter(|record| record.path == path);
        uploads.max_by_key(|record| (record.version.changed, record.version.modified))
    }
}

fn parse(text: &[u8], folder: &Path, observer: &dyn Observer) -> HashMap<FileVersion, WatchRecord> {
    let (mut records, mut invalid) = (HashMap::new(), 0);
    for line in text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        match serde_json::from_slice::<WatchRecord>(line) {
            Ok(record) => drop(records.insert(record.version.without_change_time(), record)),
            Err(_) => invalid += 1,
        }
    }
    if invalid > 0 {
        let path = folder.join(FILE_NAME);
        observer.note(&format!(
            "{invalid} lines of {} cannot be read: their files will be processed again",
            path.display()
        ));
    }
    records
}

#[cfg(test)]
mod tests {
    use super::{super::IgnoreList, *};
    use crate::transfer::folder_reading::find_files;
    use std::fs;

    #[test]
    fn a_file_is_recognised_until_it_changes() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir(path("scanner")).unwrap();
        for name in ["a.svs", "scanner/b.svs", ".half", "scanner/.half", "scanner/Thumbs.db"] {
            fs::write(path(name), "1").unwrap();
        }
        fs::write(path("empty.svs"), "").unwrap();
        let find = || find_files(folder.path(), &IgnoreList::new(&[]), &());
        let found = find();
        assert_eq!(
            found.iter().map(|(path, _)| path.to_str().unwrap()).collect::<Vec<_>>(),
            ["a.svs", "scanner/b.svs"]
        );
        // The format written by 0.6.0.
        let lines = found.iter().map(|(path, FileVersion { inode, size, modified, .. })| {
            let path = path.display();
            format!("{{\"path\":\"{path}\",\"inode\":{inode},\"size\":{size},\"modified\":{modified},\"material\":\"m-1\"}}\n")
        });
        fs::write(path(FILE_NAME), lines.collect::<String>() + "{ half a line").unwrap();
        fs::rename(path("scanner/b.svs"), path("scanner/done.svs")).unwrap();
        fs::write(path("a.svs"), "22").unwrap();
        let records = WatchLog::open(folder.path(), &()).unwrap();
        let left: Vec<_> = find().into_iter().filter(|(_, version)| records.get(version).is_none()).collect();
        assert_eq!(left.len(), 1);
        assert_eq!(left[0].0, Path::new("a.svs"));
        assert!(
            fs::read_to_string(path(FILE_NAME)).unwrap().ends_with("half a line\n"),
            "the next record starts a line"
        );
    }
}
