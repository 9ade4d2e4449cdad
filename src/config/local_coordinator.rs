//! `[coordinator]`: the coordinator that runs on this machine.

use super::{ConfigError, ConfigLayers};
use microtome_coordinator::backup::is_unused;
use std::path::Path;

impl ConfigLayers {
    /// Whether the file says which coordinator runs on this machine.
    pub(crate) fn names_own_coordinator(&self) -> bool {
        self.file.coordinator.id.is_some()
    }

    /// Where `serve` keeps its nightly backups.
    pub(crate) fn backups_of_serve(&self) -> Option<std::path::PathBuf> {
        self.file.serve.backups.clone()
    }

    /// Whether that coordinator has been a member of its cluster.
    pub(crate) fn is_initialised(&self) -> bool {
        self.file.coordinator.initialised
    }

    /// Rejects an empty folder of a coordinator that has been a member. The first server of a cluster lists only
    /// itself, so it would not ask the others before creating a new cluster.
    pub(crate) fn check_not_lost(&self, data_dir: &Path) -> Result<(), ConfigError> {
        if self.is_initialised() && is_unused(data_dir).unwrap_or(false) {
            return Err(ConfigError::at(
                data_dir.display(),
                "this data folder is empty, but 'initialised' is set under [coordinator]: mount its disk, restore a \
                 backup, or join the cluster again with 'microtome cluster setup --join'",
            ));
        }
        Ok(())
    }
}
