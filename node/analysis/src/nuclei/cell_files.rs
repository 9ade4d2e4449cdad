//! Writes each nucleus into a table, and as a GeoJSON feature with the properties of a detection in QuPath.

use super::found::FoundNuclei;
use crate::{
    drawn_region::Region, error::AnalysisError, kind::Analysis, nucleus::Nucleus, output::AnalysisFile,
    request::Request, slide_size::size,
};
use serde_json::{Value, json};
use std::{
    fs::File,
    io::{self, BufWriter, Write as _},
};

const BUFFER_LEN: usize = 256 << 10;

/// A class's name, and its colour as red, green and blue.
pub(crate) type CellClass = (&'static str, [u8; 3]);

/// `first` is a feature that precedes the cells.
pub(crate) fn write_cells(
    analysis: Analysis,
    request: &Request<'_>,
    nuclei: &FoundNuclei,
    first: Option<Value>,
    class_of: impl Fn(&Nucleus) -> CellClass,
) -> Result<Vec<AnalysisFile>, AnalysisError> {
    if !request.parameters.cells {
        return Ok(Vec::new());
    }
    let files = [("cells", "cells.geojson", "application/geo+json"), ("cell-table", "cells.csv", "text/csv")]
        .map(|(output, name, media_type)| AnalysisFile::new(analysis, request.folder, output, name, media_type));
    let create = |file: &AnalysisFile| File::create(&file.path).map(|file| BufWriter::with_capacity(BUFFER_LEN, file));
    let (mut shapes, mut table) = (create(&files[0])?, create(&files[1])?);
    let (area_column, area_title) =
        if request.slide.mpp().is_some() { ("area_um2", "Area µm^2") } else { ("area_px", "Area px^2") };
    let (second_stain, stain_title) = if analysis == Analysis::Ihc { (2, "DAB") } else { (1, "Eosin") };
    let titles = ["X px", "Y px", area_title, "Hematoxylin OD mean", &format!("{stain_title} OD mean")]
        .map(|title| format!("\"{title}\":"));
    let plane = request.region.and_then(Region::plane).map(|plane| format!(",\"plane\":{plane}")).unwrap_or_default();
    let (pixel_area, size) = (
        request.slide.mpp().map_or(1.0, |(x, y)| x * y),
        <[u64; 2]>::from(size(request.slide)).map(|side| side as f64),
    );

    writeln!(table, "x,y,{area_column},haematoxylin,{},class", stain_title.to_lowercase())?;
    let mut separator = if first.is_some() { ",\n" } else { "\n" };
    write!(
        shapes,
        r#"{{"type":"FeatureCollection","features":[{}"#,
        first.map(|first| first.to_string()).unwrap_or_default()
    )?;
    nuclei.for_each(|nucleus| {
        let (outline, [x, y]) = (nucleus.outline(nuclei.view.scale, size), nucleus.position(nuclei.view.scale));
        let (class, [red, green, blue]) = class_of(nucleus);
        write!(
            shapes,
            r#"{}{{"type":"Feature","geometry":{{"type":"Polygon","coordinates":[["#,
            std::mem::replace(&mut separator, ",\n")
        )?;
        for (nth, [x, y]) in outline.iter().chain(&outline[..1]).enumerate() {
            write_number(&mut shapes, if nth == 0 { "[" } else { "],[" }, *x, 1)?;
            write_number(&mut shapes, ",", *y, 1)?;
        }
        write!(shapes, r#"]]]{plane}}},"properties":{{"objectType":"detection","#)?;
        write!(shapes, r#""classification":{{"name":"{class}","color":[{red},{green},{blue}]}},"measurements":"#)?;
        let stain = |nth: usize| (f64::from(nucleus.stains[nth]) / 1e3, 3);
        let values = [(x, 1), (y, 1), (area(&outline) * pixel_area, 1), stain(0), stain(second_stain)];
        for (nth, (value, decimals)) in values.into_iter().enumerate() {
            shapes.write_all(if nth == 0 { b"{" } else { b"," })?;
            write_number(&mut shapes, &titles[nth], value, decimals)?;
            write_number(&mut table, if nth == 0 { "" } else { "," }, value, decimals)?;
        }
        shapes.write_all(b"}}}")?;
        writeln!(table, ",{class}")
    })?;
    shapes.write_all(b"\n]}\n")?;
    shapes.flush()?;
    table.flush()?;
    Ok(files.into())
}

/// A named square, in the plane of the region.
pub(crate) fn square_feature(request: &Request<'_>, name: &str, [x, y]: [f64; 2], side: f64) -> Value {
    let mut geometry = json!({ "type": "Polygon", "coordinates": [[[x, y], [x + side, y], [x + side, y + side], [x, y + side], [x, y]]] });
    if let Some(plane) = request.region.and_then(Region::plane) {
        geometry["plane"] = plane;
    }
    json!({ "type": "Feature", "geometry": geometry, "properties": { "objectType": "annotation", "name": name } })
}

fn area(outline: &[[f64; 2]]) -> f64 {
    outline
        .iter()
        .zip(outline.iter().cycle().skip(1))
        .map(|(from, to)| (from[0] - to[0]) * (from[1] + to[1]))
        .sum::<f64>()
        .abs()
        / 2.0
}

/// Writes a number that is not negative. A slide has hundreds of millions of them, which is too many for `write!`.
fn write_number(to: &mut BufWriter<File>, prefix: &str, value: f64, decimals: u8) -> io::Result<()> {
    let (mut rest, mut text) = ((value * f64::from(10_u32.pow(decimals.into())) + 0.5) as u64, [b'.'; 24]);
    let (point, mut at) = (text.len() - 1 - usize::from(decimals), text.len());
    while rest > 0 || at >= point {
        at -= 1;
        if at != point {
            (text[at], rest) = (b'0' + (rest % 10) as u8, rest / 10);
        }
    }
    to.write_all(prefix.as_bytes())?;
    to.write_all(&text[at..])
}
