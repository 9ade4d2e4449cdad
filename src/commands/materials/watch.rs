//! `watch`: uploads the new files of a folder.

use crate::{
    commands::arguments::new_space,
    commands::{Context, arguments::names},
    interrupt::Interrupt,
    terminal::{note, pluralise, size},
    user_input::values::parse_duration,
};
use clap::Args;
use microtome_client::transfer::{
    IgnoreRule,
    failure::WrongUsage,
    watch::{self, ProcessedFolder, WatchOptions, WatchRecord},
};
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Args)]
pub(crate) struct WatchArgs {
    /// Folder to watch, including its subfolders
    folder: PathBuf,
    /// Pipeline to run on each file
    #[arg(long, value_name = "PIPELINE")]
    run: Option<String>,
    /// Time a file must be unchanged before it is uploaded; must exceed your scanner's longest pause
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "30s")]
    settled: Duration,
    /// Skip matching files and subfolders, such as *.log; a leading '!' includes them instead
    #[arg(long, value_name = "GLOB")]
    ignore: Vec<IgnoreRule>,
    /// Space to upload to
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Case to add the files to
    #[arg(long, value_name = "CASE", conflicts_with = "space")]
    case: Option<String>,
    /// Notify mailto:ADDRESS or a webhook URL when a run finishes, or, with --as-folders and no --run, when a folder
    /// has been uploaded
    #[arg(long, value_name = "RECIPIENT")]
    notify: Vec<String>,
    /// Treat each subfolder as a unit, such as a sequencer run: its files keep their paths, and it gets one pipeline
    /// run and one notification
    #[arg(long, requires = "space", conflicts_with = "case")]
    as_folders: bool,
    /// File that marks a folder as complete; '' disables markers [default: RTAComplete.txt, if the folder contains it
    /// or RunInfo.xml]
    #[arg(long, value_name = "NAME", requires = "as_folders")]
    marker: Option<String>,
    /// Prefix for the paths, ending in a slash
    #[arg(long = "path", value_name = "PREFIX/", requires = "as_folders")]
    key: Option<String>,
    /// Store each file by itself, even if several are one slide
    #[arg(long)]
    separate_files: bool,
    /// Process the existing files and exit
    #[arg(long)]
    once: bool,
}

/// Processes files until interrupted or, with `--once`, until the existing ones are done.
pub(crate) async fn run(context: &Context, args: WatchArgs) -> anyhow::Result<()> {
    let WatchArgs { folder, run, settled, ignore, space, case, notify, as_folders, marker, key, separate_files, once } =
        args;
    let case = names::optional(context, case.as_deref(), names::case).await?;
    if let Some(pipeline) = &run {
        context.client.pipeline(pipeline).await?;
    } else if !notify.is_empty() && !as_folders {
        return Err(WrongUsage("--notify requires --run or --as-folders".to_owned()).into());
    }
    let stopped = format!("stopped watching {}: run the same command to resume", folder.display());
    new_space::announce(context, space.as_deref()).await?;
    let options = WatchOptions { folder, run, settled, ignore, space, case, notify, marker, key, once };
    let (transfers, mut interrupt) = (context.transfers().with_separate_files(separate_files), Interrupt::listen()?);
    if !once {
        note("press Ctrl-C to stop");
    }
    if as_folders {
        interrupt.during(watch::subfolders(&transfers, &options, &|done| print_folder(context, done)), || stopped).await
    } else {
        interrupt.during(watch::files(&transfers, options, &|done| print_file(context, done)), || stopped).await
    }
}

fn print_file(context: &Context, file: &WatchRecord) -> anyhow::Result<()> {
    let run = file.run.as_ref().map(|run| format!("  {run}")).unwrap_or_default();
    context.terminal.record_or_line(file, &format!("{}  {}{run}", file.material, file.path))
}

fn print_folder(context: &Context, processed: &ProcessedFolder) -> anyhow::Result<()> {
    let ProcessedFolder { folder, files, bytes, batch, page, .. } = processed;
    let batch = batch.as_ref().map(|batch| format!("  {batch}")).unwrap_or_default();
    context.terminal.record_or_line(
        processed,
        &format!("{folder}  {}, {}{batch}  {page}", pluralise(*files, "file", "files"), size(*bytes)),
    )
}
