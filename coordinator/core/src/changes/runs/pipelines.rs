//! Installs and removes pipelines. An ordinary run inspects the package and returns its contents as the result.

use crate::{
    changes::{
        runs,
        writing::{material::store_material, run},
    },
    compute::{pipelines::admission, runs::files_in_use::unfinished_runs},
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials},
            pipelines::{InstallOptions, PipelineRecord, Pipelines, RemovedVersions, title_in},
            requests::{RequestRecord, Requests},
            runs::{RunRecord, Runs},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::{meta, next_counter},
        idempotency::{key_reused, previous_request},
        materials,
    },
};
use microtome_proto::{
    Code, MaterialId, PipelineId, RunId, Timestamp,
    pipeline::{INSTALL, Installed},
    run::empty_object,
};

pub(crate) fn install(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    request: Option<&str>,
    package: &MaterialId,
    options: &InstallOptions,
) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, request)? {
        let RequestRecord::Pipeline(pipeline) = earlier else { return key_reused() };
        let is_same = txn.get_record::<Pipelines>(&pipeline)?.is_some_and(|record| record.package == *package);
        return if is_same { Ok(Outcome::Pipeline { pipeline }) } else { key_reused() };
    }
    let before = require_unused(txn, package)?;
    let space = options.space.as_deref();
    let new_layer = match &options.layer {
        Some(layer) if layer.material == *package => {
            return reject(Code::Conflict, "the package cannot be its own layer");
        }
        Some(layer) if !admission::shared_layers(txn, space)?.contains(layer) => {
            Some((&layer.material, require_unused(txn, &layer.material)?))
        }
        _ => None,
    };
    if let Err(reason) = admission::check_count(txn, space)? {
        return reject(Code::Conflict, reason);
    }
    let pipeline = PipelineId::from_counter(next_counter(txn, |meta| &mut meta.pipeline_last)?);
    let run = RunRecord::new(INSTALL, &before.spec.name, std::slice::from_ref(package), &empty_object(), at);
    let run = run::submit(txn, &run)?;
    for (id, before) in [(package, before)].into_iter().chain(new_layer) {
        let after = MaterialRecord { package_of: Some(pipeline.clone()), ..before.clone() };
        store_material(txn, at, id, Some(&before), after)?;
    }
    let request = request.map(str::to_owned);
    if let Some(request) = &request {
        txn.put::<Requests>(request, &RequestRecord::Pipeline(pipeline.clone()))?;
    }
    let record = PipelineRecord {
        package: package.clone(),
        run,
        installed: None,
        request,
        created_at: at,
        options: options.clone(),
    };
    txn.put::<Pipelines>(&pipeline, &record)?;
    Ok(Outcome::Pipeline { pipeline })
}

/// Returns a material that may become a package or a layer.
fn require_unused(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    let record = materials::lookup::require_material(txn, id)?;
    if record.is_partial() || record.is_set_aside() {
        return reject(Code::NotFound, format!("there is no material {id}"));
    }
    if let Some(pipeline) = &record.package_of {
        return reject(Code::Conflict, format!("{id} is already the package of {pipeline}"));
    }
    if let Some(origin) = &record.origin
        && txn.get_record::<Runs>(&origin.run)?.is_some_and(|run| !run.state.is_final())
        && meta(txn)?.protocol() >= since::SETTLED_PACKAGES
    {
        let run = &origin.run;
        return reject(
            Code::Conflict,
            format!("{id} would be deleted if {run} began again: wait until that has ended"),
        );
    }
    if let Some(case) = &record.spec.terms.case {
        return reject(
            Code::Conflict,
            format!("{id} belongs to {case} and would be deleted with it: upload the package outside a case"),
        );
    }
    Ok(record)
}

/// Completes an installation with the run's result. The inner error says why it failed, such as a duplicate version.
pub(crate) fn complete_install(
    txn: &mut StateTransaction<'_>,
    run: &RunId,
    result: &serde_json::Value,
) -> Result<Result<(), String>, StateError> {
    let found: Installed = match serde_json::from_value(result.clone()) {
        Ok(found) => found,
        Err(error) => return Ok(Err(format!("what was found in the package is not understood: {error}"))),
    };
    let mut own = None;
    for entry in txn.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry?;
        if record.run == *run {
            own = Some((id, record));
        }
    }
    let Some((id, record)) = own else { return Ok(Err("the pipeline was removed meanwhile".to_owned())) };
    let space = record.options.space.as_deref();
    if let Err(reason) = admission::check_version(txn, space, &found.manifest)? {
        return Ok(Err(reason));
    }
    if found.manifest.environment.is_some() != record.options.layer.is_some() {
        return Ok(Err(
            "'environment' in pipeline.toml and a layer go together: install the pipeline's folder".to_owned()
        ));
    }
    let title = title_in(space, &found.manifest);
    if let Some(earlier) = txn.get_record::<RemovedVersions>(&title)?
        && content_hash(txn, &record)?.as_ref() != Some(&earlier)
    {
        return Ok(Err(format!("{title} was once installed with other contents: change 'version' in pipeline.toml")));
    }
    txn.put::<Pipelines>(&id, &PipelineRecord { installed: Some(found), ..record })?;
    Ok(Ok(()))
}

pub(crate) fn uninstall(txn: &mut StateTransaction<'_>, at: Timestamp, pipeline: &PipelineId) -> ApplyResult {
    let Some(record) = txn.get_record::<Pipelines>(pipeline)? else {
        return reject(Code::NotFound, format!("there is no pipeline {pipeline}"));
    };
    let mut used_by = None;
    for run in unfinished_runs(txn) {
        let run = run?;
        let uses_pipeline = |run: RunRecord| run.options.package.as_ref() == Some(pipeline);
        if txn.get_record::<Runs>(&run)?.is_some_and(uses_pipeline) {
            used_by = Some(run);
            break;
        }
    }
    if let Some(run) = used_by {
        return reject(Code::Conflict, format!("run {run} of {pipeline} has not finished: cancel it or wait for it"));
    }
    if txn.get_record::<Runs>(&record.run)?.is_some_and(|run| !run.state.is_final()) {
        runs::ending::cancel(txn, at, &record.run)?;
    }
    if let Some(title) = record.title()
        && let Some(hash) = content_hash(txn, &record)?
        && meta(txn)?.protocol() >= since::REMOVED_PIPELINE_VERSIONS
    {
        txn.put::<RemovedVersions>(&title, &hash)?;
    }
    txn.remove::<Pipelines>(pipeline);
    if let Some(request) = &record.request {
        txn.remove::<Requests>(request);
    }
    delete_package(txn, at, &record.package)?;
    if let Some(layer) = record.layer() {
        release_layer(txn, at, layer)?;
    }
    Ok(Outcome::Done)
}

fn content_hash(txn: &StateTransaction<'_>, pipeline: &PipelineRecord) -> Result<Option<String>, StateError> {
    let hash = |id| Ok(txn.get_record::<Materials>(id)?.and_then(|file| file.blake3));
    [&pipeline.package].into_iter().chain(pipeline.layer()).map(hash).collect()
}

/// Passes a layer on to another pipeline that uses it, or deletes it.
fn release_layer(txn: &mut StateTransaction<'_>, at: Timestamp, layer: &MaterialId) -> Result<(), ApplyError> {
    let pipelines = txn.scan_records::<Pipelines>(&[], None).collect::<Result<Vec<_>, _>>()?;
    let Some((user, _)) = pipelines.into_iter().find(|(_, record)| record.layer() == Some(layer)) else {
        return delete_package(txn, at, layer);
    };
    let Some(before) = txn.get_record::<Materials>(layer)? else { return Ok(()) };
    store_material(txn, at, layer, Some(&before), MaterialRecord { package_of: Some(user), ..before.clone() })
}

fn delete_package(txn: &mut StateTransaction<'_>, at: Timestamp, package: &MaterialId) -> Result<(), ApplyError> {
    let Some(before) = txn.get_record::<Materials>(package)? else { return Ok(()) };
    let mut after = MaterialRecord { package_of: None, ..before.clone() };
    if !before.is_deleted_for_good() && before.hold_reason(at).is_none() {
        after.end(at);
    }
    store_material(txn, at, package, Some(&before), after)
}
