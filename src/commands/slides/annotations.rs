//! Exchanges a slide's annotations with GeoJSON files, such as QuPath's.

use crate::{commands::Context, progress::Progress};
use anyhow::{Context as _, anyhow, bail, ensure};
use clap::Subcommand;
use microtome_client::transfer::split_into_requests;
use microtome_proto::{
    MaterialId,
    annotation::{AnnotationChange, check_feature},
    limits::ANNOTATIONS_LEN_MAX,
    text,
};
use serde_json::{Value, json};
use std::{
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

/// Indentation makes a file several times as large as the stored annotations.
const FILE_LEN_MAX: u64 = 4 * ANNOTATIONS_LEN_MAX;

#[derive(Debug, Subcommand)]
pub(crate) enum AnnotationsCommand {
    /// Print a slide's annotations as GeoJSON
    #[command(name = "export-annotations")]
    Export {
        /// Material ID
        id: MaterialId,
    },
    /// Add the annotations of a GeoJSON file to a slide
    #[command(name = "import-annotations")]
    Import {
        /// Material ID
        id: MaterialId,
        /// GeoJSON with coordinates in pixels of level 0
        file: PathBuf,
        /// Replace stored annotations that have the same IDs
        #[arg(long)]
        replace: bool,
    },
}

pub(crate) async fn run(context: &Context, command: AnnotationsCommand) -> anyhow::Result<()> {
    match command {
        AnnotationsCommand::Export { id } => {
            let features = context.client.all_annotations(&id).await?.into_values().filter_map(|annotation| {
                let mut feature = annotation.feature?;
                feature.insert("id".to_owned(), annotation.id.into());
                Some(feature)
            });
            context.terminal.record(&json!({ "type": "FeatureCollection", "features": features.collect::<Vec<_>>() }))
        }
        AnnotationsCommand::Import { id, file, replace } => {
            let mut changes = read_file(&file).with_context(|| format!("cannot import {}", file.display()))?;
            if replace {
                let stored = context.client.all_annotations(&id).await?;
                for change in &mut changes {
                    change.replaces = stored.get(&change.id).map(|stored| stored.version);
                }
            }
            import(context, &id, changes).await
        }
    }
}

async fn import(context: &Context, id: &MaterialId, changes: Vec<AnnotationChange>) -> anyhow::Result<()> {
    let (total, requests) = (changes.len(), split_into_requests(changes)?);
    let progress = Progress::of_fraction("importing");
    let mut stored = 0;
    for (sent, request) in requests.iter().enumerate() {
        progress.set_fraction(sent as f64 / requests.len() as f64, "");
        let changed = context.client.change_annotations(id, request).await;
        let changed = changed.with_context(|| format!("only {stored} of {total} annotations were imported"))?;
        stored += changed.versions.iter().flatten().count();
    }
    drop(progress);
    let skipped = total - stored;
    ensure!(skipped == 0, "{skipped} of {total} annotations differ from stored ones with the same IDs: use --replace");
    if context.terminal.json {
        context.terminal.record(&json!({ "id": id, "imported": stored }))
    } else {
        context.terminal.line(&format!("imported {stored} annotations to {id}"))
    }
}

/// Reads a feature collection, a list of features, or a single one.
fn read_file(path: &Path) -> anyhow::Result<Vec<AnnotationChange>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_LEN_MAX + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() as u64 <= FILE_LEN_MAX, "it is larger than {} MiB", FILE_LEN_MAX >> 20);
    let mut document: Value = serde_json::from_str(&text::decode(bytes)?).context("it is not JSON")?;
    let features = match document.get_mut("features").map(Value::take).unwrap_or(document) {
        Value::Array(features) => features,
        feature => vec![feature],
    };
    let change = |(number, feature): (u64, Value)| {
        let id = id_of(&feature);
        let Value::Object(mut feature) = feature else { bail!("entry {number} is not a GeoJSON feature") };
        check_feature(&feature).map_err(|reason| anyhow!("feature {number} is not valid: {reason}"))?;
        feature.insert("id".to_owned(), id.clone().into());
        Ok(AnnotationChange { id, replaces: None, feature: Some(feature) })
    };
    (1..).zip(features).map(change).collect()
}

/// Keeps a UUID. Other ids are not unique across files, so one is derived from the content: importing a file twice then
/// adds nothing.
fn id_of(feature: &Value) -> String {
    let is_uuid = |id: &&str| id.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    feature["id"].as_str().filter(is_uuid).map(str::to_owned).unwrap_or_else(|| {
        let hash = blake3::hash(feature.to_string().as_bytes()).to_hex();
        [0..8, 8..12, 12..16, 16..20, 20..32].map(|digits| &hash[digits]).join("-")
    })
}
