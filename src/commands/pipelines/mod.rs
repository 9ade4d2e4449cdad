//! `pipelines`: creates, packs, installs and removes pipelines.

#[cfg(servers)]
mod embed;
#[cfg(servers)]
mod installation;
#[cfg(servers)]
mod local_folders;
#[cfg(servers)]
mod model_check;
#[cfg(servers)]
mod model_files;
#[cfg(servers)]
mod script;

#[cfg(servers)]
pub(super) use script::install as install_script;

use super::Context;
use crate::terminal::{name_of, state};
use clap::Subcommand;
use comfy_table::Cell;
use microtome_proto::pipeline::Pipeline;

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
    #[cfg(servers)]
    New(local_folders::NewPipelineArgs),
    /// Build a package from a pipeline folder
    #[cfg(servers)]
    Pack(local_folders::PackArgs),
    /// Install a pipeline from a package or a folder
    #[cfg(servers)]
    Install(installation::InstallArgs),
    /// Remove an installed pipeline and its package
    Rm {
        /// NAME@VERSION, NAME for the latest version, or a pipeline ID
        pipeline: String,
    },
}

pub(crate) async fn run(context: &Context, command: PipelinesCommand) -> anyhow::Result<()> {
    match command {
        PipelinesCommand::Ls => list(context).await,
        PipelinesCommand::Show { pipeline } => show(context, &context.client.pipeline(&pipeline).await?),
        #[cfg(servers)]
        PipelinesCommand::New(new) => local_folders::create(context, new),
        #[cfg(servers)]
        PipelinesCommand::Pack(options) => local_folders::pack_folder(context, options),
        #[cfg(servers)]
        PipelinesCommand::Install(options) => Box::pin(installation::install(context, options)).await,
        PipelinesCommand::Rm { pipeline } => {
            context.client.remove_pipeline(&pipeline).await?;
            context.terminal.done(&format!("removed the pipeline {pipeline}"))
        }
    }
}

#[cfg(not(servers))]
pub(super) fn install_script(
    _: &Context,
    path: &std::path::Path,
    _: Option<String>,
) -> std::future::Ready<anyhow::Result<String>> {
    std::future::ready(Err(anyhow::anyhow!(
        "{} cannot be installed, because this build of Microtome makes no packages: use the full program, on Linux",
        path.display()
    )))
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
