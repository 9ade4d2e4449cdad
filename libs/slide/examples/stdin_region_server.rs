//! Exposes the reader to other programs: `stdin_region_server FILE` serves one request per line of standard input.
//!
//! ```text
//! info                                        slide metadata as JSON
//! region X Y LEVEL WIDTH HEIGHT               as Slide::region, raw RGB
//! samples X Y LEVEL WIDTH HEIGHT              as Slide::samples, little-endian
//! select IMAGE Z T                            opens another image or plane of the file
//! time_zoom TILE OVERLAP LEVEL COLUMNS ROWS   CPU seconds to draw these Deep Zoom tiles and encode them as JPEG
//! image NAME                                  an associated image, raw RGB
//! zoom TILE OVERLAP                           Deep Zoom levels as JSON; TILE 0 is the slide's own size
//! zoom TILE OVERLAP LEVEL COLUMN ROW          a Deep Zoom tile, raw RGB
//! ```
//!
//! Each response is a line: `ok WIDTH HEIGHT LENGTH` followed by LENGTH bytes, or `error REASON`.

use microtome_slide::{FileSource, Rgb, Selection, Slide, SlideError, deep_zoom::DeepZoom, encode};
use rustix::time::{ClockId, clock_gettime};
use serde_json::{Value, json};
use std::{
    error::Error,
    io::{self, BufRead as _, Write as _},
    str::FromStr,
    sync::Arc,
};

const JPEG_QUALITY: u8 = 85;

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(1).ok_or("usage: stdin_region_server FILE")?;
    let mut slide = open(&path, &Selection::default());
    let mut out = io::BufWriter::new(io::stdout().lock());
    for line in io::stdin().lock().lines() {
        let response = match &mut slide {
            Ok(slide) => respond(slide, &path, &line?).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        match response {
            Ok((width, height, bytes)) => {
                writeln!(out, "ok {width} {height} {}", bytes.len())?;
                out.write_all(&bytes)?;
            }
            Err(error) => writeln!(out, "error {}", error.replace('\n', " "))?,
        }
        out.flush()?;
    }
    Ok(())
}

fn open(path: &str, selection: &Selection) -> Result<Slide, SlideError> {
    Slide::open_selection(Arc::new(FileSource::open(path)?), selection)
}

/// Width, height and payload. The dimensions are 0 for text.
type RegionResponse = (u32, u32, Vec<u8>);

fn respond(slide: &mut Slide, path: &str, line: &str) -> Result<RegionResponse, Box<dyn Error>> {
    let words: Vec<&str> = line.split_whitespace().collect();
    Ok(match words.as_slice() {
        ["info"] => text(&info(slide)),
        ["region", x, y, level, width, height] => {
            pixels(slide.region(x.parse()?, y.parse()?, level.parse()?, width.parse()?, height.parse()?)?)
        }
        ["samples", x, y, level, width, height] => {
            let samples = slide.samples(x.parse()?, y.parse()?, level.parse()?, width.parse()?, height.parse()?)?;
            (samples.width, samples.height, samples.to_le_bytes())
        }
        ["select", image, z, t] => {
            *slide = open(
                path,
                &Selection { image: Some(image.parse()?), z: Some(z.parse()?), t: Some(t.parse()?), channels: None },
            )?;
            text(&info(slide))
        }
        ["time_zoom", side, overlap, level, columns, rows] => {
            let (zoom, start) = (zoom(slide, side, overlap)?, cpu_seconds());
            for row in 0..rows.parse()? {
                for column in 0..columns.parse()? {
                    let tile = zoom.tile(slide, level.parse()?, column, row)?;
                    encode::jpeg(&tile, JPEG_QUALITY)?;
                    tile.done();
                }
            }
            text(&json!(cpu_seconds() - start))
        }
        ["image", name] => pixels(slide.associated_image(name)?),
        ["zoom", side, overlap] => text(&levels(&zoom(slide, side, overlap)?)?),
        ["zoom", side, overlap, level, column, row] => {
            pixels(zoom(slide, side, overlap)?.tile(slide, level.parse()?, column.parse()?, row.parse()?)?)
        }
        _ => return Err(format!("unknown request '{line}'").into()),
    })
}

fn pixels(picture: Rgb) -> RegionResponse {
    (picture.width, picture.height, picture.data)
}

fn text(value: &Value) -> RegionResponse {
    (0, 0, value.to_string().into_bytes())
}

fn info(slide: &Slide) -> Value {
    let level = |level: &microtome_slide::Level| {
        json!({
            "size": [level.width, level.height], "tile": [level.tile_width, level.tile_height],
            "downsample": level.downsample, "compression": level.compression.to_string(),
        })
    };
    json!({
        "vendor": slide.vendor(),
        "levels": slide.levels().iter().map(level).collect::<Vec<_>>(),
        "mpp": slide.mpp(),
        "objective_power": slide.objective_power(),
        "associated": slide.associated().iter().map(|image| (image.name.clone(), json!([image.width, image.height])))
            .collect::<serde_json::Map<_, _>>(),
        "properties": slide.properties(),
    })
}

fn zoom(slide: &Slide, side: &str, overlap: &str) -> Result<DeepZoom, <u32 as FromStr>::Err> {
    let side: u32 = side.parse()?;
    Ok(DeepZoom::new(slide, (side > 0).then_some(side), overlap.parse()?))
}

fn levels(zoom: &DeepZoom) -> Result<Value, SlideError> {
    let level = |level| Ok(json!({ "size": zoom.dimensions(level)?, "tiles": zoom.grid(level)? }));
    let levels: Result<Vec<Value>, SlideError> = (0..zoom.levels()).map(level).collect();
    Ok(json!({ "tile_size": zoom.tile_size(), "levels": levels? }))
}

fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
