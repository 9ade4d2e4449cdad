//! The options that `put` and `materials import` share.

use super::names;
use crate::{
    commands::{Context, arguments::lifetime::Lifetime},
    user_input::values::from_one_to,
};
use clap::Args;
use microtome_client::transfer::{
    IgnoreRule,
    put::{FolderOptions, NodeFolder, StorageOptions},
};
use microtome_proto::limits::POPULATION_MAX;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

/// Replication, expiry and placement of uploaded files.
#[derive(Debug, Args)]
pub(crate) struct StorageArgs {
    /// Number of replicas; defaults to the cluster's setting. Files that are already stored with fewer get more
    #[arg(long, value_name = "N", value_parser = from_one_to(POPULATION_MAX))]
    population: Option<u32>,
    /// Delete each file this long after its upload is complete, even if it is in use, such as 30min, 12h, 7d or 6mo
    #[arg(long, value_name = "TIME")]
    expires_in: Option<Lifetime>,
    /// Delete the files once they have not been read for this time
    #[arg(long, value_name = "TIME")]
    idle: Option<Lifetime>,
    /// Case to add the files to
    #[arg(long, value_name = "CASE")]
    case: Option<String>,
    /// Preferred node for the upload, by name or ID; append ! to require it
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    /// Preferred zone for the upload; append ! to require it
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Preferred node label for the upload; append ! to require it
    #[arg(long, value_name = "KEY=VALUE")]
    label: Option<String>,
    /// An attribute, such as batch=2412, which all readers of the files see; can be repeated
    #[arg(long = "attribute", value_name = "NAME=VALUE", value_parser = parse_pair)]
    metadata: Vec<(String, String)>,
}

fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (key, value) =
        text.split_once('=').filter(|(key, _)| !key.is_empty()).ok_or("expected NAME=VALUE, such as batch=2412")?;
    Ok((key.to_owned(), value.to_owned()))
}

impl StorageArgs {
    pub(crate) async fn resolve(self, context: &Context) -> anyhow::Result<StorageOptions> {
        let Self { population, expires_in, idle, case, node, zone, label, metadata } = self;
        let expires_in = expires_in.map(|Lifetime(period)| period);
        let idle = idle.map(|Lifetime(period)| period);
        let case = names::optional(context, case.as_deref(), names::case).await?;
        Ok(StorageOptions { population, expires_in, idle, case, node, zone, label, metadata })
    }
}

/// Options for uploading folders.
#[derive(Debug, Args)]
pub(crate) struct FolderArgs {
    /// Skip matching files and subfolders, such as *.log; a leading '!' includes them instead
    #[arg(long, value_name = "GLOB")]
    ignore: Vec<IgnoreRule>,
    /// Follow symbolic links in folders
    #[arg(long)]
    follow_links: bool,
    /// Store each file by itself, even if several are one slide
    #[arg(long)]
    pub(crate) separate_files: bool,
    /// Number of concurrent uploads
    #[arg(long, value_name = "N", default_value_t = FolderOptions::default().jobs, value_parser = from_one_to(64_u8))]
    jobs: u8,
    /// Data folder of a local node; files are hard-linked into it instead of copied, and must not be modified
    /// afterwards
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

impl FolderArgs {
    pub(crate) fn resolve(self) -> anyhow::Result<FolderOptions> {
        let Self { ignore, follow_links, jobs, data_dir, .. } = self;
        Ok(FolderOptions { ignore, follow_links, jobs, local_node: data_dir.as_deref().map(open_node).transpose()? })
    }
}

#[cfg(servers)]
fn open_node(data_dir: &Path) -> anyhow::Result<Arc<dyn NodeFolder>> {
    use anyhow::Context as _;
    let folder = microtome_node::DataFolder::open(data_dir);
    Ok(Arc::new(folder.with_context(|| format!("{} cannot be used as the data folder of a node", data_dir.display()))?))
}

#[cfg(not(servers))]
fn open_node(_: &Path) -> anyhow::Result<Arc<dyn NodeFolder>> {
    anyhow::bail!("--data-dir needs the build with the servers: omit it to copy the files")
}
