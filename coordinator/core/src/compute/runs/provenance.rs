//! Records what a run computes from, so that it is still known after its files and its pipeline are deleted.

use crate::{
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::{
            materials::Materials,
            nodes::Nodes,
            pipelines::Pipelines,
            runs::{RunProvenances, RunRecord},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    MaterialId, RunId,
    pipeline::{INSTALL, built_in_parameters, with_defaults},
    provenance::{Provenance, RunFile, RunFolder},
};

/// Records the provenance of a run that was just assigned or split. Shards have that of their parent.
pub(crate) fn record(txn: &mut StateTransaction<'_>, id: &RunId, run: &RunRecord) -> Result<(), ApplyError> {
    if run.shard_of().is_some() || run.pipeline == INSTALL || meta(txn)?.protocol() < since::PROVENANCE {
        return Ok(());
    }
    let node = run.node.as_ref().map(|node| txn.get_record::<Nodes>(node)).transpose()?.flatten();
    let provenance = Provenance { microtome_version: node.map(|node| node.version), ..from_state(txn, run)? };
    Ok(txn.put::<RunProvenances>(id, &provenance)?)
}

/// Returns the recorded provenance or, for a run that has not started or is older than the records, what is known now.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn provenance_of(view: &dyn StateReader, id: &RunId, run: &RunRecord) -> Result<Provenance, StateError> {
    view.get_record::<RunProvenances>(id)?.map_or_else(|| from_state(view, run), Ok)
}

fn from_state<V: StateReader + ?Sized>(view: &V, run: &RunRecord) -> Result<Provenance, StateError> {
    let file = |material: &MaterialId| -> Result<RunFile, StateError> {
        let record = view.get_record::<Materials>(material)?;
        let (name, blake3) = record.map(|record| (record.spec.name, record.blake3)).unwrap_or_default();
        Ok(RunFile { material: material.clone(), name, blake3 })
    };
    let pipeline = run.options.package.as_ref().map(|id| view.get_record::<Pipelines>(id)).transpose()?.flatten();
    let installed = pipeline.as_ref().and_then(|pipeline| pipeline.installed.as_ref());
    let databases = run.options.databases.iter().map(|of| Ok(RunFile { name: of.key.clone(), ..file(&of.material)? }));
    Ok(Provenance {
        pipeline: run.pipeline.clone(),
        package: pipeline.as_ref().map(|pipeline| file(&pipeline.package)).transpose()?,
        layer: pipeline.as_ref().and_then(|pipeline| pipeline.layer()).map(file).transpose()?,
        input_folder: run.options.input_folder.as_ref().map(|folder| RunFolder {
            name: format!("{}/{}", folder.space, folder.prefix),
            files: folder.files,
            blake3: folder.digest.clone(),
        }),
        large_databases: run.options.large_databases.clone(),
        microtome_version: None,
        parameters: match installed {
            Some(installed) => with_defaults(&run.parameters, &installed.form),
            None if since::has_grants(view)? => with_defaults(&run.parameters, &built_in_parameters(&run.pipeline)),
            None => run.parameters.clone(),
        },
        inputs: run.inputs.iter().map(file).collect::<Result<_, _>>()?,
        databases: databases.collect::<Result<_, StateError>>()?,
    })
}
