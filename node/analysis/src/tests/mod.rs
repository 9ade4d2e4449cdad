//! Black-box tests of the analyses: sharded and unsharded, against ground truth, and with corrupt input.

mod corrupt_partial_results;
mod ground_truth;
mod invariance;
pub(crate) mod real;
mod regions;
mod shards;
mod spoilt_slides;
mod whole_slides;

use crate::{Analysis, AnalysisError, PartialResult, Request, SlideShard, steps};
use microtome_slide::{
    Slide,
    synthetic::{self, Options, Truth},
};
use serde_json::Value;
use std::{ops::ControlFlow, sync::Arc};

/// Returns a synthetic slide and its ground truth.
fn synthetic_slide(width: u32, height: u32, seed: u64) -> (Slide, Truth) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let truth = synthetic::write(file.path(), &Options { width, height, seed }, &mut |_| {}).unwrap();
    (Slide::open(Arc::new(std::fs::read(file.path()).unwrap())).unwrap(), truth)
}

/// Returns the serialised partial results of `count` shards.
fn parts(analysis: Analysis, slide: &Slide, count: u32) -> Vec<Vec<u8>> {
    let folder = tempfile::tempdir().unwrap();
    let measure = |index| {
        steps::measure(analysis, &Request::new(slide, folder.path()), SlideShard { index, count }, &mut |_| {
            ControlFlow::Continue(())
        })
    };
    (0..count).map(|index| to_bytes(&measure(index).unwrap())).collect()
}

fn to_bytes(part: &PartialResult) -> Vec<u8> {
    let mut bytes = Vec::new();
    part.write(&mut bytes).unwrap();
    bytes
}

fn from_bytes(bytes: &[u8]) -> Result<PartialResult, AnalysisError> {
    PartialResult::open(Arc::new(bytes.to_vec()))
}

/// The result, and a description and the bytes of each output file.
type MergedOutput = (Value, Vec<(String, Vec<u8>)>);

fn merge(analysis: Analysis, slide: &Slide, parts: &[Vec<u8>]) -> Result<MergedOutput, AnalysisError> {
    let folder = tempfile::tempdir().unwrap();
    let parts = parts.iter().map(|bytes| from_bytes(bytes)).collect::<Result<_, _>>()?;
    let output = steps::merge(analysis, &Request::new(slide, folder.path()), parts)?;
    let read = |file: &crate::AnalysisFile| {
        assert!(file.path.starts_with(folder.path()));
        (format!("{} '{}' {}", file.output, file.name_suffix, file.media_type), std::fs::read(&file.path).unwrap())
    };
    Ok((output.result.clone(), output.files.iter().map(read).collect()))
}

/// Returns the result of an unsharded analysis.
pub(crate) fn analyse(analysis: Analysis, slide: &Slide) -> Value {
    merge(analysis, slide, &parts(analysis, slide, 1)).unwrap().0
}
