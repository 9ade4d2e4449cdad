//! `batches table` and `batches get`: the results of whole batches.

use super::{
    Context,
    export::paths::{ExportEntry, tree},
    fetch_all_pages,
};
use crate::{
    progress::Progress,
    terminal::{name_of, note},
};
use anyhow::{Context as _, bail};
use microtome_proto::{BatchId, Code, MaterialId, audit::csv_field, material::MaterialState, run::Run};
use serde_json::{Map, Value};
use std::{collections::BTreeMap, fs, path::Path};

/// Prints a row for each input, with the results of each batch side by side.
pub(super) async fn table(context: &Context, batches: &[BatchId]) -> anyhow::Result<()> {
    let mut columns = vec!["input".to_owned(), "name".to_owned()];
    let mut rows = BTreeMap::<String, Map<String, Value>>::new();
    for batch in batches {
        let prefix = if batches.len() > 1 { format!("{batch}.") } else { String::new() };
        for run in runs_of(context, batch).await? {
            let input = run.inputs.iter().map(MaterialId::as_str).collect::<Vec<_>>().join(" ");
            let row = rows.entry(input.clone()).or_default();
            row.insert("input".to_owned(), input.into());
            row.insert("name".to_owned(), run.name.clone().into());
            for (name, value) in cells(run) {
                let column = format!("{prefix}{name}");
                if !columns.contains(&column) {
                    columns.push(column.clone());
                }
                row.insert(column, value);
            }
        }
    }
    let mut rows: Vec<_> = rows.into_values().collect();
    rows.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
    if context.terminal.json {
        return context.terminal.document(&rows);
    }
    let line = |fields: Vec<String>| context.terminal.line(&fields.join(","));
    line(columns.iter().map(|column| csv_field(column)).collect())?;
    rows.iter().try_for_each(|row| line(columns.iter().map(|column| csv_value(row.get(column))).collect()))
}

/// Returns a run's columns. Nested objects of its result get dotted names.
fn cells(run: Run) -> Vec<(String, Value)> {
    fn flatten(name: String, value: Value, cells: &mut Vec<(String, Value)>) {
        match value {
            Value::Object(fields) => {
                for (field, value) in fields {
                    flatten(format!("{name}.{field}"), value, cells);
                }
            }
            value => cells.push((name, value)),
        }
    }
    let own =
        [("run", run.id.to_string().into()), ("state", name_of(&run.state).into()), ("reason", run.reason.into())];
    let mut cells = own.map(|(name, value)| (name.to_owned(), value)).to_vec();
    flatten("result".to_owned(), run.result.unwrap_or_else(|| Map::new().into()), &mut cells);
    cells
}

fn csv_value(value: Option<&Value>) -> String {
    match value {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => csv_field(text),
        Some(value @ (Value::Number(_) | Value::Bool(_))) => value.to_string(),
        Some(value) => csv_field(&value.to_string()),
    }
}

/// Downloads the outputs of all runs into a new or empty folder.
pub(super) async fn download(context: &Context, batch: &BatchId, folder: &Path) -> anyhow::Result<()> {
    if fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty: choose a new folder", folder.display());
    }
    let mut files = Vec::new();
    for output in runs_of(context, batch).await?.into_iter().flat_map(|run| run.outputs) {
        match context.client.material(&output.material).await {
            Ok(material) if material.state != MaterialState::Deleting => files.push(material),
            Err(error) if !matches!(error.code(), Some(Code::NotFound | Code::Gone)) => return Err(error.into()),
            _ => note(&format!("the output {} was deleted", output.material)),
        }
    }
    let paths = tree(files.iter().map(|file| ExportEntry {
        id: &file.id,
        key: file.terms.key.as_deref(),
        name: &file.name,
        created_at: file.created_at,
        is_folder: false,
    }));
    let progress = Progress::of_bytes(batch.as_str(), files.iter().map(|file| file.size).sum());
    let (mut done, mut written) = (0, Vec::new());
    for file in &files {
        let path = folder.join(&paths[&file.id]);
        let parent = path.parent().unwrap_or(folder);
        fs::create_dir_all(parent).with_context(|| format!("cannot create the folder {}", parent.display()))?;
        context.client.download(file, &path, &|bytes| progress.set(done + bytes)).await?;
        done += file.size;
        written.push(serde_json::json!({ "id": file.id, "path": path, "size": file.size, "blake3": file.blake3 }));
    }
    drop(progress);
    match context.terminal.json {
        true => context.terminal.document(&written),
        false => context.terminal.line(&format!("{} files in {}", written.len(), folder.display())),
    }
}

async fn runs_of(context: &Context, batch: &BatchId) -> anyhow::Result<Vec<Run>> {
    Ok(fetch_all_pages(async |query| context.client.batch_runs(batch, &query).await).await?)
}
