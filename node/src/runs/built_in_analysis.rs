//! Runs a built-in analysis on a whole slide or on one shard, or merges the results of shards.

use super::{
    RunExecutor, RunJob,
    attempt_state::{AttemptHandle, COMPUTING_FRACTION},
    error::AttemptError,
    input::LocalInput,
    outputs::{AttemptOutputs, PendingOutput, output_name, region_prefix},
};
use microtome_analysis::{
    Analysis, AnalysisError, Geometry, Parameters, PartialResult, Region, Request, SlideShard, measure, merge,
};
use microtome_proto::run::Tails;
use microtome_slide::Selection;
use std::path::Path;

/// Name of a shard's output, which the merge reads.
const SHARD_OUTPUT: &str = "part";
/// Nice value of analysis threads, so that viewers take priority.
const NICENESS: i32 = 10;

pub(super) async fn execute(
    runs: &RunExecutor,
    job: &RunJob,
    analysis: Analysis,
    inputs: Vec<LocalInput>,
    folder: &Path,
    handle: &AttemptHandle,
) -> Result<AttemptOutputs, AttemptError> {
    let slide = inputs.into_iter().next().ok_or_else(|| AttemptError::failed("the run has no input"))?;
    let unusable = |error| AttemptError::failed(format!("the region cannot be analysed: {error}"));
    let geometry = job.parameters.get("region").map(Geometry::from_json).transpose().map_err(unusable)?;
    let parameters: Option<Parameters> = serde_json::from_value(job.parameters.clone())
        .map_err(|error| AttemptError::failed(format!("the parameters are not valid: {error}")))?;
    let (mpp, name_prefix) = (job.parameters["mpp"].as_f64(), region_prefix(&job.parameters));
    let mut parts = Vec::new();
    for produced in job.details.parts.iter().flatten().filter(|produced| produced.name == SHARD_OUTPUT) {
        parts.push(LocalInput::get(&runs.store, &produced.material, folder, handle).await?);
    }
    let shard = job.details.share.map(|shard| SlideShard { index: shard.index, count: shard.count });
    let (folder, progress) = (folder.to_owned(), handle.clone());
    let work = move || {
        std::fs::create_dir_all(&folder).map_err(|error| write_error(&error))?;
        let mut step = |value: f64| progress.step(value * COMPUTING_FRACTION);
        let plane = plane_of(geometry.as_ref());
        let mut opened = slide.slide(&plane).map_err(|error| slide.attempt_error(&error))?;
        if let Some(mpp) = mpp {
            opened.set_mpp(mpp);
        }
        let region = geometry.map(|geometry| Region::new(&geometry, &opened)).transpose().map_err(unusable)?;
        let mut request = Request::new(&opened, &folder);
        request.memo = slide.memo(&plane, &opened);
        request.region = region.as_ref();
        request.parameters = parameters.unwrap_or_default();
        let attempt_error = |error: AnalysisError| attempt_error(&slide, error);
        if let Some(shard) = shard {
            let part = measure(analysis, &request, shard, &mut step).map_err(attempt_error)?;
            return shard_outputs(&part, &slide, &folder);
        }
        let found = if parts.is_empty() {
            vec![measure(analysis, &request, SlideShard::WHOLE, &mut step).map_err(attempt_error)?]
        } else {
            parts.iter().map(|part| read_shard_output(part, &slide)).collect::<Result<_, _>>()?
        };
        let produced = merge(analysis, &request, found).map_err(attempt_error)?;
        let files = produced.files.into_iter().map(|file| PendingOutput {
            output: file.output.to_owned(),
            name: output_name(&slide.name, &format!("{name_prefix}{}", short_name(analysis, &file.name_suffix))),
            relative_path: file.name_suffix,
            media_type: file.media_type.to_owned(),
            path: file.path,
        });
        Ok(AttemptOutputs { result: produced.result, files: files.collect(), logs: Tails::default() })
    };
    run_on_thread(job, work).await
}

fn plane_of(region: Option<&Geometry>) -> Selection {
    let Some([z, t]) = region.and_then(Geometry::plane) else { return Selection::default() };
    Selection { z: Some(z), t: Some(t), ..Selection::default() }
}

/// Turns `tissue mask.png` into `tissue.png`, and `nuclei cells.csv` into `nuclei.cells.csv`.
fn short_name(analysis: Analysis, file: &str) -> String {
    let cells = if file.contains("cells.") { "cells." } else { "" };
    format!("{}.{cells}{}", analysis.name(), file.rsplit('.').next().unwrap_or_default())
}

/// Runs `work` on a dedicated thread and waits for it, so that the working folder is unused afterwards. The work ends
/// early if the attempt is stopped.
async fn run_on_thread(
    job: &RunJob,
    work: impl FnOnce() -> Result<AttemptOutputs, AttemptError> + Send + 'static,
) -> Result<AttemptOutputs, AttemptError> {
    let (sender, computed) = tokio::sync::oneshot::channel();
    let work = move || {
        // On Linux the priority is per thread and is inherited by spawned threads. Failing to lower it is not an error.
        let _ = rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICENESS);
        let _ = sender.send(work());
    };
    let thread = std::thread::Builder::new().name(format!("run {}", job.run)).spawn(work);
    thread.map_err(|error| AttemptError::Rejected(format!("cannot start a thread: {error}")))?;
    computed.await.unwrap_or_else(|_| Err(AttemptError::failed("the pipeline crashed; see the node's log for details")))
}

fn shard_outputs(part: &PartialResult, slide: &LocalInput, folder: &Path) -> Result<AttemptOutputs, AttemptError> {
    let path = folder.join(SHARD_OUTPUT);
    std::fs::File::create(&path).and_then(|mut file| part.write(&mut file)).map_err(|error| write_error(&error))?;
    let file = PendingOutput {
        output: SHARD_OUTPUT.to_owned(),
        relative_path: SHARD_OUTPUT.to_owned(),
        name: output_name(&slide.name, SHARD_OUTPUT),
        media_type: "application/octet-stream".to_owned(),
        path,
    };
    Ok(AttemptOutputs { result: serde_json::json!({}), files: vec![file], logs: Tails::default() })
}

fn read_shard_output(part: &LocalInput, slide: &LocalInput) -> Result<PartialResult, AttemptError> {
    let source = part.source().map_err(|error| AttemptError::Rejected(format!("{}: {error}", part.id)))?;
    PartialResult::open(source).map_err(|error| attempt_error(slide, error))
}

fn attempt_error(slide: &LocalInput, error: AnalysisError) -> AttemptError {
    match error {
        AnalysisError::Stopped => AttemptError::Stopped,
        AnalysisError::Slide(error) => slide.attempt_error(&error),
        AnalysisError::Write(error) => write_error(&error),
        AnalysisError::Parts(reason) => AttemptError::failed(reason),
    }
}

fn write_error(error: &std::io::Error) -> AttemptError {
    AttemptError::Rejected(format!("cannot write the outputs: {error}"))
}
