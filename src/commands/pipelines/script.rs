//! Installs the script of `run score.py` as a pipeline, unless the cluster has it already.

use super::installation::{Installation, install_package};
use crate::{commands::Context, terminal::note};
use anyhow::{Context as _, bail};
use microtome_client::transfer::put::PutOptions;
use microtome_pipeline::{Script, ScriptHome};
use microtome_proto::{account::Me, media_type, pipeline::Pipeline};
use std::path::Path;

/// Returns the pipeline's name with its version. `space` is where it would be installed.
pub(crate) async fn install(context: &Context, path: &Path, space: Option<String>) -> anyhow::Result<String> {
    let script = Script::read(path)?;
    for warning in &script.warnings {
        note(warning);
    }
    let me = context.client.me().await?;
    let home = home_in(context, &me, space.as_deref()).await?;
    let pipelines = context.client.pipelines().await?.items;
    if let Some(pipeline) = script.installed_as(&home, &pipelines) {
        note_newer_version(pipeline, &pipelines);
        return Ok(pipeline.name.clone());
    }
    if home.space.is_none() && !me.administrator {
        let path = path.display();
        match space {
            Some(space) => bail!(
                "{path} cannot be installed, because the space '{space}' may not have pipelines. An administrator allows \
                 them with 'microtome spaces set {space} --pipelines default'. Or name another space with --script-space"
            ),
            None => {
                bail!("{path} needs a space to be installed into: name one that you may write to with --script-space")
            }
        }
    }
    let temporary = tempfile::tempdir()?;
    let package = script.write_package(&temporary.path().join("package"), &home, &pipelines)?;
    let installation = Installation {
        upload: PutOptions {
            space: home.space.map(|(space, _)| space),
            media_type: Some(media_type::SCRIPT_PACKAGE.to_owned()),
            ..PutOptions::default()
        },
        rebuild: false,
        checks_model: false,
    };
    let installed = install_package(context, &package.folder, temporary.path(), &installation).await;
    let pipeline = installed.with_context(|| format!("{} cannot be installed", path.display()))?;
    let users = if installation.upload.space.is_some() { "" } else { ", which everybody may run" };
    note(&format!("{} is installed as {}{users}", path.display(), pipeline.name));
    Ok(pipeline.name)
}

/// After an edit is undone, the name without a version does not mean this script.
fn note_newer_version(own: &Pipeline, pipelines: &[Pipeline]) {
    let Some((name, _)) = own.name.rsplit_once('@') else { return };
    let version = |pipeline: &Pipeline| pipeline.manifest.as_ref().map(|manifest| manifest.version.clone());
    let versions = pipelines.iter().filter(|other| other.name.rsplit_once('@').is_some_and(|(stem, _)| stem == name));
    if let Some(newest) = versions.max_by_key(|other| version(other))
        && newest.name != own.name
    {
        note(&format!(
            "this script is the earlier version {}, and its columns have that name. '{name}' means {}, until 'microtome \
             pipelines rm' removes that",
            own.name, newest.name
        ));
    }
}

/// The home has a space only if that may have pipelines.
async fn home_in(context: &Context, me: &Me, space: Option<&str>) -> anyhow::Result<ScriptHome> {
    let author = me.user.as_ref().map(|user| user.name.clone()).unwrap_or_default();
    let mut home = ScriptHome { space: None, author };
    if let Some(name) = space {
        let space = context.client.space(name).await?;
        home.space = space.description.pipelines.map(|limits| (space.name, limits));
    }
    Ok(home)
}
