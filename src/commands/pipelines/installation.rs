//! `pipelines install`: checks a pipeline with the cluster, uploads its package and its layer, and waits for it.

use super::{embed::EmbedArgs, model_check::check_model};
use crate::{
    commands::Context,
    progress::Progress,
    terminal::{name_of, note},
};
use anyhow::{Context as _, bail};
use clap::Args;
use microtome_client::{
    ClientError,
    transfer::put::{self, PutOptions},
};
use microtome_pipeline::{Package, build_layer, pack, source_hash};
use microtome_proto::{
    Code, MaterialId,
    pipeline::{CheckPipeline, Layer, NewPipeline, Pipeline, PipelineState},
};
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub(crate) struct InstallArgs {
    /// A .zip, .tar.gz, .tar.xz or .tar.zst package, a folder that contains pipeline.toml, or 'embed'
    package: PathBuf,
    /// Install it for the readers of this space, as SPACE/NAME; without this, only administrators can install
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// First raise the last number of the version in the folder's pipeline.toml
    #[arg(long)]
    bump: bool,
    /// Build the environment even if the cluster has one from the same files, to get newer libraries
    #[arg(long)]
    rebuild: bool,
    #[command(flatten)]
    embed: EmbedArgs,
}

pub(crate) async fn install(context: &Context, options: InstallArgs) -> anyhow::Result<()> {
    let InstallArgs { package: mut file, space, bump, rebuild, embed } = options;
    let temporary = tempfile::tempdir()?;
    let is_embed = embed.is_meant_by(&file);
    if is_embed {
        let name = std::mem::replace(&mut file, temporary.path().join("package"));
        embed.write_package(context, &name.to_string_lossy(), space.as_deref(), &file).await?;
    }
    if bump {
        bump_version(&file)?;
    }
    let upload = PutOptions { space, ..PutOptions::default() };
    let installation = Installation { upload, rebuild, checks_model: is_embed };
    let pipeline = install_package(context, &file, temporary.path(), &installation).await?;
    if context.terminal.json { context.terminal.document(&pipeline) } else { context.terminal.line(&pipeline.name) }
}

pub(super) struct Installation {
    /// How the package and the layer are stored. Its space is also that of the pipeline.
    pub(super) upload: PutOptions,
    pub(super) rebuild: bool,
    pub(super) checks_model: bool,
}

/// Installs a package or a folder. What has to be built is built in `work`.
pub(super) async fn install_package(
    context: &Context,
    source: &Path,
    work: &Path,
    installation: &Installation,
) -> anyhow::Result<Pipeline> {
    let space = installation.upload.space.clone();
    let mut file = source.to_owned();
    let folder = file.is_dir().then(|| Package::open(&file)).transpose()?;
    let with_environment = folder.as_ref().filter(|package| package.manifest.environment.is_some());
    if with_environment.is_none() && file.join("requirements.txt").is_file() {
        note("requirements.txt is not installed: add 'environment = \"requirements.txt\"' to pipeline.toml for that");
    }
    let source_hash = with_environment.map(source_hash).transpose()?;
    let manifest = folder.as_ref().map(|package| package.manifest.clone());
    let known =
        check(context, &CheckPipeline { manifest, space: space.clone(), source_hash: source_hash.clone() }).await?;
    let mut layer = known.filter(|_| !installation.rebuild);

    if let Some(package) = &folder {
        if installation.checks_model {
            check_model(package, work, layer.is_some())?;
        }
        file = work.join("pipeline.zip");
        pack(&package.folder, &file)?;
    }
    let transfers = context.transfers();
    let upload =
        async |file: &Path| anyhow::Ok(put::store_file(&transfers, &installation.upload, file, None).await?.id);
    let mut uploads = Vec::new();
    if let (None, Some(package), Some(source_hash)) = (&layer, with_environment, source_hash) {
        let material = upload(&build_layer(package, work, note)?).await?;
        uploads.push(material.clone());
        layer = Some(Layer { material, source_hash });
    }
    let package = upload(&file).await?;
    uploads.push(package.clone());
    let pipeline = match context.client.create_pipeline(&NewPipeline { package, space, layer }).await {
        Ok(pipeline) => wait_until_ready(context, pipeline).await?,
        Err(error) => return Err(discard(context, &uploads, error).await),
    };
    name_schedules(context, &pipeline).await;
    Ok(pipeline)
}

/// To a new version, every file is unprocessed.
async fn name_schedules(context: &Context, pipeline: &Pipeline) {
    let Some((name, _)) = pipeline.name.split_once('@') else { return };
    if context.client.pipeline(name).await.is_ok_and(|newest| newest.id != pipeline.id) {
        return;
    }
    let Ok(schedules) = context.client.schedules().await else { return };
    for schedule in schedules.items.iter().filter(|schedule| schedule.enabled && schedule.batch.pipeline == name) {
        note(&format!(
            "the schedule '{}' ({}) takes the newest version: it will analyse its earlier files again, and replace results that have a path",
            schedule.name, schedule.id
        ));
    }
}

/// Asks whether the installation would be refused. Returns a layer that can be reused.
async fn check(context: &Context, request: &CheckPipeline) -> anyhow::Result<Option<Layer>> {
    match context.client.check_pipeline(request).await {
        Ok(checked) => Ok(checked.layer),
        Err(ClientError::Problem(problem)) if problem.code == Code::Conflict => {
            bail!("the package cannot be used: {}", problem.detail)
        }
        Err(error) => Err(error.into()),
    }
}

/// Deletes the uploads of a refused installation. The cluster keeps them if a pipeline uses them after all.
async fn discard(context: &Context, uploads: &[MaterialId], error: ClientError) -> anyhow::Error {
    for upload in uploads {
        let _ = context.client.delete_material(upload).await;
    }
    error.into()
}

async fn wait_until_ready(context: &Context, mut pipeline: Pipeline) -> anyhow::Result<Pipeline> {
    let progress = Progress::of_fraction("installing");
    while matches!(pipeline.state, PipelineState::Initializing | PipelineState::Installing) {
        progress.set_fraction(pipeline.progress, &name_of(&pipeline.state));
        tokio::time::sleep(POLL_INTERVAL).await;
        pipeline = context.client.pipeline(&pipeline.id).await?;
    }
    if pipeline.state == PipelineState::Error {
        // A fixed package is installed from scratch.
        context.client.remove_pipeline(&pipeline.id).await?;
        bail!("the package cannot be used: {}", pipeline.reason.as_deref().unwrap_or("no reason was given"));
    }
    Ok(pipeline)
}

fn bump_version(folder: &Path) -> anyhow::Result<()> {
    let path = folder.join("pipeline.toml");
    let context = || format!("--bump cannot change {}", path.display());
    let text = microtome_proto::text::decode(fs::read(&path).with_context(context)?)?;
    let version = Package::open(folder)?.manifest.version;
    let mut manifest: toml_edit::DocumentMut = text.parse().with_context(context)?;
    manifest["version"] = toml_edit::value(format!("{}.{}.{}", version.major, version.minor, version.patch + 1));
    fs::write(&path, manifest.to_string()).with_context(context)
}
