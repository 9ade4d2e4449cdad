//! Prepares the ready pipeline `embed` for one model and for the cluster's nodes.

use super::model_files;
use crate::{commands::Context, terminal::note};
use clap::Args;
use microtome_client::fetch_all_pages;
use microtome_pipeline::{Template, new_package};
use microtome_proto::Code;
use std::{fs, path::Path};
use toml_edit::{DocumentMut, value};

const NAME: &str = "embed";
/// Its licence allows any use, it needs no login, and it is small enough for nodes without a GPU.
const DEFAULT_MODEL: &str = "facebook/dinov2-small";
/// More threads gain little on one batch.
const CPUS_MAX: u32 = 8;

#[derive(Debug, Args)]
pub(super) struct EmbedArgs {
    /// Install 'embed' under the given name with this model: a name on Hugging Face, or a folder
    #[arg(long, conflicts_with = "bump")]
    model: Option<String>,
    /// For 'embed': whether runs use a GPU; by default they do if a node offers one
    #[arg(long, value_name = "true|false")]
    gpu: Option<bool>,
}

impl EmbedArgs {
    /// A user's own folder of that name goes first.
    pub(super) fn is_meant_by(&self, package: &Path) -> bool {
        self.model.is_some()
            || (package == Path::new(NAME) && !package.is_file() && !package.join("pipeline.toml").exists())
    }

    pub(super) async fn write_package(
        &self,
        context: &Context,
        name: &str,
        space: Option<&str>,
        folder: &Path,
    ) -> anyhow::Result<()> {
        let mut resources = new_package(folder, name, Template::Embed)?.manifest.resources;
        let (uses_gpu, mut cpus) = self.processors(context).await?;
        let model = self.model.as_deref().unwrap_or(DEFAULT_MODEL);
        note(&format!("{name} will run {model} on {}", if uses_gpu { "a GPU" } else { "processors" }));
        // Weights of half precision double, and are read beside their copy.
        resources.memory_mb += 3 * (model_files::fetch(model, &folder.join("model")).await? >> 20);
        if let Some(space) = space
            && let Some(limits) = context.client.space(space).await?.description.pipelines
        {
            (resources.time_s, resources.cpu_s, resources.disk_mb) = (limits.time_s, limits.cpu_s, limits.disk_mb);
            cpus = cpus.min(limits.cpus);
        }

        let path = folder.join("pipeline.toml");
        let mut manifest: DocumentMut = fs::read_to_string(&path)?.parse()?;
        manifest["version"] = value(env!("CARGO_PKG_VERSION"));
        manifest["variables"]["MODEL"] = value(model);
        manifest["cpus"] = value(i64::from(cpus));
        for (key, amount) in [
            ("memory_mb", resources.memory_mb),
            ("time_s", resources.time_s),
            ("cpu_s", resources.cpu_s),
            ("disk_mb", resources.disk_mb),
        ] {
            manifest["resources"][key] = value(i64::try_from(amount)?);
        }
        if uses_gpu {
            manifest["gpus"] = value(1);
            manifest["environment"] = value("requirements.txt");
        }
        Ok(fs::write(path, manifest.to_string())?)
    }

    /// Whether to use a GPU, and a number of processors that every suitable node has for a run.
    async fn processors(&self, context: &Context) -> anyhow::Result<(bool, u32)> {
        let nodes = match fetch_all_pages(async |query| context.client.nodes(&query).await).await {
            Err(error) if error.code() == Some(Code::Forbidden) => Vec::new(),
            nodes => nodes?,
        };
        let offers = || nodes.iter().filter_map(|node| node.report.as_ref()?.programs.as_ref());
        let uses_gpu = self.gpu.unwrap_or_else(|| offers().any(|offer| offer.gpus > 0));
        let cpus = offers().filter_map(|offer| offer.cpus.checked_div(if uses_gpu { offer.gpus } else { 1 })).min();
        Ok((uses_gpu, cpus.unwrap_or(2).clamp(1, CPUS_MAX)))
    }
}
