//! Owners and modes of exported files. On Windows, files get the rights of their folder.

#[cfg(unix)]
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::{fs, path::Path};

/// Default mode of hard links. The node needs write access to repair its file.
const LINK_MODE: u32 = 0o644;
/// Default mode of copies: readable by owner and group.
const COPY_MODE: u32 = 0o440;

/// Requested owner, group and modes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ExportOwnership {
    pub(super) owner: Option<u32>,
    pub(super) group: Option<u32>,
    pub(super) mode: Option<u32>,
    pub(super) folder_mode: Option<u32>,
}

impl ExportOwnership {
    pub(super) fn mode_of(&self, is_link: bool) -> Option<u32> {
        match self.mode {
            // The node's file is private, inside a private folder. In the export, others may read it.
            None if is_link && self.owner.is_none() && self.group.is_none() => Some(LINK_MODE),
            mode => Some(mode.unwrap_or(COPY_MODE)),
        }
    }
}

#[cfg(unix)]
impl ExportOwnership {
    pub(super) fn apply(&self, path: &Path, mode: Option<u32>) -> anyhow::Result<()> {
        use anyhow::Context as _;
        let Self { owner, group, .. } = *self;
        let existing = fs::symlink_metadata(path)?;
        let differs = |wanted: Option<u32>, existing: u32| wanted.is_some_and(|wanted| wanted != existing);
        if differs(owner, existing.uid()) || differs(group, existing.gid()) {
            chown(path, owner, group).with_context(|| format!("cannot change the owner of {}", path.display()))?;
        }
        if let Some(mode) = mode.filter(|mode| existing.mode() & 0o7777 != *mode) {
            fs::set_permissions(path, fs::Permissions::from_mode(mode))?;
        }
        Ok(())
    }

    /// A link shares its owner and mode with the node's file. They may only change if the node runs as root and can
    /// still read and repair the file. If they do not change, the file must be writable only by its owner.
    pub(super) fn allows_link(&self, node_folder: &fs::Metadata, file: &fs::Metadata) -> bool {
        let keeps_ownership = self.owner.is_none() && self.group.is_none() && self.mode.is_none();
        if keeps_ownership { file.mode() & 0o022 == 0 } else { node_folder.uid() == 0 }
    }
}

#[cfg(windows)]
impl ExportOwnership {
    pub(super) fn apply(&self, _: &Path, _: Option<u32>) -> anyhow::Result<()> {
        Ok(())
    }

    pub(super) fn allows_link(&self, _: &fs::Metadata, _: &fs::Metadata) -> bool {
        false
    }
}
