//! Keeps what calibrating a slide has found, so that each part of it is read once.

use super::{
    block,
    findings::Calibration,
    mask::{BLOCK_CELLS, Block, Mask},
    overview::Overview,
    reading::Window,
    scales,
};
use crate::{drawn_region::Region, error::AnalysisError, scaled_slide::ScaledSlide, sharding};
use microtome_slide::{Slide, SlideError};
use std::{
    ops::ControlFlow,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
};

/// The share of the progress that the overview gets.
const OVERVIEW_FRACTION: f64 = 0.2;
/// Analyses read so many cells beyond a region.
const REGION_MARGIN: u32 = 16;

/// Belongs to one slide, in one plane and with one pixel size. Threads can share it.
#[derive(Debug, Default)]
pub struct CalibrationMemo {
    survey: OnceLock<Survey>,
    len_in_memory: AtomicUsize,
}

#[derive(Debug)]
struct Survey {
    overview: Arc<Overview>,
    /// Row by row. `None` is surely glass.
    blocks: Vec<Option<OccupiedBlock>>,
}

#[derive(Debug)]
struct OccupiedBlock {
    window: Window,
    found: Mutex<Option<Arc<Block>>>,
}

impl CalibrationMemo {
    /// The bytes that it has taken so far.
    pub fn len_in_memory(&self) -> usize {
        self.len_in_memory.load(Ordering::Relaxed)
    }

    /// The calibration of the whole slide.
    ///
    /// # Errors
    /// Fails if the disk does. Damaged tiles are marked instead.
    pub fn calibration(&self, slide: &Slide) -> Result<Calibration, SlideError> {
        match self.calibrate(slide, None, &mut |_| ControlFlow::Continue(())) {
            Ok(found) => Ok(found),
            Err(AnalysisError::Slide(error)) => Err(error),
            Err(other) => Err(std::io::Error::other(other).into()),
        }
    }

    /// Reads only the blocks that a region touches. What else is known does not change the result.
    pub(crate) fn calibrate(
        &self,
        slide: &Slide,
        region: Option<&Region>,
        step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    ) -> Result<Calibration, AnalysisError> {
        let survey = self.survey(slide, &mut |done| step(OVERVIEW_FRACTION * done))?;
        let view = scales::of_cells(slide);
        let wanted = |nth: usize| survey.blocks[nth].as_ref().filter(|block| touches(region, &view, &block.window));
        let costs: Vec<_> = (0..survey.blocks.len())
            .map(|nth| wanted(nth).map_or(0, |block| (block.window[0].len() * block.window[1].len()) as u64))
            .collect();
        let mut step = |done: f64| step(OVERVIEW_FRACTION + (1.0 - OVERVIEW_FRACTION) * done);
        let blocks = sharding::map_blocks(0..costs.len(), &costs, &mut step, || {
            |nth| match wanted(nth) {
                Some(block) => Ok(Some(self.block(slide, &survey.overview, &view, block)?)),
                None => Ok(None),
            }
        })?;
        Ok(Calibration::new(slide, region, Arc::clone(&survey.overview), Mask::new(slide, &view, blocks))?)
    }

    /// Holds no lock, because `step` blocks while a run is paused.
    fn survey(&self, slide: &Slide, step: &mut dyn FnMut(f64) -> ControlFlow<()>) -> Result<&Survey, AnalysisError> {
        if let Some(known) = self.survey.get() {
            return Ok(known);
        }
        let overview = Overview::read(slide, step)?;
        let view = scales::of_cells(slide);
        let mut blocks = Vec::new();
        for y in (0..view.height).step_by(BLOCK_CELLS as usize) {
            for x in (0..view.width).step_by(BLOCK_CELLS as usize) {
                let whole = [x..view.width.min(x + BLOCK_CELLS), y..view.height.min(y + BLOCK_CELLS)];
                let part = overview.occupied_part(&view, &whole);
                blocks.push(part.map(|window| OccupiedBlock { window, found: Mutex::default() }));
            }
        }
        Ok(self.survey.get_or_init(|| {
            self.len_in_memory.fetch_add(overview.len_in_memory(), Ordering::Relaxed);
            Survey { overview: Arc::new(overview), blocks }
        }))
    }

    fn block(
        &self,
        slide: &Slide,
        overview: &Overview,
        view: &ScaledSlide,
        wanted: &OccupiedBlock,
    ) -> Result<Arc<Block>, SlideError> {
        let mut found = wanted.found.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = &*found {
            return Ok(Arc::clone(known));
        }
        let block = Arc::new(block::find(slide, overview, view, &wanted.window)?);
        self.len_in_memory.fetch_add(block.surfaces.values.len(), Ordering::Relaxed);
        *found = Some(Arc::clone(&block));
        Ok(block)
    }
}

fn touches(region: Option<&Region>, view: &ScaledSlide, window: &Window) -> bool {
    let Some(region) = region else { return true };
    let [x, y] = [0, 1].map(|axis| {
        let start = view.on_slide(axis, window[axis].start.saturating_sub(REGION_MARGIN));
        start..view.on_slide(axis, window[axis].end + REGION_MARGIN)
    });
    region.may_overlap(&x, &y)
}
