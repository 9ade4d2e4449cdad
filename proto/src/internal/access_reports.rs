//! Viewings and downloads, which nodes report for the audit log.

use crate::{MaterialId, Timestamp};
use serde::{Deserialize, Serialize};
use std::{
    collections::HashMap,
    hash::{BuildHasher as _, RandomState},
};

/// Requests of one kind by one reader for one material count as one access for this long.
pub const ACCESS_WINDOW_MS: u64 = 30 * 60_000;
/// Maximum number of accesses in one report.
pub const ACCESSES_PER_REPORT_MAX: usize = 200;

/// The kind of access.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessKind {
    /// Tiles or regions.
    View,
    /// The original file, or a range of it.
    Download,
}

impl AccessKind {
    /// The action in the audit log.
    pub const fn action(self) -> &'static str {
        match self {
            Self::View => "view_material",
            Self::Download => "download_material",
        }
    }
}

/// The first request of a viewing or download.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaterialAccess {
    /// The material.
    pub material: MaterialId,
    /// The kind of access.
    pub kind: AccessKind,
    /// The token's subject.
    pub by: String,
    /// The client's address.
    pub address: String,
    /// Time of the request.
    pub at: Timestamp,
}

/// A node's report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessReport {
    /// At most [`ACCESSES_PER_REPORT_MAX`].
    pub accesses: Vec<MaterialAccess>,
}

/// The accesses that have been recorded within the last [`ACCESS_WINDOW_MS`].
///
/// It keeps only keyed hashes, so that the check for each tile allocates nothing.
#[derive(Debug, Default)]
pub struct RecentAccesses {
    hasher: RandomState,
    recorded_at: HashMap<u64, Timestamp>,
}

impl RecentAccesses {
    /// Whether a request at this time belongs to a recorded access.
    pub fn contains(&self, kind: AccessKind, material: &str, by: &str, at: Timestamp) -> bool {
        let recorded_at = self.recorded_at.get(&self.hasher.hash_one((kind, material, by)));
        recorded_at.is_some_and(|recorded_at| is_within_window(*recorded_at, at))
    }

    /// Adds an access. Returns `false` if it belongs to a recorded one.
    pub fn insert(&mut self, MaterialAccess { material, kind, by, at, .. }: &MaterialAccess) -> bool {
        if self.contains(*kind, material.as_str(), by, *at) {
            return false;
        }
        if self.recorded_at.len() == self.recorded_at.capacity() {
            self.recorded_at.retain(|_, recorded_at| is_within_window(*recorded_at, *at));
            self.recorded_at.reserve(self.recorded_at.len());
        }
        self.recorded_at.insert(self.hasher.hash_one((kind, material.as_str(), by.as_str())), *at);
        true
    }
}

fn is_within_window(a: Timestamp, b: Timestamp) -> bool {
    a.millis_since(b).max(b.millis_since(a)) < ACCESS_WINDOW_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_of_one_reader_count_once_per_window() {
        let access = |by: &str, kind, minute: u64| MaterialAccess {
            material: "m-1".parse().unwrap(),
            kind,
            by: by.to_owned(),
            address: String::new(),
            at: Timestamp::default().plus_millis(minute * 60_000),
        };
        let mut recent = RecentAccesses::default();
        assert!(recent.insert(&access("ada", AccessKind::View, 0)));
        assert!(!recent.insert(&access("ada", AccessKind::View, 29)));
        assert!(recent.insert(&access("ada", AccessKind::Download, 29)));
        assert!(recent.insert(&access("ben", AccessKind::View, 29)));
        assert!(recent.insert(&access("ada", AccessKind::View, 30)));
        for minute in 100..10_000 {
            recent.insert(&access(&minute.to_string(), AccessKind::View, minute));
        }
        assert!(recent.recorded_at.len() < 300, "old accesses are dropped");
    }
}
