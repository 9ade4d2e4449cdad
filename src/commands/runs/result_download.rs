//! `runs get` and `batches get`: all output files, with the record of what they were computed from.

use super::ro_crate;
use crate::{
    commands::Context,
    progress::Progress,
    terminal::{note, pluralise},
};
use anyhow::{Context as _, bail};
use microtome_client::transfer::export::paths::{ExportEntry, tree};
use microtome_proto::{
    Code, MaterialId,
    material::{Material, MaterialState},
    run::Run,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::Write as _,
    path::Path,
};

/// Downloads the outputs of the finished runs into a new or empty folder, and describes them as an RO-Crate.
pub(crate) async fn download(context: &Context, title: &str, runs: Vec<Run>, folder: &Path) -> anyhow::Result<()> {
    if fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty: choose a new folder", folder.display());
    }
    let (runs, open): (Vec<_>, Vec<_>) = runs.into_iter().partition(|run| run.state.is_final());
    if runs.is_empty() {
        bail!("{title} has no results yet: wait until it has finished");
    } else if !open.is_empty() {
        note(&format!("left out: {} not finished", pluralise(open.len() as u64, "run that has", "runs that have")));
    }
    let mut files = Vec::new();
    for output in runs.iter().flat_map(|run| &run.outputs) {
        match context.client.material(&output.material).await {
            Ok(material) if material.state != MaterialState::Deleting => files.push(material),
            Err(error) if !matches!(error.code(), Some(Code::NotFound | Code::Gone)) => return Err(error.into()),
            _ => note(&format!("the output '{}' ({}) was deleted, and is left out", output.name, output.material)),
        }
    }
    let beside_inputs = paths_beside_inputs(context, &runs, &files).await?;
    let paths = tree(files.iter().map(|file| ExportEntry {
        id: &file.id,
        key: file.terms.key.as_ref().or(beside_inputs.get(&file.id)).map(String::as_str),
        name: &file.name,
        created_at: file.created_at,
        is_folder: false,
    }));
    let progress = Progress::of_bytes(title, files.iter().map(|file| file.size).sum());
    let (mut done, mut written) = (0, Vec::new());
    for file in &files {
        let path = folder.join(&paths[&file.id]);
        let parent = path.parent().unwrap_or(folder);
        fs::create_dir_all(parent).with_context(|| format!("cannot create the folder {}", parent.display()))?;
        context.client.download(file, &path, &|bytes| progress.set(done + bytes)).await?;
        done += file.size;
        written.push(serde_json::json!({ "id": file.id, "path": path, "size": file.size, "blake3": file.blake3 }));
    }
    let mut described = Vec::new();
    for run in runs {
        let provenance = context.client.provenance(&run.id).await?;
        described.push((run, provenance));
    }
    let (metadata, path) =
        (ro_crate::describe(title, &described, &files, &paths), folder.join(ro_crate::METADATA_FILE));
    // An output may have the same name.
    let created = fs::create_dir_all(folder).and_then(|()| fs::File::create_new(&path));
    created
        .and_then(|mut file| writeln!(file, "{metadata:#}"))
        .with_context(|| format!("cannot write {}", path.display()))?;
    drop(progress);
    if context.terminal.json {
        context.terminal.document(&written)
    } else {
        context.terminal.line(&format!("{} in {}", pluralise(written.len() as u64, "file", "files"), folder.display()))
    }
}

/// If names do not tell the outputs apart, each goes into the folder of its slide.
async fn paths_beside_inputs(
    context: &Context,
    runs: &[Run],
    files: &[Material],
) -> anyhow::Result<BTreeMap<MaterialId, String>> {
    let mut paths = BTreeMap::new();
    let names: BTreeMap<_, _> = files.iter().map(|file| (&file.id, &file.name)).collect();
    if names.values().map(|name| name.to_lowercase()).collect::<BTreeSet<_>>().len() == files.len() {
        return Ok(paths);
    }
    for run in runs {
        let Some(input) = run.inputs.first() else { continue };
        let input = match context.client.material(input).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Forbidden)) => continue,
            found => found?,
        };
        let path = input.arrival.and_then(|arrival| arrival.path).or(input.terms.key).unwrap_or_default();
        let Some((folder, _)) = path.rsplit_once('/') else { continue };
        for output in &run.outputs {
            if let Some(name) = names.get(&output.material) {
                paths.insert(output.material.clone(), format!("{folder}/{}", name.replace('/', "_")));
            }
        }
    }
    Ok(paths)
}
