//! Where an archive is.

use crate::storage::outside::OutsideLocation;
use std::{path::PathBuf, time::Duration};

/// The nodes' part of an archive's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveConfig {
    /// One or two. Each gets every material.
    pub locations: Vec<OutsideLocation>,
    /// The age keys, if the archive is encrypted.
    pub encryption_key_file: Option<PathBuf>,
    /// Replaces the node's interval.
    pub scrub_every: Option<Duration>,
}
