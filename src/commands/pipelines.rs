//! `pipeline`: creates, packs, installs and removes pipelines.

use super::{Context, put};
use crate::{
    progress::Progress,
    terminal::{name_of, note, state},
};
use anyhow::bail;
use clap::{Args, Subcommand};
use comfy_table::Cell;
use microtome_pipeline::{new_package, pack};
use microtome_proto::pipeline::{Pipeline, PipelineState};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Subcommand)]
pub(crate) enum PipelinesCommand {
    /// List pipelines
    Ls,
    /// Show a pipeline and its parameters
    Show {
        /// NAME@VERSION, NAME for the latest version, or a pipeline ID
        pipeline: String,
    },
    /// Create a pipeline folder from a working template
    New(NewPipelineArgs),
    /// Build a package from a pipeline folder
    Pack(PackArgs),
    /// Install a pipeline from a package or a folder
    Install(InstallArgs),
    /// Remove an installed pipeline and its package
    Rm {
        /// NAME@VERSION, NAME for the latest version, or a pipeline ID
        pipeline: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct NewPipelineArgs {
    /// Pipeline name: lower-case letters, digits and hyphens
    name: String,
    /// Folder to create; defaults to the pipeline name
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct PackArgs {
    /// Folder that contains pipeline.toml
    #[arg(default_value = ".")]
    folder: PathBuf,
    /// Output file; defaults to NAME-VERSION.zip
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct InstallArgs {
    /// A .zip, .tar.gz, .tar.xz or .tar.zst package, or a folder that contains pipeline.toml
    package: PathBuf,
}

pub(crate) async fn run(context: &Context, command: PipelinesCommand) -> anyhow::Result<()> {
    match command {
        PipelinesCommand::Ls => list(context).await,
        PipelinesCommand::Show { pipeline } => show(context, &context.client.pipeline(&pipeline).await?),
        PipelinesCommand::New(new) => create(context, new),
        PipelinesCommand::Pack(options) => {
            let (packed, _) = pack_folder(&options.folder, options.output)?;
            context.terminal.line(&packed.display().to_string())
        }
        PipelinesCommand::Install(options) => install(context, &options.package).await,
        PipelinesCommand::Rm { pipeline } => Ok(context.client.remove_pipeline(&pipeline).await?),
    }
}

fn create(context: &Context, NewPipelineArgs { name, folder }: NewPipelineArgs) -> anyhow::Result<()> {
    let folder = folder.unwrap_or_else(|| PathBuf::from(&name));
    new_package(&folder, &name)?;
    context.terminal.line(&folder.display().to_string())?;
    note(&format!("the template measures tissue; edit it, then run 'microtome pipeline install {}'", folder.display()));
    Ok(())
}

/// Packs a folder. Returns the package path and the pipeline's title.
fn pack_folder(folder: &Path, output: Option<PathBuf>) -> anyhow::Result<(PathBuf, String)> {
    let manifest = microtome_pipeline::Package::open(folder)?.manifest;
    let output = output.unwrap_or_else(|| PathBuf::from(format!("{}-{}.zip", manifest.name, manifest.version)));
    pack(folder, &output)?;
    Ok((output, manifest.title()))
}

async fn install(context: &Context, package: &Path) -> anyhow::Result<()> {
    let temporary = tempfile::tempdir()?;
    let package = match package.is_dir() {
        true => pack_folder(package, Some(temporary.path().join("pipeline.zip")))?.0,
        false => package.to_owned(),
    };
    let material = put::upload_file(context, &package).await?;
    let mut pipeline = context.client.install_pipeline(&material.id).await?;
    {
        let progress = Progress::of_fraction("installing");
        while matches!(pipeline.state, PipelineState::Initializing | PipelineState::Installing) {
            progress.set_fraction(pipeline.progress, &name_of(&pipeline.state));
            tokio::time::sleep(POLL_INTERVAL).await;
            pipeline = context.client.pipeline(&pipeline.id).await?;
        }
    }
    if pipeline.state == PipelineState::Error {
        let reason = pipeline.reason.as_deref().unwrap_or("no reason was given");
        // Remove the failed installation. A fixed package is installed from scratch.
        context.client.remove_pipeline(&pipeline.id).await?;
        bail!("the package cannot be used: {reason}");
    }
    match context.terminal.json {
        true => context.terminal.document(&pipeline),
        false => context.terminal.line(&pipeline.name),
    }
}

fn show(context: &Context, pipeline: &Pipeline) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(pipeline);
    }
    let mut pairs = vec![
        ("pipeline", pipeline.name.clone()),
        ("version", pipeline.version.clone()),
        ("state", name_of(&pipeline.state)),
        ("does", pipeline.description.clone()),
    ];
    pairs.extend(pipeline.reason.as_ref().map(|reason| ("reason", reason.clone())));
    if let Some(manifest) = &pipeline.manifest {
        pairs.push(("kind", name_of(&manifest.kind)));
        pairs.extend(manifest.licence.as_ref().map(|licence| ("licence", licence.clone())));
        pairs.extend(manifest.contacts.iter().map(|contact| ("contact", contact.clone())));
        pairs.extend(manifest.api.as_ref().map(|api| ("written for", format!("interface {api}"))));
        pairs.extend(manifest.network.iter().map(|host| ("network", host.to_string())));
        pairs.extend(manifest.secrets.iter().map(|name| ("secret", name.clone())));
        pairs.extend(manifest.icon.iter().map(|path| ("icon", path.clone())));
        pairs.extend(manifest.documents.iter().map(|path| ("document", path.clone())));
    }
    let parameters = pipeline.form["properties"].as_object().into_iter().flatten();
    pairs.extend(parameters.map(|(name, form)| {
        let description =
            [&form["description"], &form["title"], &form["type"]].into_iter().find_map(|text| text.as_str());
        ("parameter", format!("{name}  {}", description.unwrap_or_default()))
    }));
    context.terminal.pairs(&pairs)
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let pipelines = context.client.pipelines().await?.items;
    if context.terminal.json {
        return context.terminal.document(&pipelines);
    }
    let row = |pipeline: &Pipeline| {
        let name = if pipeline.name.is_empty() { &pipeline.id } else { &pipeline.name };
        let description = pipeline.reason.as_ref().unwrap_or(&pipeline.description);
        vec![Cell::new(name), state(&pipeline.state), Cell::new(description)]
    };
    context.terminal.table(&["PIPELINE", "STATE", "WHAT IT DOES"], pipelines.iter().map(row).collect(), &[])
}
