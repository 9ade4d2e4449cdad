//! Makes a node's disk slow, or lets it hang.

use crate::support::{harness::ServerSpec, preload};
use std::{
    fs,
    path::{Path, PathBuf},
};

pub struct Disks(tempfile::TempDir);

impl Disks {
    /// Returns `None` if the preload library cannot be built.
    pub fn new(nodes: &mut [ServerSpec]) -> Option<Self> {
        let disks = Self(tempfile::tempdir().unwrap());
        let (variable, library) = preload::build("tests/support/sick_disk.c", disks.0.path())?;
        for (nth, spec) in nodes.iter_mut().enumerate() {
            let others: String =
                spec.environment.extract_if(.., |(name, _)| *name == variable).map(|(_, other)| other + ":").collect();
            spec.environment.push((variable.clone(), others + &library));
            spec.environment.push(("SICK_DISK".to_owned(), disks.setting(nth).display().to_string()));
        }
        Some(disks)
    }

    pub fn delay(&self, node: usize, folder: &Path, delay_ms: u32) {
        fs::write(self.setting(node), format!("{delay_ms} {}", folder.display())).unwrap();
    }

    pub fn heal(&self, node: usize) {
        fs::remove_file(self.setting(node)).unwrap();
    }

    fn setting(&self, node: usize) -> PathBuf {
        self.0.path().join(node.to_string())
    }
}
