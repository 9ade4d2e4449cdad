//! The output of an analysis: a JSON result and three files.

mod overlay;

pub(crate) use overlay::{ClassOpacity, LegendClass, overlay};

use crate::{Analysis, counter_grid::TableRegion};
use serde::Serialize;
use serde_json::Value;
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
    /// The overlay image, the summary and the table.
    pub files: Vec<AnalysisFile>,
}

/// A file that was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnalysisFile {
    /// Name of the output: `mask`, `overlay`, `summary` or `table`.
    pub output: &'static str,
    /// Appended to the slide's name to name the file, for example `tissue mask.png`.
    pub name_suffix: &'static str,
    /// Its media type.
    pub media_type: &'static str,
    /// Path of the file.
    pub path: PathBuf,
}

/// Dimensions of an image that covers the whole slide.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(crate) struct OverlayShape {
    /// Width in its own pixels.
    pub(crate) width: u32,
    /// Height in its own pixels.
    pub(crate) height: u32,
    /// Width of one image pixel in level-0 pixels.
    pub(crate) downsample: f64,
}

/// Outputs that have not been written yet.
#[derive(Debug)]
pub(crate) struct RenderedOutputs {
    pub(crate) analysis: Analysis,
    /// A JSON object. Null fields are omitted.
    pub(crate) result: Value,
    /// A PNG.
    pub(crate) image: Vec<u8>,
    /// CSV.
    pub(crate) table: String,
}

impl RenderedOutputs {
    pub(crate) fn write(mut self, folder: &Path) -> io::Result<AnalysisOutput> {
        if let Value::Object(result) = &mut self.result {
            result.retain(|_, value| !value.is_null());
        }
        let [image, summary, table] = match self.analysis {
            Analysis::Tissue => ["tissue mask.png", "tissue summary.json", "tissue table.csv"],
            Analysis::Stain => ["stain overlay.png", "stain summary.json", "stain table.csv"],
            Analysis::Focus => ["focus overlay.png", "focus summary.json", "focus table.csv"],
            Analysis::Nuclei => ["nuclei overlay.png", "nuclei summary.json", "nuclei table.csv"],
        };
        let write = |output, name_suffix, name: &str, media_type, bytes: &[u8]| {
            let path = folder.join(name);
            std::fs::write(&path, bytes)?;
            Ok::<_, io::Error>(AnalysisFile { output, name_suffix, media_type, path })
        };
        let files = vec![
            match self.analysis {
                Analysis::Tissue => write("mask", image, "mask.png", "image/png", &self.image)?,
                _ => write("overlay", image, "overlay.png", "image/png", &self.image)?,
            },
            write("summary", summary, "summary.json", "application/json", &serde_json::to_vec_pretty(&self.result)?)?,
            write("table", table, "table.csv", "text/csv", self.table.as_bytes())?,
        ];
        Ok(AnalysisOutput { result: self.result, files })
    }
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
