//! Runs a built-in analysis on a whole slide or on one shard, or merges the results of shards.

use super::{
    Job,
    attempt::{Broken, COMPUTING_SHARE},
    input::Input,
    made::{Made, MadeFile, beside},
    progress::Handle,
};
use crate::Node;
use microtome_analysis::{Analysis, AnalysisError, Part, Share};
use microtome_proto::run::Tails;
use std::path::Path;

/// Name of a shard's output, which the merge reads.
const PART: &str = "part";
/// Nice value of analysis threads, so that viewers take priority.
const NICENESS: i32 = 10;

pub(super) async fn carry_out(
    node: &Node,
    job: &Job,
    analysis: Analysis,
    inputs: Vec<Input>,
    folder: &Path,
    handle: &Handle,
) -> Result<Made, Broken> {
    let slide = inputs.into_iter().next().ok_or_else(|| Broken::failed("the run has no input"))?;
    let mut parts = Vec::new();
    for made in job.particulars.parts.iter().flatten().filter(|made| made.name == PART) {
        parts.push(Input::get(node, &made.material, folder, handle).await?);
    }
    let share = job.particulars.share.map(|share| Share { index: share.index, count: share.count });
    let (folder, told) = (folder.to_owned(), handle.clone());
    let work = move || {
        std::fs::create_dir_all(&folder).map_err(|error| unwritten(&error))?;
        let mut step = |value: f64| told.step(value * COMPUTING_SHARE);
        let opened = slide.slide().map_err(|error| slide.broken(&error))?;
        let broken = |error: AnalysisError| broken(&slide, error);
        if let Some(share) = share {
            let part = analysis.measure(&opened, share, &mut step).map_err(broken)?;
            return part_of(&part, &slide, &folder);
        }
        let found = match parts.is_empty() {
            true => vec![analysis.measure(&opened, Share::WHOLE, &mut step).map_err(broken)?],
            false => parts.iter().map(|part| read(part, &slide)).collect::<Result<_, _>>()?,
        };
        let made = analysis.conclude(&opened, found, &folder).map_err(broken)?;
        let files = made.files.into_iter().map(|file| MadeFile {
            output: file.output.to_owned(),
            left_as: file.what.to_owned(),
            name: beside(&slide.name, file.what),
            media_type: file.media_type.to_owned(),
            path: file.path,
        });
        Ok(Made { result: made.result, files: files.collect(), logs: Tails::default() })
    };
    on_a_thread(job, work).await
}

/// Runs `work` on a dedicated thread and waits for it, so that the working folder is unused afterwards. The work ends
/// early if the attempt is stopped.
async fn on_a_thread(job: &Job, work: impl FnOnce() -> Result<Made, Broken> + Send + 'static) -> Result<Made, Broken> {
    let (answer, computed) = tokio::sync::oneshot::channel();
    let work = move || {
        // On Linux the priority is per thread and is inherited by spawned threads. Failing to lower it is not an error.
        let _ = rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICENESS);
        let _ = answer.send(work());
    };
    let thread = std::thread::Builder::new().name(format!("run {}", job.run)).spawn(work);
    thread.map_err(|error| Broken::Refused(format!("cannot start a thread: {error}")))?;
    computed.await.unwrap_or_else(|_| Err(Broken::failed("the pipeline crashed; see the node's log for details")))
}

fn part_of(part: &Part, slide: &Input, folder: &Path) -> Result<Made, Broken> {
    let path = folder.join(PART);
    std::fs::write(&path, part.to_bytes()).map_err(|error| unwritten(&error))?;
    let file = MadeFile {
        output: PART.to_owned(),
        left_as: PART.to_owned(),
        name: beside(&slide.name, PART),
        media_type: "application/octet-stream".to_owned(),
        path,
    };
    Ok(Made { result: serde_json::json!({}), files: vec![file], logs: Tails::default() })
}

fn read(part: &Input, slide: &Input) -> Result<Part, Broken> {
    let bytes = part.read().map_err(|error| Broken::Refused(format!("{}: {error}", part.id)))?;
    Part::from_bytes(&bytes).map_err(|error| broken(slide, error))
}

fn broken(slide: &Input, error: AnalysisError) -> Broken {
    match error {
        AnalysisError::Stopped => Broken::Stopped,
        AnalysisError::Slide(error) => slide.broken(&error),
        AnalysisError::Write(error) => unwritten(&error),
        AnalysisError::Parts(reason) => Broken::failed(reason),
    }
}

fn unwritten(error: &std::io::Error) -> Broken {
    Broken::Refused(format!("cannot write the outputs: {error}"))
}
