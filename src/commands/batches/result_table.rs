//! `batches table`: the results of whole batches as one table.

use super::parquet_table;
use crate::{commands::Context, terminal::name_of};
use anyhow::Context as _;
use microtome_client::{ClientError, fetch_all_pages};
use microtome_proto::{BatchId, Code, MaterialId, audit::csv_field, run::Run};
use serde_json::{Map, Value};
use std::{collections::BTreeMap, path::Path};

/// Prints a row for each input or region, with the results of each batch side by side.
pub(crate) async fn print(context: &Context, batches: &[BatchId], parquet: Option<&Path>) -> anyhow::Result<()> {
    let mut columns = vec!["input".to_owned(), "name".to_owned()];
    let mut rows = BTreeMap::<[String; 3], Map<String, Value>>::new();
    for batch in batches {
        let prefix = if batches.len() > 1 { format!("{batch}.") } else { String::new() };
        for run in runs_of(context, batch).await? {
            let input = run.inputs.iter().map(MaterialId::as_str).collect::<Vec<_>>().join(" ");
            let [region, annotation] =
                ["name", "annotation"].map(|key| run.parameters["region"][key].as_str().unwrap_or_default().to_owned());
            let row = rows.entry([input.clone(), region.clone(), annotation]).or_default();
            let mut labels = Vec::new();
            if let Some(slide) = run.inputs.first().filter(|_| !region.is_empty()) {
                labels.extend([
                    ("case".to_owned(), case_of(context, slide).await?.into()),
                    ("region".to_owned(), region.into()),
                ]);
            }
            row.insert("input".to_owned(), input.into());
            row.insert("name".to_owned(), run.name.clone().into());
            let results = cells(run).into_iter().map(|(name, value)| (format!("{prefix}{name}"), value));
            for (column, value) in labels.into_iter().chain(results) {
                if !columns.contains(&column) {
                    columns.push(column.clone());
                }
                row.insert(column, value);
            }
        }
    }
    let mut rows: Vec<_> = rows.into_values().collect();
    rows.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
    if let Some(path) = parquet {
        return parquet_table::write(path, &columns, &rows).with_context(|| format!("cannot write {}", path.display()));
    }
    if context.terminal.json {
        return context.terminal.document(&rows);
    }
    let line = |fields: Vec<String>| context.terminal.data(&fields.join(","));
    line(columns.iter().map(|column| csv_field(column)).collect())?;
    rows.iter().try_for_each(|row| line(columns.iter().map(|column| csv_value(row.get(column))).collect()))
}

/// The case's number, unless the slide is gone or the caller may not see its case.
async fn case_of(context: &Context, slide: &MaterialId) -> Result<Option<String>, ClientError> {
    let found = async {
        let Some(case) = context.client.material(slide).await?.terms.case else { return Ok(None) };
        context.client.case(&case).await.map(|case| Some(case.name))
    };
    found.await.or_else(|error| {
        if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Forbidden)) { Ok(None) } else { Err(error) }
    })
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

pub(crate) async fn runs_of(context: &Context, batch: &BatchId) -> anyhow::Result<Vec<Run>> {
    Ok(fetch_all_pages(async |query| context.client.batch_runs(batch, &query).await).await?)
}
