//! The output of an analysis: a JSON result and files.

mod overlay;

pub(crate) use overlay::{ClassOpacity, LegendClass, OverlayShape, overlay};

use crate::{
    calibration::{Background, Surface},
    counter_grid::TableRegion,
    error::AnalysisError,
    kind::{Analysis, VERSION},
    request::Request,
    scaled_slide::ScaledSlide,
};
use serde_json::{Value, json};
use std::{
    fmt::Write as _,
    io,
    path::{Path, PathBuf},
};

/// The output of an analysis.
#[derive(Debug, Clone, PartialEq)]
pub struct AnalysisOutput {
    /// A small JSON object shown by the API and the viewer. The `summary` file has the same content.
    pub result: Value,
    /// The overlay image, the summary, the table and any files of cells.
    pub files: Vec<AnalysisFile>,
}

/// A file that was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnalysisFile {
    /// Name of the output: `mask`, `overlay`, `summary`, `table`, `cells` or `cell-table`.
    pub output: &'static str,
    /// Appended to the slide's name to name the file, for example `tissue mask.png`.
    pub name_suffix: String,
    /// Its media type.
    pub media_type: &'static str,
    /// Path of the file.
    pub path: PathBuf,
}

impl AnalysisFile {
    pub(crate) fn new(
        analysis: Analysis,
        folder: &Path,
        output: &'static str,
        name: &str,
        media_type: &'static str,
    ) -> Self {
        Self { output, name_suffix: format!("{} {name}", analysis.name()), media_type, path: folder.join(name) }
    }
}

/// Outputs that have not been written yet.
#[derive(Debug)]
pub(crate) struct RenderedOutputs {
    /// A JSON object. Null fields are omitted.
    pub(crate) result: Value,
    /// A PNG.
    pub(crate) image: Vec<u8>,
    /// CSV.
    pub(crate) table: String,
    /// A few places in what was measured, in pixels of level 0.
    pub(crate) places: Vec<[u64; 2]>,
    /// What the analysis itself has noticed.
    pub(crate) doubts: Vec<&'static str>,
    /// These are written already.
    pub(crate) cell_files: Vec<AnalysisFile>,
}

impl RenderedOutputs {
    pub(crate) fn write(mut self, analysis: Analysis, folder: &Path) -> io::Result<AnalysisOutput> {
        if let Value::Object(result) = &mut self.result {
            result.retain(|_, value| !value.is_null());
        }
        let write = |output, extension: &str, media_type, bytes: &[u8]| {
            let file = AnalysisFile::new(analysis, folder, output, &format!("{output}.{extension}"), media_type);
            std::fs::write(&file.path, bytes).map(|()| file)
        };
        let mut files = vec![
            write(if analysis == Analysis::Tissue { "mask" } else { "overlay" }, "png", "image/png", &self.image)?,
            write("summary", "json", "application/json", &serde_json::to_vec_pretty(&self.result)?)?,
            write("table", "csv", "text/csv", self.table.as_bytes())?,
        ];
        files.extend(self.cell_files);
        Ok(AnalysisOutput { result: self.result, files })
    }
}

/// Says what the figures rest on, so that results can be compared. Without a `view`, they rest on the calibration's mask.
pub(crate) fn method(request: &Request<'_>, view: Option<&ScaledSlide>) -> Result<Value, AnalysisError> {
    let calibration = request.calibration()?;
    let size = calibration.pixel_size;
    let scale = view.map_or(calibration.mask.scale, |view| view.scale[0]);
    let [red, green, blue] = calibration.glass;
    Ok(json!({
        "version": VERSION,
        "pixel_um": rounded(size.mean(), 6),
        "pixel_size_source": size.source.name(),
        "resolution_um": rounded(scale * size.um[0], 2),
        "glass": format!("#{red:02x}{green:02x}{blue:02x}"),
        "glass_found": calibration.overview.background == Background::Glass,
        "glass_is_bare": calibration.overview.background == Background::Glass && calibration.overview.has_bare_glass,
        "ink_mm2": rounded(calibration.mm2(Surface::Ink), 4),
        "debris_mm2": rounded(calibration.mm2(Surface::Debris), 4),
        "fat_mm2": rounded(calibration.mm2(Surface::Fat), 4),
        "glass_mm2": rounded(calibration.mm2(Surface::Glass), 4),
    }))
}

/// To two decimal places. `None` if there is no whole.
pub(crate) fn percent(part: u64, all: u64) -> Option<f64> {
    (all > 0).then(|| rounded(100.0 * part as f64 / all as f64, 2))
}

/// Rounds to `decimals` decimal places.
pub(crate) fn rounded(value: f64, decimals: i32) -> f64 {
    let factor = 10_f64.powi(decimals);
    (value * factor).round() / factor
}

/// Builds a CSV table with one row per region: its position, then its `values`. `None` gives an empty field.
pub(crate) fn table<const N: usize>(
    names: [&str; N],
    regions: impl Iterator<Item = TableRegion>,
    values: impl Fn(&TableRegion) -> [Option<f64>; N],
) -> String {
    let mut table = "x,y,width,height".to_owned();
    names.iter().for_each(|name| table.extend([",", name]));
    table.push('\n');
    for region in regions {
        let TableRegion { x, y, .. } = &region;
        // Writing to a `String` cannot fail.
        let _ = write!(table, "{},{},{},{}", x.start, y.start, x.end - x.start, y.end - y.start);
        for number in values(&region) {
            let _ = match number {
                Some(number) => write!(table, ",{}", rounded(number, 4)),
                None => write!(table, ","),
            };
        }
        table.push('\n');
    }
    table
}
