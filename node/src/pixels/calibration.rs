//! Gives viewers and the programs of runs the calibration that the built-in analyses use.

use super::{OpenedSlide, PixelEngine};
use crate::{memory_limit, storage::blobs::Blob};
use microtome_analysis::{CalibrationMemo, has_overview};
use microtome_proto::{
    Code, Problem,
    calibration::{DETECTOR_VERSION, SlideCalibration},
};
use microtome_slide::{ReadAt, Selection, Slide, SlideError};
use parking_lot::Mutex;
use std::sync::Arc;

const _: () = assert!(microtome_analysis::VERSION as u64 == DETECTOR_VERSION);

/// About a dozen whole slides.
const MEMOS_BYTES_MAX: u64 = 192 << 20;
const MEMOS_MAX: usize = 256;

/// By content, plane and pixel size, the last used first. The verdict, viewers, runs and their shards share them.
static MEMOS: Mutex<Vec<(String, Arc<CalibrationMemo>)>> = Mutex::new(Vec::new());

/// Returns what this node has found out about a slide so far.
pub(crate) fn memo_of(blob: &Blob, selection: &Selection, slide: &Slide) -> Arc<CalibrationMemo> {
    let key = format!("{}{selection}{:?}", blob.manifest().blake3, slide.given_mpp());
    let mut memos = MEMOS.lock();
    let memo = match memos.iter().position(|(own, _)| *own == key) {
        Some(position) => memos.remove(position).1,
        None => Arc::default(),
    };
    let budget = memory_limit::budget(MEMOS_BYTES_MAX);
    let mut used = 0;
    memos.truncate(MEMOS_MAX);
    memos.retain(|(_, older)| {
        used += older.len_in_memory() as u64;
        used <= budget
    });
    memos.insert(0, (key, Arc::clone(&memo)));
    memo
}

/// Opens a slide with the pixel size that a person has given. Redaction does not, so that no correction can uncover a label.
pub(crate) fn open_corrected(
    source: Arc<dyn ReadAt>,
    selection: &Selection,
    pixel_size: Option<f64>,
) -> Result<Slide, SlideError> {
    let mut slide = Slide::open_selection(source, selection)?;
    if let Some(size) = pixel_size {
        slide.set_mpp(size);
    }
    Ok(slide)
}

/// Blocks.
pub(crate) fn calibrate(slide: &Slide, memo: &CalibrationMemo) -> Result<SlideCalibration, SlideError> {
    let found = memo.calibration(slide)?;
    let mut shown = SlideCalibration::default();
    shown.pixel_um = found.pixel_size.um;
    found.pixel_size.source.name().clone_into(&mut shown.pixel_size_source);
    shown.glass = found.glass;
    [shown.mask.width, shown.mask.height] = found.mask_size();
    shown.mask.runs = found.mask_runs();
    shown.fat = shown.mask.clone();
    shown.fat.runs = found.fat_runs();
    shown.warnings = found.warnings();
    Ok(shown)
}

impl PixelEngine {
    pub(crate) async fn calibration(&self, opened: &Arc<OpenedSlide>) -> Result<SlideCalibration, Problem> {
        if !has_overview(&opened.slide) {
            let detail = format!(
                "{} has no small level, so finding its tissue takes long: run 'tissue' on it",
                opened.material()
            );
            return Err(Problem::new(Code::TooLarge, detail));
        }
        let opened = Arc::clone(opened);
        self.scan_checker
            .run(opened.disk(), move || {
                calibrate(&opened.slide, &opened.memo()).map_err(|error| opened.problem(&error))
            })
            .await?
    }
}
