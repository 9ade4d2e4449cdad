//! Black-box tests of the analyses: sharded and unsharded, against ground truth, and with corrupt input.

mod hostile;
pub(crate) mod real;
mod shares;
mod truth;

use crate::{Analysis, AnalysisError, Part, Share};
use microtome_slide::{
    Slide,
    synthetic::{self, Options, Truth},
};
use serde_json::Value;
use std::{ops::ControlFlow, sync::Arc};

/// Returns a synthetic slide and its ground truth.
fn drawn(width: u32, height: u32, seed: u64) -> (Slide, Truth) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let truth = synthetic::write(file.path(), &Options { width, height, seed }, &mut |_| {}).unwrap();
    (Slide::open(Arc::new(std::fs::read(file.path()).unwrap())).unwrap(), truth)
}

/// Returns the serialised partial results of `count` shards.
fn parts(analysis: Analysis, slide: &Slide, count: u32) -> Vec<Vec<u8>> {
    let measure = |index| analysis.measure(slide, Share { index, count }, &mut |_| ControlFlow::Continue(()));
    (0..count).map(|index| measure(index).unwrap().to_bytes()).collect()
}

/// The result, and a description and the bytes of each output file.
type Made = (Value, Vec<(String, Vec<u8>)>);

fn conclude(analysis: Analysis, slide: &Slide, parts: &[Vec<u8>]) -> Result<Made, AnalysisError> {
    let folder = tempfile::tempdir().unwrap();
    let parts = parts.iter().map(|bytes| Part::from_bytes(bytes)).collect::<Result<_, _>>()?;
    let made = analysis.conclude(slide, parts, folder.path())?;
    let read = |file: &crate::MadeFile| {
        assert!(file.path.starts_with(folder.path()));
        (format!("{} '{}' {}", file.output, file.what, file.media_type), std::fs::read(&file.path).unwrap())
    };
    Ok((made.result.clone(), made.files.iter().map(read).collect()))
}

/// Returns the result of an unsharded analysis.
fn found(analysis: Analysis, slide: &Slide) -> Value {
    conclude(analysis, slide, &parts(analysis, slide, 1)).unwrap().0
}
