//! Compares what the cluster says with what its users did, and with the disks.

use super::{File, History};
use crate::support::harness::eventually;
use std::{
    fs,
    path::{Path, PathBuf},
};

pub(super) fn files_under(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else { return vec![path.to_owned()] };
    entries.flatten().flat_map(|entry| files_under(&entry.path())).collect()
}

impl File {
    fn is_at(&self, path: &Path) -> bool {
        fs::read(path).is_ok_and(|bytes| bytes == self.bytes)
    }
}

impl History {
    /// The folders of a file's intact replicas.
    pub(super) fn replicas(&self, file: &File) -> Vec<PathBuf> {
        let folders = self.cluster.nodes.iter().map(|node| node.data_dir.join("materials").join(file.id.as_str()));
        folders.filter(|folder| file.is_at(&folder.join("file"))).collect()
    }

    pub(super) fn is_in_archive(&self, file: &File) -> bool {
        files_under(self.archive.path()).iter().any(|path| file.is_at(path))
    }

    /// Whether its present name, and so each earlier change, stands beside all its copies.
    pub(super) fn is_described(&self, file: &File) -> bool {
        let mut folders = self.replicas(file);
        folders.extend(self.is_in_archive(file).then(|| self.archive.path().to_owned()));
        let has_name = |path: &PathBuf| fs::read_to_string(path).is_ok_and(|text| text.contains(&file.name));
        folders.iter().all(|folder| files_under(folder).iter().any(has_name))
    }

    /// Returns whether `status` says that all is well. If so, the disks must agree.
    pub(super) fn check_status(&self) -> bool {
        let status = self.output(&["status"]);
        if !status.contains("All is well") {
            eprintln!("{}", status.split_once("\n\n").unwrap_or_default().1.trim());
            return false;
        }
        assert!(!self.awaits_review, "nobody has reviewed the restore: {status}");
        for file in &self.files {
            assert!(self.replicas(file).len() >= 2 || self.is_in_archive(file), "{} lacks a copy: {status}", file.id);
        }
        true
    }

    /// Each file is readable with its newest name, hold and expiry, or is listed as recoverable. The second site keeps it.
    pub(super) async fn check_files(&mut self) {
        for (nth, file) in self.files.clone().iter().enumerate() {
            assert!(!self.replicas(file).is_empty() || self.is_in_archive(file), "{} is on no disk", file.id);
            self.files[nth].awaits_recovery =
                eventually(&format!("{} is as it was left, or recoverable", file.id), || async {
                    if self.is_intact(file).await {
                        Some(false)
                    } else {
                        (self.awaits_review && self.is_recoverable(file)).then_some(true)
                    }
                })
                .await;
            if let Some(key) = file.key.as_ref().filter(|_| file.is_on_second_site) {
                let url = format!("{}/v1/spaces/lab/files/{key}", self.second_site.coordinators[0].url);
                assert!(self.second_site.get(&url).await == file.bytes, "{key} on the second site");
            }
        }
    }

    async fn is_intact(&self, file: &File) -> bool {
        let Ok(material) = self.cluster.client.material(&file.id).await else { return false };
        let protection = (&material.name, material.hold.legal_hold.is_some(), material.terms.expires_at.is_some());
        if protection != (&file.name, file.is_held, file.expires) {
            return false;
        }
        // Reading would bring it back to the nodes.
        if material.archive.is_some() && self.is_in_archive(file) {
            return true;
        }
        let url = format!("{}/v1/materials/{}/file", self.cluster.coordinators[0].url, file.id);
        let read = async { self.cluster.http.get(url).send().await?.error_for_status()?.bytes().await };
        read.await.inspect(|bytes| assert!(*bytes == file.bytes, "wrong bytes of {}", file.id)).is_ok()
    }

    fn is_recoverable(&self, file: &File) -> bool {
        let lists = |options: &[&str]| {
            self.output(&[&["cluster", "recover", "--dry-run"], options].concat()).contains(file.id.as_str())
        };
        lists(&[]) || lists(&["--archive", "cold"])
    }
}
