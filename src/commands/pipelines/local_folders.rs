//! `pipelines new` and `pipelines pack`, which need no cluster.

use crate::{commands::Context, terminal::note};
use clap::{Args, ValueEnum};
use microtome_pipeline::{Package, Template, new_package, pack};
use std::path::{Path, PathBuf};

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
    /// The source of the pipeline 'embed', without a model
    Embed,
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

pub(super) fn create(
    context: &Context,
    NewPipelineArgs { name, folder, template }: NewPipelineArgs,
) -> anyhow::Result<()> {
    let folder = folder.unwrap_or_else(|| PathBuf::from(&name));
    let template = match template {
        TemplateArg::Python => Template::Python,
        TemplateArg::Onnx => Template::Onnx,
        TemplateArg::Snakemake => Template::Snakemake,
        TemplateArg::R => Template::R,
        TemplateArg::Embed => Template::Embed,
    };
    new_package(&folder, &name, template)?;
    print_path(context, &folder)?;
    let step = if template == Template::Embed {
        "put a model's files into its folder 'model'"
    } else {
        "the template works as it is; edit it"
    };
    note(&format!("{step}, then run 'microtome pipelines install {}'", folder.display()));
    Ok(())
}

pub(super) fn pack_folder(context: &Context, PackArgs { folder, output }: PackArgs) -> anyhow::Result<()> {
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
