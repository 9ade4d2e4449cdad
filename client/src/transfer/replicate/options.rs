//! What to replicate, and how messages name the target.

use microtome_proto::{TeamId, site::SiteScope};
use std::time::Duration;

/// Context of the target's errors, whose advice names the options of the source.
pub const AT_TARGET: &str = "at the target (--to, --to-token, --to-ca)";

/// What to replicate, and how.
#[derive(Debug, Clone)]
pub struct ReplicateOptions {
    /// The space or team at the source.
    pub from: SiteScope,
    /// That at the target, of the same kind.
    pub to: SiteScope,
    /// Whether to go on, and copy files as they arrive.
    pub follow: bool,
    /// The delay above which the clusters raise an alert.
    pub max_delay: Option<Duration>,
    /// How long the target keeps deleted and overwritten copies in its trash.
    pub keep_s: u64,
    /// Whether to change and delete copies although the source was restored.
    pub accept_restore: bool,
    /// Whether copies go to the trash once their original has left the source.
    pub delete: bool,
    /// Whether more than half of the copies may be deleted.
    pub force: bool,
    /// Whether to replace files at the target that were not replicated from this source.
    pub overwrite: bool,
    /// Number of replicas at the target.
    pub population: Option<u32>,
    /// Number of files copied concurrently.
    pub jobs: u8,
    /// Without `follow`, how long to wait for the next archived file.
    pub restore_timeout: Duration,
}

impl ReplicateOptions {
    pub(super) fn space(&self) -> Option<&str> {
        if let SiteScope::Space(name) = &self.from { Some(name) } else { None }
    }

    pub(super) fn to_team(&self) -> Option<&TeamId> {
        if let SiteScope::Team(id) = &self.to { Some(id) } else { None }
    }
}
