//! What an analysis is asked to do.

use crate::{
    calibration::{Calibration, CalibrationMemo},
    damage,
    drawn_region::Region,
    error::AnalysisError,
    nucleus::Nucleus,
};
use microtome_slide::Slide;
use serde::Deserialize;
use std::{
    ops::ControlFlow,
    path::Path,
    sync::{Arc, OnceLock},
};

/// The same for all shards of a run and for their merge, except for the folder.
#[derive(Debug)]
pub struct Request<'a> {
    /// The slide, in the plane of the region.
    pub slide: &'a Slide,
    /// `None` for all tissue.
    pub region: Option<&'a Region>,
    /// The run's parameters.
    pub parameters: Parameters,
    /// For temporary files and outputs.
    pub folder: &'a Path,
    /// What earlier work has found out about the slide.
    pub memo: Arc<CalibrationMemo>,
    calibration: OnceLock<Calibration>,
}

impl<'a> Request<'a> {
    /// All tissue, with the default parameters.
    pub fn new(slide: &'a Slide, folder: &'a Path) -> Self {
        Self {
            slide,
            region: None,
            parameters: Parameters::default(),
            folder,
            memo: Arc::default(),
            calibration: OnceLock::new(),
        }
    }

    /// Finds the calibration once. Fails at a damaged tile in what is analysed, because the figures would lack a part.
    pub(crate) fn calibrate(
        &self,
        step: &mut dyn FnMut(f64) -> ControlFlow<()>,
    ) -> Result<&Calibration, AnalysisError> {
        if let Some(known) = self.calibration.get() {
            return Ok(known);
        }
        let found = self.memo.calibrate(self.slide, self.region, step)?;
        if let Some(first) = found.unreadable.first() {
            return Err(damage::error_in(self.slide, first.level, first.area).into());
        }
        Ok(self.calibration.get_or_init(|| found))
    }

    pub(crate) fn calibration(&self) -> Result<&Calibration, AnalysisError> {
        self.calibrate(&mut |_| ControlFlow::Continue(()))
    }
}

/// The parameters of `nuclei` and `ihc`.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(default)]
pub struct Parameters {
    /// Whether each nucleus is written.
    pub cells: bool,
    /// The least optical density of a positive nucleus.
    pub dab_weak: f64,
    /// The same for the intensity 2+.
    pub dab_moderate: f64,
    /// The same for the intensity 3+.
    pub dab_strong: f64,
    /// The area of the hot spot.
    pub hot_spot_mm2: f64,
    /// The fewest nuclei of a hot spot. JSON Schema takes `100.0` as an integer too.
    pub hot_spot_cells: f64,
}

impl Parameters {
    /// From 0 for a negative nucleus to 3.
    pub(crate) fn intensity(&self, nucleus: &Nucleus) -> usize {
        [self.dab_weak, self.dab_moderate, self.dab_strong].iter().take_while(|least| nucleus.dab() >= **least).count()
    }
}

impl Default for Parameters {
    fn default() -> Self {
        Self {
            cells: true,
            dab_weak: 0.2,
            dab_moderate: 0.4,
            dab_strong: 0.6,
            hot_spot_mm2: 0.2,
            hot_spot_cells: 200.0,
        }
    }
}
