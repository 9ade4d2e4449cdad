//! `materials import`: copies files from other systems.

use super::put::print_report;
use crate::{
    commands::arguments::new_space,
    commands::{
        Context,
        arguments::upload_options::{FolderArgs, StorageArgs},
    },
    interrupt::Interrupt,
};
use clap::{Args, ValueEnum};
use microtome_client::transfer::import::{self, ImportOptions, SourceKind};
use reqwest::Url;
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum KindArg {
    /// A folder of plain files
    Folder,
    /// A tusd or goup folder: ID or ID.bin next to ID.info
    Tusd,
    /// A text file with one URL per line
    List,
}

/// Imports files.
#[derive(Debug, Args)]
#[command(after_help = "\
Sources:
  DIR                           a folder of plain files, or a tusd or goup folder (ID.bin with ID.info)
  FILE                          a list with one URL per line, each optionally followed by a path
  https://HOST/PATH             one file
  s3://BUCKET/PREFIX            an S3 bucket, with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION
  swift+https://HOST/v1/ACCOUNT/CONTAINER/PREFIX
  swift://CONTAINER/PREFIX      a Swift container, with OS_AUTH_URL, OS_USERNAME, OS_PASSWORD, OS_PROJECT_NAME and so on,
                                ST_AUTH, ST_USER and ST_KEY, or OS_AUTH_TOKEN")]
pub(crate) struct ImportArgs {
    /// Folder, list file or URL to import from (see Sources below)
    source: PathBuf,
    /// Target space; files from goup default to their original space
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Prefix for the paths of the imported files, ending in a slash
    #[arg(long = "path", value_name = "PREFIX/")]
    key: Option<String>,
    /// S3 endpoint; defaults to Amazon S3
    #[arg(long, value_name = "URL", env = "AWS_ENDPOINT_URL")]
    endpoint: Option<Url>,
    /// Type of the source; detected automatically by default
    #[arg(long = "as", value_name = "KIND", value_enum)]
    kind: Option<KindArg>,
    #[command(flatten)]
    store: StorageArgs,
    #[command(flatten)]
    folder: FolderArgs,
}

pub(super) async fn run(context: &Context, args: ImportArgs) -> anyhow::Result<()> {
    new_space::announce(context, args.space.as_deref()).await?;
    let ImportArgs { source, space, key, endpoint, kind, store, folder } = args;
    let kind = kind.map(|kind| match kind {
        KindArg::Folder => SourceKind::Folder,
        KindArg::Tusd => SourceKind::Tusd,
        KindArg::List => SourceKind::List,
    });
    let transfers = context.transfers().with_separate_files(folder.separate_files);
    let store = store.resolve(context).await?;
    let folder = folder.resolve()?;
    let work =
        import::run(&transfers, ImportOptions { source: source.clone(), space, key, endpoint, kind, store, folder });
    print_report(context, Interrupt::listen()?.during(work, || context.display.interrupted(&source)).await?)
}
