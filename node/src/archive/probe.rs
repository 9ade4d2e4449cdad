//! Checks that an archive is the one that it should be, takes writes and has room.
//!
//! Each location has an id file that names the cluster and the copy. It tells the location from an empty mount point or
//! another disk. It is encrypted like all objects, and so also keeps a node with another key from writing.

use super::{
    error::{ArchiveError, if_intact},
    location::{ENCRYPTED_SUFFIX, Location, Storage},
    store::Archives,
};
use crate::spawn_helpers::blocking;
use microtome_proto::internal::{ArchiveProbe, ExpectedArchive};
use object_store::ObjectStoreExt as _;
use std::{io, sync::Arc, time::Duration};

/// Shorter than the time for which the leader waits.
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);
const NO_ID_FILE: &str = "lacks its id file, so it is not mounted or was replaced";

impl Archives {
    pub(crate) async fn probe(
        self: Arc<Self>,
        name: String,
        expected: ExpectedArchive,
    ) -> Result<ArchiveProbe, ArchiveError> {
        let probe = async move {
            let probing = self.probing.get(&name).cloned().unwrap_or_default().lock_owned().await;
            let probe = tokio::spawn(async move {
                let _probing = probing;
                self.probe_locations(&name, expected).await
            });
            probe.await.map_err(io::Error::other)?
        };
        let silent = |_| ArchiveError::Failed(format!("it has not responded for {} s", PROBE_TIMEOUT.as_secs()));
        tokio::time::timeout(PROBE_TIMEOUT, probe).await.map_err(silent)?
    }

    async fn probe_locations(
        self: &Arc<Self>,
        name: &str,
        expected: ExpectedArchive,
    ) -> Result<ArchiveProbe, ArchiveError> {
        let mut probe = ArchiveProbe {
            scrub_every: self.config(name)?.scrub_every.unwrap_or(self.scrub.interval),
            scrub_bytes_per_s: self.scrub.bytes_per_s,
            ..ArchiveProbe::default()
        };
        let object = format!("{name}.write-probe");
        for location in self.identified_locations(name, expected).await? {
            let location = location?;
            let id_file = location.objects.head(&location.path(&id_file(name))).await?;
            probe.identified_at_s = probe.identified_at_s.max(id_file.last_modified.timestamp());
            let write = async {
                location.put_small(&object, b"probe").await?;
                location.delete(&object).await
            };
            if let Err(error) = write.await {
                probe.write_error = Some(format!("{} takes no write: {error}", location.address));
            }
            match location.storage {
                Storage::Bucket(_) => probe.has_bucket = true,
                Storage::Folder(folder) => {
                    let disk = blocking(move || Ok(rustix::fs::statvfs(folder)?)).await?;
                    let used = disk.f_blocks.saturating_sub(disk.f_bavail).saturating_mul(100);
                    probe.used_percent = probe.used_percent.max(used.checked_div(disk.f_blocks));
                }
            }
        }
        Ok(probe)
    }

    /// Opens each location of an archive for writing.
    pub(super) async fn identified_locations(
        self: &Arc<Self>,
        name: &str,
        expected: ExpectedArchive,
    ) -> Result<Vec<Result<Location, ArchiveError>>, ArchiveError> {
        let config = self.config(name)?;
        if expected.layout.is_encrypted && config.encryption_key_file.is_none() {
            return Err(ArchiveError::Failed(format!("this node's [archives.{name}] has no 'encryption_key_file'")));
        }
        let cluster =
            self.store.identity.cluster().ok_or_else(|| io::Error::other("this node has not joined a cluster"))?;
        let count =
            config.locations.len().max(expected.used_locations).max(1 + usize::from(expected.layout.has_second_copy));
        let (file, mut locations) = (id_file(name), Vec::new());
        for index in 0..count.min(2) {
            let open = async {
                let location = self.open(name, index).await?;
                // Damage of the id file says nothing about a material.
                location.identify(&file, cluster.as_str(), index, expected).await.map_err(io::Error::other)?;
                Ok(location)
            };
            locations.push(open.await);
        }
        Ok(locations)
    }
}

fn id_file(archive: &str) -> String {
    format!("{archive}.archive-id")
}

impl Location {
    /// Fails if a folder has lost its mount since it was identified. Its objects then only seem to be missing.
    pub(super) async fn check_mounted(&self, archive: &str) -> Result<(), ArchiveError> {
        if matches!(self.storage, Storage::Folder(_)) && if_intact(self.open(&id_file(archive)).await)?.is_none() {
            return Err(ArchiveError::Failed(format!("{} {NO_ID_FILE}", self.address)));
        }
        Ok(())
    }

    /// Checks the id file, or writes it if the location is new. An empty file is an administrator's consent to that.
    async fn identify(
        &self,
        file: &str,
        cluster: &str,
        index: usize,
        expected: ExpectedArchive,
    ) -> Result<(), ArchiveError> {
        let refuse = |cause: &str| {
            Err(ArchiveError::Failed(format!(
                "{} {cause}. If it is meant to be used as it is, put an empty file '{file}' there",
                self.address
            )))
        };
        let plain = if_intact(self.plain().read_small(file).await)?;
        let is_in_other_form = plain.is_some() && self.keys.is_some();
        let found = match plain {
            None if if_intact(self.plain().open(&format!("{file}{ENCRYPTED_SUFFIX}")).await)?.is_some() => {
                let Some(found) = if_intact(self.read_small(file).await)? else {
                    return refuse("is encrypted with a key that 'encryption_key_file' lacks");
                };
                found
            }
            None if index < expected.used_locations => {
                return refuse(NO_ID_FILE);
            }
            plain => plain.unwrap_or_default(),
        };
        let (found, copy) = (String::from_utf8_lossy(&found), format!("copy {} of cluster ", index + 1));
        let (found, wanted) = (found.trim(), format!("{copy}{cluster}"));
        let may_replace = found.is_empty() || (expected.takes_over && found.starts_with(&copy));
        if found != wanted && !may_replace {
            return refuse(&format!("should be {wanted}, but is {:?}", found.chars().take(60).collect::<String>()));
        }
        if found != wanted || is_in_other_form {
            self.put_small(file, format!("{wanted}\n").as_bytes()).await?;
        }
        if is_in_other_form {
            self.plain().delete(file).await?;
        }
        Ok(())
    }
}
