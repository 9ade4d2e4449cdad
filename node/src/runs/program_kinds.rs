//! The kinds of work a run can execute: a built-in analysis, a package program, or the inspection of a package.

use super::{
    RunExecutor, RunJob, attempt_state::AttemptHandle, built_in_analysis, error::AttemptError,
    granted_hosts_and_secrets, input::LocalInput, outputs::AttemptOutputs, package_cache, sandboxed,
};
use microtome_analysis::Analysis;
use microtome_pipeline::Package;
use microtome_proto::pipeline::{INSTALL, built_in_parameters};
use std::{path::Path, sync::Arc};

pub(super) enum RunProgram {
    /// Built into the node.
    Analysis(Analysis),
    /// From a package.
    Package(Arc<Package>),
    /// Inspects a package that is being installed.
    Install,
}

impl RunProgram {
    /// Resolves a job's program and validates its inputs and parameters. Fetches and unpacks the package if necessary.
    pub(super) async fn resolve(
        runs: &RunExecutor,
        job: &RunJob,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<Self, AttemptError> {
        if let Some(package) = &job.details.package {
            let getting = Box::pin(runs.packages().get(&runs.store, package, folder, handle));
            let package = handle.unless_stopped(getting).await.ok_or(AttemptError::Stopped)??;
            let name = job.pipeline_name();
            granted_hosts_and_secrets::check(name, &package.manifest, runs.grants.get(name))
                .map_err(AttemptError::failed)?;
            // Check this before downloading gigabytes of inputs.
            let sandbox =
                handle.unless_stopped(runs.sandbox(package.manifest.kind)).await.ok_or(AttemptError::Stopped)?;
            sandbox.check_support(package.manifest.kind).map_err(AttemptError::Rejected)?;
            return Ok(Self::Package(package));
        }
        if job.pipeline == INSTALL {
            return Ok(Self::Install);
        }
        validate_analysis(&job.pipeline, job.inputs.len(), &job.parameters)
            .map(Self::Analysis)
            .map_err(AttemptError::failed)
    }

    /// The progress label.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::Analysis(analysis) => analysis.label(),
            Self::Package(_) => "running",
            Self::Install => "examining the package",
        }
    }

    pub(super) async fn execute(
        self,
        runs: &RunExecutor,
        job: &RunJob,
        inputs: Vec<LocalInput>,
        folder: &Path,
        handle: &AttemptHandle,
    ) -> Result<AttemptOutputs, AttemptError> {
        match self {
            Self::Analysis(analysis) => built_in_analysis::execute(runs, job, analysis, inputs, folder, handle).await,
            Self::Package(package) => sandboxed::execute(runs, job, &package, inputs, folder, handle).await,
            Self::Install => package_cache::inspect(inputs, folder).await,
        }
    }
}

/// Validates a built-in analysis again, because the coordinator may run a different version.
fn validate_analysis(name: &str, inputs: usize, parameters: &serde_json::Value) -> Result<Analysis, String> {
    let analysis = Analysis::from_name(name).ok_or_else(|| format!("there is no built-in pipeline '{name}'"))?;
    if inputs != 1 {
        return Err(format!("'{name}' takes one slide, not {inputs}"));
    }
    match parameters {
        serde_json::Value::Null => Ok(analysis),
        serde_json::Value::Object(map) => {
            match map.keys().find(|key| built_in_parameters(name)["properties"].get(key).is_none()) {
                None => Ok(analysis),
                Some(key) => Err(format!("'{name}' has no parameter '{key}'")),
            }
        }
        _ => Err("the parameters are not an object".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::pipeline::BUILT_IN;
    use serde_json::json;

    #[test]
    fn an_invalid_job_is_rejected_with_the_reason() {
        assert_eq!(validate_analysis("tissue", 1, &json!({})), Ok(Analysis::Tissue));
        let rejection = |name, inputs, parameters| validate_analysis(name, inputs, &parameters).unwrap_err();
        assert!(rejection("other", 1, json!({})).contains("'other'"));
        assert!(rejection("tissue", 2, json!({})).contains("not 2"));
        assert!(rejection("tissue", 1, json!({"speed": 9})).contains("'speed'"));
        assert!(rejection("tissue", 1, json!([1])).contains("object"));
    }

    #[test]
    fn the_advertised_defaults_are_those_in_use() {
        let advertised = microtome_proto::pipeline::with_defaults(&json!({}), &built_in_parameters("ihc"));
        assert_eq!(microtome_analysis::Parameters::default(), serde_json::from_value(advertised).unwrap());
    }

    /// Coordinators list the built-in pipelines without depending on the analysis crate.
    #[test]
    fn the_advertised_pipelines_match_the_analyses() {
        let advertised: Vec<_> = BUILT_IN.iter().map(|(name, _)| *name).collect();
        assert_eq!(advertised, Analysis::ALL.iter().map(|analysis| analysis.name()).collect::<Vec<_>>());
    }
}
