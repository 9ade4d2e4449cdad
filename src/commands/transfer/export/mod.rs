//! `export`: writes spaces to folders of plain files, for programs that cannot use the API. Repeated exports are
//! incremental, and `--follow` exports files as they arrive.

mod follow;
pub(crate) mod paths;
mod slide_folder;
mod space;
mod tusd;
mod unix_users;
mod writer;

use crate::{
    commands::{Context, fetch_all_pages},
    failure::{OutcomeCounter, WrongUsage},
    terminal::note,
};
use clap::{Args, ValueEnum};
use microtome_proto::{MaterialId, Timestamp, provenance::Provenance};
use serde::{Deserialize, Serialize};
use space::SpaceTree;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};
use unix_users::AccountDatabase;
use writer::{ExportOwnership, ExportWriter};

/// Exports spaces.
#[derive(Debug, Args)]
#[command(
    override_usage = "microtome spaces export [OPTIONS] <SPACE>... <DIR>\n       microtome spaces export [OPTIONS] --all <DIR>\n       \
                            microtome spaces export [OPTIONS] --follow <DIR>"
)]
pub(crate) struct ExportArgs {
    /// Spaces to export, followed by the target folder; several spaces get one subfolder each
    #[arg(required = true, value_names = ["SPACE", "DIR"], num_args = 1..)]
    words: Vec<PathBuf>,
    /// Export all spaces that you can read, each to a subfolder
    #[arg(long)]
    all: bool,
    /// Keep running and export files as they arrive; covers all spaces if none is given
    #[arg(long)]
    follow: bool,
    /// Layout of the exported files
    #[arg(long, value_enum, default_value_t)]
    layout: ExportLayout,
    /// Data folder of a local node; files stored there are hard-linked instead of copied
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Owner of the files, by name or UID; {space} is replaced with the space name
    #[arg(long, value_name = "USER")]
    owner: Option<String>,
    /// Group of the files, by name or GID; {space} is replaced with the space name
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// File mode; write bits are not allowed because hard links share the node's file [default: 0440, or 0644 for links
    /// without --owner and --group]
    #[arg(long, value_name = "OCTAL", value_parser = parse_mode)]
    mode: Option<u32>,
    /// Folder mode; 0750 hides file names from other users
    #[arg(long, value_name = "OCTAL", value_parser = parse_folder_mode)]
    folder_mode: Option<u32>,
    /// Delete previously exported files that are no longer in the space
    #[arg(long)]
    delete: bool,
    /// Allow --delete to remove more than half of the exported files
    #[arg(long, requires = "delete")]
    force: bool,
    /// After a restore of the cluster and its review, replace and delete exported files that may be newer
    #[arg(long, conflicts_with = "follow")]
    accept_restore: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
enum ExportLayout {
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
}

/// File counts of one export.
#[derive(Debug, Default, Serialize)]
struct ExportReport {
    linked: u64,
    copied: u64,
    unchanged: u64,
    removed: u64,
    /// Previously exported files that are no longer in the space and were kept.
    gone: u64,
}

impl ExportReport {
    fn describe(&self) -> String {
        let Self { linked, copied, unchanged, removed, .. } = self;
        format!("{linked} linked, {copied} copied, {unchanged} unchanged, {removed} removed")
    }
}

fn parse_mode(text: &str) -> Result<u32, String> {
    match u32::from_str_radix(text, 8) {
        Ok(mode) if mode & !0o555 == 0 && mode & 0o400 != 0 => Ok(mode),
        Ok(mode) if mode & 0o222 != 0 => {
            Err("write bits are not allowed: hard links share the node's file, which only the node may change"
                .to_owned())
        }
        _ => {
            Err("expected an octal mode with only read and execute bits, readable by the owner, such as 0440"
                .to_owned())
        }
    }
}

fn parse_folder_mode(text: &str) -> Result<u32, String> {
    match u32::from_str_radix(text, 8) {
        Ok(mode) if mode & !0o7777 == 0 && mode & 0o700 == 0o700 => Ok(mode),
        _ => Err("expected an octal mode with full access for the owner, such as 0750".to_owned()),
    }
}

/// Synchronises the folders with the spaces.
pub(crate) async fn run(context: &Context, options: ExportArgs) -> anyhow::Result<()> {
    if let Some(data_dir) = &options.data_dir
        && !data_dir.join("materials").is_dir()
    {
        return Err(
            WrongUsage("--data-dir is not a node's data folder: it has no 'materials' subfolder".to_owned()).into()
        );
    }
    options.check()?;
    if options.follow {
        return Box::pin(follow::run(context, &options)).await;
    }
    if options.is_single() {
        let space = options.named().next().unwrap_or_default().to_owned();
        let report = options.tree(context, &space)?.sync().await?;
        if context.terminal.json {
            return context.terminal.document(&report);
        }
        note_stale_files("", &report);
        return context.terminal.line(&report.describe());
    }
    let spaces = options.spaces(context).await?;
    let (mut tally, mut reports) = (OutcomeCounter::default(), BTreeMap::new());
    for space in &spaces {
        let result = match options.tree(context, space) {
            Ok(mut tree) => tree.sync().await,
            Err(error) => Err(error),
        };
        let result = result.map_err(|error| error.context(space.clone())).map(|report| {
            reports.insert(space.clone(), report);
        });
        tally.count(space, result)?;
        if tally.is_cluster_unreachable() {
            break;
        }
    }
    if context.terminal.json {
        context.terminal.document(&reports)?;
    }
    for (space, report) in reports.iter().filter(|_| !context.terminal.json) {
        note_stale_files(&format!("{space}: "), report);
        context.terminal.line(&format!("{space}: {}", report.describe()))?;
    }
    tally.finish(spaces.len(), "exported")
}

fn note_stale_files(prefix: &str, report: &ExportReport) {
    if report.gone > 0 {
        note(&format!("{prefix}{} files are no longer in the space; --delete removes them", report.gone));
    }
}

impl ExportArgs {
    fn check(&self) -> Result<(), WrongUsage> {
        let wrong = |what: &str| Err(WrongUsage(what.to_owned()));
        if self.words.len() == 1 && !self.all && !self.follow {
            return wrong(
                "specify a space and a folder ('microtome spaces export SPACE DIR'), or use --all to export all spaces",
            );
        }
        if self.words.len() > 1 && self.all {
            return wrong("--all exports all spaces: pass only the folder, or omit --all");
        }
        if self.words.iter().any(|word| word.to_str().is_none() && word != self.dir()) {
            return wrong("space names must be valid UTF-8");
        }
        Ok(())
    }

    /// The target folder.
    fn dir(&self) -> &Path {
        self.words.last().map_or(Path::new(""), PathBuf::as_path)
    }

    /// The spaces given on the command line.
    fn named(&self) -> impl Iterator<Item = &str> {
        let (_, spaces) = self.words.split_last().unzip();
        spaces.unwrap_or_default().iter().filter_map(|space| space.to_str())
    }

    /// Whether a single space is exported directly into the target folder.
    fn is_single(&self) -> bool {
        self.named().count() == 1 && self.layout == ExportLayout::Names
    }

    fn is_selected(&self, space: &str) -> bool {
        self.named().next().is_none() || self.named().any(|named| named == space)
    }

    /// Returns the spaces to export.
    async fn spaces(&self, context: &Context) -> anyhow::Result<BTreeSet<String>> {
        if self.named().next().is_some() {
            return Ok(self.named().map(str::to_owned).collect());
        }
        let spaces = fetch_all_pages(async |query| context.client.spaces(&query).await).await?;
        let mut spaces: BTreeSet<String> = spaces.into_iter().map(|space| space.name).collect();
        if self.delete {
            // An implicit space disappears with its last file, but its folder still needs cleaning up.
            let folders = fs::read_dir(self.dir()).into_iter().flatten().flatten();
            let written = folders.filter_map(|folder| writer::find_space(&folder.path()));
            spaces.extend(written.filter(|space| self.dir_of(space).is_dir()));
        }
        Ok(spaces)
    }

    /// The folder of a space.
    fn dir_of(&self, space: &str) -> PathBuf {
        if self.is_single() { self.dir().to_owned() } else { self.dir().join(paths::folder_of(space, tusd::STORE)) }
    }

    fn tree<'a>(&'a self, context: &'a Context, space: &str) -> anyhow::Result<SpaceTree<'a>> {
        let find = |accounts: AccountDatabase, name: &Option<String>| {
            name.as_ref().map(|name| accounts.find(name, space)).transpose()
        };
        let ownership = ExportOwnership {
            owner: find(AccountDatabase::Users, &self.owner)?,
            group: find(AccountDatabase::Groups, &self.group)?,
            mode: self.mode,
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
        let store = (self.layout == ExportLayout::Tusd).then(|| self.dir().join(tusd::STORE));
        Ok(SpaceTree::new(context, self, space, writer, store))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_with_write_bits_are_rejected() {
        assert_eq!((parse_mode("0440"), parse_mode("444")), (Ok(0o440), Ok(0o444)));
        assert!(parse_mode("0640").unwrap_err().contains("write bits"));
        for wrong in ["4440", "0040", "x", "", "0888"] {
            assert!(parse_mode(wrong).is_err(), "{wrong}");
        }
        assert_eq!(parse_folder_mode("2750"), Ok(0o2750));
        assert!(parse_folder_mode("0550").is_err());
    }
}
