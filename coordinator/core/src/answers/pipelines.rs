//! API representation of pipelines.

use crate::{
    compute::pipelines::resolve::{expand_schema, no_parameters},
    data::{
        encoding::stored_records::StateError,
        records::{
            pipelines::{PipelineRecord, Pipelines},
            runs::Runs,
        },
        state::reader::TableReader as _,
    },
    people::access::{Action, Resource, Subject},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    PipelineId,
    pipeline::{BUILT_IN, Pipeline, PipelineState, built_in_parameters},
    run::RunState,
};

impl ClusterSnapshot<'_> {
    /// Lists the pipelines that the caller may run, built-in ones first.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn pipelines(&self, caller: &Subject) -> Result<Vec<Pipeline>, StateError> {
        let mut all: Vec<_> = BUILT_IN.iter().map(|(name, description)| built_in(name, description)).collect();
        for entry in self.view.scan_records::<Pipelines>(&[], None) {
            let (id, record) = entry?;
            if caller.may(self.view, Action::See, Resource::Pipeline(&record))? {
                all.push(self.present_pipeline(&id, record)?);
            }
        }
        Ok(all)
    }

    fn present_pipeline(&self, id: &PipelineId, record: PipelineRecord) -> Result<Pipeline, StateError> {
        let run = self.view.get_record::<Runs>(&record.run)?;
        let mut run = run.map(|run| self.present_run(record.run.clone(), run)).transpose()?;
        self.explain_waits(run.as_mut_slice())?;
        let state = match run.as_ref().map(|run| run.state) {
            _ if record.installed.is_some() => PipelineState::Ready,
            Some(RunState::Waiting) => PipelineState::Initializing,
            Some(state) if !state.is_final() => PipelineState::Installing,
            _ => PipelineState::Error,
        };
        let reason = run.as_ref().and_then(|run| run.reason.clone()).filter(|_| state != PipelineState::Ready);
        let progress = if state == PipelineState::Ready { 1.0 } else { run.map_or(0.0, |run| run.progress.value) };
        let pipeline = Pipeline {
            id: id.to_string(),
            name: record.title().unwrap_or_default(),
            version: String::new(),
            description: String::new(),
            built_in: false,
            state,
            progress,
            reason,
            manifest: None,
            form: no_parameters(),
            package: Some(record.package),
            created_at: Some(record.created_at),
        };
        let Some(installed) = record.installed else { return Ok(pipeline) };
        let manifest = installed.manifest;
        Ok(Pipeline {
            version: manifest.version.to_string(),
            description: manifest.description.clone(),
            form: expand_schema(self.view, installed.form, &[])?,
            manifest: Some(manifest),
            ..pipeline
        })
    }
}

fn built_in(name: &str, description: &str) -> Pipeline {
    Pipeline {
        id: name.to_owned(),
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        description: description.to_owned(),
        built_in: true,
        state: PipelineState::Ready,
        progress: 1.0,
        reason: None,
        manifest: None,
        form: built_in_parameters(name),
        package: None,
        created_at: None,
    }
}
