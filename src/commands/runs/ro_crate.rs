//! Describes downloaded results as a Process Run Crate, the profile of Workflow Run RO-Crate for single programs.

use microtome_proto::{
    MaterialId, Timestamp,
    material::Material,
    provenance::{Provenance, RunFile},
    run::{Run, RunState},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::{collections::BTreeMap, path::PathBuf};

pub(crate) const METADATA_FILE: &str = "ro-crate-metadata.json";
const PROFILE: &str = "https://w3id.org/ro/wfrun/process/0.5";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');

/// Entities by id, so that one that several runs use is listed once.
#[derive(Default)]
struct Graph(BTreeMap<String, Value>);

impl Graph {
    /// Adds an entity without its null fields, and returns a reference to it.
    fn add(&mut self, id: &str, mut entity: Value) -> Value {
        entity["@id"] = id.into();
        if let Some(fields) = entity.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        self.0.insert(id.to_owned(), entity);
        json!({ "@id": id })
    }

    /// Adds a file that stays in the cluster.
    fn add_read_file(&mut self, RunFile { material, name, blake3 }: &RunFile) -> Value {
        let file = json!({ "@type": "CreativeWork", "name": name, "identifier": identifier(blake3.as_ref()) });
        self.add(&format!("#{material}"), file)
    }

    fn add_run(&mut self, run: &Run, provenance: &Provenance, files: &BTreeMap<&MaterialId, Value>) -> Value {
        let Provenance {
            pipeline,
            package,
            layer,
            microtome_version,
            parameters,
            inputs,
            input_folder,
            databases,
            large_databases,
        } = provenance;
        let (name, version) = match pipeline.rsplit_once('@') {
            Some((name, version)) => (name, Some(version)),
            None => (pipeline.as_str(), microtome_version.as_deref()),
        };
        let hash = identifier(package.as_ref().and_then(|package| package.blake3.as_ref()));
        let program = json!({
            "@type": "SoftwareApplication",
            "name": name,
            "version": version,
            "identifier": hash,
            "softwareRequirements": layer.as_ref().map(|layer| self.add_read_file(layer)),
        });
        let mut read: Vec<_> = inputs.iter().chain(databases).map(|file| self.add_read_file(file)).collect();
        for folder in input_folder.iter().chain(large_databases) {
            let entity =
                json!({ "@type": "CreativeWork", "name": folder.name, "identifier": identifier(Some(&folder.blake3)) });
            read.push(self.add(&format!("#folder-{}", folder.blake3), entity));
        }
        for (name, value) in parameters.as_object().into_iter().flatten() {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let id = format!("#{}/{}", run.id, utf8_percent_encode(name, ESCAPED));
            read.push(self.add(&id, json!({ "@type": "PropertyValue", "name": name, "value": text })));
        }
        let status = if run.state == RunState::Done { "CompletedActionStatus" } else { "FailedActionStatus" };
        let action = json!({
            "@type": "CreateAction",
            "name": format!("{pipeline} on {}", run.name),
            "instrument": self.add(&format!("#{}@{}", utf8_percent_encode(name, ESCAPED), version.unwrap_or_default()), program),
            "object": read,
            "result": run.outputs.iter().filter_map(|output| files.get(&output.material)).collect::<Vec<_>>(),
            "startTime": run.started_at,
            "endTime": run.ended_at,
            "actionStatus": format!("http://schema.org/{status}"),
            "error": run.reason.as_ref().filter(|_| run.state != RunState::Done),
        });
        self.add(&format!("#{}", run.id), action)
    }
}

fn identifier(blake3: Option<&String>) -> Option<String> {
    blake3.map(|hash| format!("blake3:{hash}"))
}

/// Returns the contents of [`METADATA_FILE`] for finished runs and their outputs, which lie at `paths`.
pub(crate) fn describe(
    title: &str,
    runs: &[(Run, Provenance)],
    outputs: &[Material],
    paths: &BTreeMap<MaterialId, PathBuf>,
) -> Value {
    let (mut graph, mut files) = (Graph::default(), BTreeMap::new());
    for output in outputs {
        let file = json!({
            "@type": "File",
            "name": output.name,
            "contentSize": output.size.to_string(),
            "encodingFormat": output.media_type,
            "identifier": identifier(output.blake3.as_ref()),
        });
        let id = utf8_percent_encode(&paths[&output.id].to_string_lossy(), ESCAPED).to_string();
        files.insert(&output.id, graph.add(&id, file));
    }
    let actions: Vec<_> = runs.iter().map(|(run, provenance)| graph.add_run(run, provenance, &files)).collect();
    let profile = json!({ "@type": "CreativeWork", "name": "Process Run Crate", "version": "0.5" });
    let root = json!({
        "@type": "Dataset",
        "conformsTo": graph.add(PROFILE, profile),
        "name": title,
        "description": format!("The results of {title} in Microtome, and what they were computed from."),
        "datePublished": Timestamp::now(),
        "license": "Not specified",
        "hasPart": files.values().collect::<Vec<_>>(),
        "mentions": actions,
    });
    let (root, version) = (graph.add("./", root), json!({ "@id": "https://w3id.org/ro/crate/1.1" }));
    graph.add(METADATA_FILE, json!({ "@type": "CreativeWork", "conformsTo": version, "about": root }));
    json!({ "@context": "https://w3id.org/ro/crate/1.1/context", "@graph": graph.0.into_values().collect::<Vec<_>>() })
}
