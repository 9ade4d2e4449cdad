//! Installs and removes pipelines. An ordinary run inspects the package and returns its contents as the result.

use super::{Applied, Stop, books::store_material, earlier, key_reused, materials, next, refuse, runs};
use crate::core::{
    command::Outcome,
    draft::Draft,
    tables::{MaterialRecord, Materials, PipelineRecord, Pipelines, RequestRecord, Requests, RunRecord, Runs},
    uses::open_runs,
    view::{Typed as _, ViewError},
};
use microtome_proto::{
    Code, MaterialId, PipelineId, RunId, Timestamp,
    limits::PIPELINES_MAX,
    pipeline::{INSTALL, Installed},
    run::empty_object,
};

pub(super) fn install(draft: &mut Draft<'_>, at: Timestamp, request: Option<&str>, package: &MaterialId) -> Applied {
    if let Some(earlier) = earlier(draft, request)? {
        let RequestRecord::Pipeline(pipeline) = earlier else { return key_reused() };
        let is_same = draft.get_record::<Pipelines>(&pipeline)?.is_some_and(|record| record.package == *package);
        return if is_same { Ok(Outcome::Pipeline { pipeline }) } else { key_reused() };
    }
    let before = materials::living(draft, package)?;
    if before.is_partial() {
        return refuse(Code::NotFound, format!("there is no material {package}"));
    }
    if let Some(pipeline) = &before.package_of {
        return refuse(Code::Conflict, format!("{package} is already the package of {pipeline}"));
    }
    if let Some(case) = &before.terms.case {
        return refuse(
            Code::Conflict,
            format!("{package} belongs to {case} and would be deleted with it: upload the package outside a case"),
        );
    }
    if draft.scan_keys::<Pipelines>(&[], None).nth(PIPELINES_MAX - 1).is_some() {
        return refuse(Code::Conflict, format!("{PIPELINES_MAX} pipelines are installed: remove one first"));
    }
    let pipeline = PipelineId::from_counter(next(draft, |meta| &mut meta.pipeline_last)?);
    let run = RunRecord::new(INSTALL, &before.name, std::slice::from_ref(package), &empty_object(), at);
    let run = runs::submit(draft, &run)?;
    let after = MaterialRecord { package_of: Some(pipeline.clone()), ..before.clone() };
    store_material(draft, at, package, Some(&before), after)?;
    let request = request.map(str::to_owned);
    if let Some(request) = &request {
        draft.put::<Requests>(request, &RequestRecord::Pipeline(pipeline.clone()))?;
    }
    let record = PipelineRecord { package: package.clone(), run, installed: None, request, created_at: at };
    draft.put::<Pipelines>(&pipeline, &record)?;
    Ok(Outcome::Pipeline { pipeline })
}

/// Completes an installation with the run's result. The inner error says why it failed, such as a duplicate version.
pub(super) fn installed(
    draft: &mut Draft<'_>,
    run: &RunId,
    result: &serde_json::Value,
) -> Result<Result<(), String>, ViewError> {
    let found: Installed = match serde_json::from_value(result.clone()) {
        Ok(found) => found,
        Err(error) => return Ok(Err(format!("what was found in the package is not understood: {error}"))),
    };
    let mut own = None;
    for entry in draft.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry?;
        if record.run == *run {
            own = Some((id, record));
        } else if record.installed.is_some_and(|other| other.manifest.title() == found.manifest.title()) {
            return Ok(Err(format!("{} is installed already, as {id}", found.manifest.title())));
        }
    }
    let Some((id, record)) = own else { return Ok(Err("the pipeline was removed meanwhile".to_owned())) };
    draft.put::<Pipelines>(&id, &PipelineRecord { installed: Some(found), ..record })?;
    Ok(Ok(()))
}

pub(super) fn uninstall(draft: &mut Draft<'_>, at: Timestamp, pipeline: &PipelineId) -> Applied {
    let Some(record) = draft.get_record::<Pipelines>(pipeline)? else {
        return refuse(Code::NotFound, format!("there is no pipeline {pipeline}"));
    };
    let mut used_by = None;
    for run in open_runs(draft) {
        let run = run?;
        let is_of_it = |run: RunRecord| run.manner.package.as_ref() == Some(pipeline);
        if draft.get_record::<Runs>(&run)?.is_some_and(is_of_it) {
            used_by = Some(run);
            break;
        }
    }
    if let Some(run) = used_by {
        return refuse(Code::Conflict, format!("run {run} of {pipeline} has not finished: cancel it or wait for it"));
    }
    if draft.get_record::<Runs>(&record.run)?.is_some_and(|run| !run.state.is_final()) {
        runs::cancel(draft, at, &record.run)?;
    }
    draft.remove::<Pipelines>(pipeline);
    if let Some(request) = &record.request {
        draft.remove::<Requests>(request);
    }
    forget_package(draft, at, &record.package)?;
    Ok(Outcome::Done)
}

fn forget_package(draft: &mut Draft<'_>, at: Timestamp, package: &MaterialId) -> Result<(), Stop> {
    let Some(before) = draft.get_record::<Materials>(package)? else { return Ok(()) };
    let after = MaterialRecord { package_of: None, deleted_at: before.deleted_at.or(Some(at)), ..before.clone() };
    store_material(draft, at, package, Some(&before), after)
}
