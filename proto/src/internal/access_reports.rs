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
    /// For a ticket, the application's user whom its maker has named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The client's address.
    pub address: String,
    /// Time of the request.
    pub at: Timestamp,
}

/// What can be seen of a slide besides its tiles. Lists show these, so they do not count as a use of the slide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SlidePart {
    /// The photograph of the label.
    Label,
    /// The photograph of the whole glass.
    Macro,
    /// A thumbnail or a preview.
    Thumbnail,
    /// Another associated image.
    OtherImage,
    /// The properties, which can name the patient, or any other description.
    Metadata,
}

impl SlidePart {
    /// Classifies an associated image or a preview by its name, which may have an extension.
    pub fn of_image(name: &str) -> Self {
        match name.rsplit_once('.').map_or(name, |(stem, _)| stem) {
            "label" => Self::Label,
            "macro" => Self::Macro,
            "thumbnail" | "overview" => Self::Thumbnail,
            _ => Self::OtherImage,
        }
    }
}

/// An access with the part that was seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetailedAccess {
    /// Who has read what.
    #[serde(flatten)]
    pub access: MaterialAccess,
    /// `None` for tiles, regions and the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<SlidePart>,
}

impl DetailedAccess {
    /// The action in the audit log.
    pub const fn action(&self) -> &'static str {
        match self.part {
            None => self.access.kind.action(),
            Some(SlidePart::Label) => "view_label",
            Some(SlidePart::Macro) => "view_macro",
            Some(SlidePart::Thumbnail) => "view_thumbnail",
            Some(SlidePart::OtherImage) => "view_associated_image",
            Some(SlidePart::Metadata) => "view_metadata",
        }
    }
}

/// A node's report of accesses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetailedAccessReport {
    /// At most [`ACCESSES_PER_REPORT_MAX`].
    pub accesses: Vec<DetailedAccess>,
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
    pub fn contains(&self, kind: AccessKind, material: &str, by: &str, user: Option<&str>, at: Timestamp) -> bool {
        self.contains_key(self.hasher.hash_one((kind, material, by, user)), at)
    }

    /// Like [`Self::contains`]. Each part of a slide counts by itself.
    pub fn contains_detailed(&self, DetailedAccess { access, part }: &DetailedAccess) -> bool {
        self.contains_key(self.key(access, *part), access.at)
    }

    /// Adds an access. Returns `false` if it belongs to a recorded one.
    pub fn insert(&mut self, access: &MaterialAccess) -> bool {
        self.insert_key(self.key(access, None), access.at)
    }

    /// Like [`Self::insert`]. Each part of a slide counts by itself.
    pub fn insert_detailed(&mut self, DetailedAccess { access, part }: &DetailedAccess) -> bool {
        self.insert_key(self.key(access, *part), access.at)
    }

    fn key(&self, access: &MaterialAccess, part: Option<SlidePart>) -> u64 {
        let key =
            self.hasher.hash_one((access.kind, access.material.as_str(), access.by.as_str(), access.user.as_deref()));
        if access.kind == AccessKind::View && part.is_none() {
            return key;
        }
        // A stolen login shows by its address. The check for each tile does without, because a viewing also reads a part.
        self.hasher.hash_one((key, part, &access.address))
    }

    fn contains_key(&self, key: u64, at: Timestamp) -> bool {
        self.recorded_at.get(&key).is_some_and(|recorded_at| is_within_window(*recorded_at, at))
    }

    fn insert_key(&mut self, key: u64, at: Timestamp) -> bool {
        if self.contains_key(key, at) {
            return false;
        }
        if self.recorded_at.len() == self.recorded_at.capacity() {
            self.recorded_at.retain(|_, recorded_at| is_within_window(*recorded_at, at));
            self.recorded_at.reserve(self.recorded_at.len());
        }
        self.recorded_at.insert(key, at);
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
            user: None,
            address: String::new(),
            at: Timestamp::default().plus_millis(minute * 60_000),
        };
        let mut recent = RecentAccesses::default();
        assert!(recent.insert(&access("ada", AccessKind::View, 0)));
        assert!(!recent.insert(&access("ada", AccessKind::View, 29)));
        assert!(recent.insert(&access("ada", AccessKind::Download, 29)));
        let elsewhere = MaterialAccess { address: "10.0.0.9".to_owned(), ..access("ada", AccessKind::Download, 29) };
        assert!(recent.insert(&elsewhere));
        let for_guest = MaterialAccess { user: Some("guest".to_owned()), ..access("ada", AccessKind::View, 29) };
        assert!(recent.insert(&for_guest));
        assert!(recent.contains(AccessKind::View, "m-1", "ada", Some("guest"), for_guest.at));
        assert!(!recent.contains(AccessKind::View, "m-1", "ada", Some("other"), for_guest.at));
        assert!(recent.insert(&access("ben", AccessKind::View, 29)));
        assert!(recent.insert(&access("ada", AccessKind::View, 30)));
        for minute in 100..10_000 {
            recent.insert(&access(&minute.to_string(), AccessKind::View, minute));
        }
        assert!(recent.recorded_at.len() < 300, "old accesses are dropped");
    }
}
