//! `pipelines`: creates, packs, installs and removes pipelines.

mod installation;

use super::Context;
use crate::terminal::{name_of, note, state};
use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Cell;
use installation::{InstallArgs, install};
use microtome_pipeline::{Package, Template, new_package, pack};
use microtome_proto::pipeline::Pipeline;
use std::path::{Path, PathBuf};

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
    /// The example to start from
    #[arg(long, value_enum, default_value_t)]
    template: TemplateArg,
}

#[derive(Debug, Clone, Copy, Default, ValueEnum)]
enum TemplateArg {
    /// Measures tissue, with Python's standard library
    #[default]
    Python,
    /// Runs a model on the tiles of the tissue, with ONNX Runtime
    Onnx,
    /// A Snakemake workflow over several files
    Snakemake,
    /// An R script that summarises a table
    R,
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

pub(crate) async fn run(context: &Context, command: PipelinesCommand) -> anyhow::Result<()> {
    match command {
        PipelinesCommand::Ls => list(context).await,
        PipelinesCommand::Show { pipeline } => show(context, &context.client.pipeline(&pipeline).await?),
        PipelinesCommand::New(new) => create(context, new),
        PipelinesCommand::Pack(options) => pack_folder(context, options),
        PipelinesCommand::Install(options) => Box::pin(install(context, options)).await,
        PipelinesCommand::Rm { pipeline } => {
            context.client.remove_pipeline(&pipeline).await?;
            context.terminal.done(&format!("removed the pipeline {pipeline}"))
        }
    }
}

fn create(context: &Context, NewPipelineArgs { name, folder, template }: NewPipelineArgs) -> anyhow::Result<()> {
    let folder = folder.unwrap_or_else(|| PathBuf::from(&name));
    let template = match template {
        TemplateArg::Python => Template::Python,
        TemplateArg::Onnx => Template::Onnx,
        TemplateArg::Snakemake => Template::Snakemake,
        TemplateArg::R => Template::R,
    };
    new_package(&folder, &name, template)?;
    print_path(context, &folder)?;
    note(&format!("the template works as it is; edit it, then run 'microtome pipelines install {}'", folder.display()));
    Ok(())
}

fn pack_folder(context: &Context, PackArgs { folder, output }: PackArgs) -> anyhow::Result<()> {
    let manifest = Package::open(&folder)?.manifest;
    let output = output.unwrap_or_else(|| PathBuf::from(format!("{}-{}.zip", manifest.name, manifest.version)));
    pack(&folder, &output)?;
    if manifest.environment.is_some() {
        note("the package does not contain its environment: install the folder instead");
    }
    print_path(context, &output)
}

fn print_path(context: &Context, path: &Path) -> anyhow::Result<()> {
    let path = path.display().to_string();
    if context.terminal.json {
        context.terminal.document(&serde_json::json!({ "path": path }))
    } else {
        context.terminal.data(&path)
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
        pairs.extend(manifest.environment.as_ref().map(|file| ("environment", file.clone())));
        pairs.push(("memory", format!("{} MiB", manifest.resources.memory_mb)));
        pairs.extend((manifest.cpus > 0).then(|| ("processors", manifest.cpus.to_string())));
        pairs.extend((manifest.gpus > 0).then(|| ("GPUs", manifest.gpus.to_string())));
        pairs.extend(manifest.tes_images.iter().map(|image| ("TES image", image.clone())));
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
