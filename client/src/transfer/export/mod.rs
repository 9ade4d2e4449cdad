//! Writes spaces to folders of plain files, for programs that cannot use the API. Repeated exports are
//! incremental, and [`follow()`] exports files as they arrive.

mod follow;
mod ownership;
pub mod paths;
mod slide_folder;
mod slide_parts;
mod space;
mod tusd;
mod unix_users;
mod writer;

pub use follow::{ExportChange, follow};

use super::{
    context::Context,
    failure::{FailureKind, ItemsFailed, WrongUsage},
};
use crate::fetch_all_pages;
use microtome_proto::{MaterialId, Timestamp, provenance::Provenance};
use ownership::ExportOwnership;
use serde::{Deserialize, Serialize};
use space::SpaceTree;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
};
use unix_users::AccountDatabase;
use writer::ExportWriter;

/// What to export, and how. Owners and modes exist only on Unix.
#[derive(Debug, Clone, Default)]
pub struct ExportOptions {
    /// If empty, all that the user can read.
    pub spaces: Vec<String>,
    /// The target. Unless [`is_single`](Self::is_single), each space gets a subfolder.
    pub dir: PathBuf,
    /// How the files are named.
    pub layout: ExportLayout,
    /// The data folder of a local node, whose files are hard-linked instead of copied.
    pub data_dir: Option<PathBuf>,
    /// Name or UID. `{space}` stands for the space's name.
    pub owner: Option<String>,
    /// Name or GID, likewise.
    pub group: Option<String>,
    /// Mode of the files. Write bits are dropped, because a hard link shares the node's file.
    pub mode: Option<u32>,
    /// Mode of the folders.
    pub folder_mode: Option<u32>,
    /// Whether to delete exported files that have left the space.
    pub delete: bool,
    /// Whether more than half of the files may be deleted.
    pub force: bool,
    /// Whether to replace and delete files although the cluster was restored.
    pub accept_restore: bool,
}

/// How exported files are named.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ExportLayout {
    /// Files at their keys or names, each with a NAME.info file
    #[default]
    Names,
    /// As in tusd and goup: tusd/ID.bin and ID.info, with hard links in one folder per space
    Tusd,
}

/// Contents of the `.info` file next to each exported file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct InfoFile {
    id: MaterialId,
    space: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    name: String,
    size: u64,
    blake3: String,
    media_type: String,
    created_at: Timestamp,
    /// Metadata supplied by the uploader.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    metadata: BTreeMap<String, String>,
    /// For an output, what its run computed from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    provenance: Option<Box<Provenance>>,
    /// For a slide whose files are exported one by one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    files: slide_parts::SlideKeys,
}

/// File counts of one export.
#[derive(Debug, Default, Serialize)]
pub struct ExportReport {
    /// Files that were hard-linked.
    pub linked: u64,
    /// Files that were downloaded.
    pub copied: u64,
    /// Files that were up to date.
    pub unchanged: u64,
    /// Files that were deleted.
    pub removed: u64,
    /// Previously exported files that are no longer in the space and were kept.
    pub gone: u64,
}

impl ExportReport {
    /// Returns the counts as a line of text.
    pub fn describe(&self) -> String {
        let Self { linked, copied, unchanged, removed, .. } = self;
        format!("{linked} linked, {copied} copied, {unchanged} unchanged, {removed} removed")
    }
}

/// Brings the folder of one of the spaces up to date.
pub async fn sync(context: &Context, options: &ExportOptions, space: &str) -> anyhow::Result<ExportReport> {
    let mut tree = options.tree(context, space)?;
    let report = tree.sync().await?;
    if tree.left_out > 0 {
        let text = format!(
            "{}. Left out, because they are offline or not yet verified: {}. 'microtome spaces sources' shows when they are ready",
            report.describe(),
            tree.left_out
        );
        return Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into());
    }
    Ok(report)
}

impl ExportOptions {
    /// Whether a single space is exported directly into the target folder.
    pub fn is_single(&self) -> bool {
        self.spaces.len() == 1 && self.layout == ExportLayout::Names
    }

    fn is_selected(&self, space: &str) -> bool {
        self.spaces.is_empty() || self.spaces.iter().any(|named| named == space)
    }

    /// Returns the spaces to export.
    pub async fn selected_spaces(&self, context: &Context) -> anyhow::Result<BTreeSet<String>> {
        if !self.spaces.is_empty() {
            return Ok(self.spaces.iter().cloned().collect());
        }
        let spaces = fetch_all_pages(async |query| context.client.spaces(&query).await).await?;
        let mut spaces: BTreeSet<String> = spaces.into_iter().map(|space| space.name).collect();
        if self.delete {
            // An implicit space disappears with its last file, but its folder still needs cleaning up.
            let folders = fs::read_dir(&self.dir).into_iter().flatten().flatten();
            let written = folders.filter_map(|folder| writer::find_space(&folder.path()));
            spaces.extend(written.filter(|space| self.dir_of(space).is_dir()));
        }
        Ok(spaces)
    }

    /// The folder of a space.
    fn dir_of(&self, space: &str) -> PathBuf {
        if self.is_single() { self.dir.clone() } else { self.dir.join(paths::folder_of(space, tusd::STORE)) }
    }

    fn tree<'a>(&'a self, context: &'a Context, space: &str) -> anyhow::Result<SpaceTree<'a>> {
        let is_for_unix = self.owner.is_some() || self.group.is_some() || self.mode.or(self.folder_mode).is_some();
        if is_for_unix && !cfg!(unix) {
            return Err(
                WrongUsage("Windows has no owners and modes: set the rights of the target folder".to_owned()).into()
            );
        }
        let find = |accounts: AccountDatabase, name: &Option<String>| {
            name.as_ref().map(|name| accounts.find(name, space)).transpose()
        };
        let ownership = ExportOwnership {
            owner: find(AccountDatabase::Users, &self.owner)?,
            group: find(AccountDatabase::Groups, &self.group)?,
            mode: self.mode.map(|mode| mode & 0o555),
            folder_mode: self.folder_mode,
        };
        let writer = ExportWriter {
            dir: self.dir_of(space),
            data_dir: self.data_dir.clone(),
            ownership,
            layout: self.layout,
            is_subfolder: !self.is_single(),
            ..ExportWriter::default()
        };
        let store = (self.layout == ExportLayout::Tusd).then(|| self.dir.join(tusd::STORE));
        Ok(SpaceTree::new(context, self, space, writer, store))
    }
}
