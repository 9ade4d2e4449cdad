//! Measures the CPU time to decode, render and encode one tile, for each operation that a server performs.
//!
//! ```sh
//! cargo run --release -p microtome-slide --example tile_benchmark -- [slide.svs] [--rounds 20] [--tiles 100]
//! ```
//! Uses a synthetic slide by default. Interleaves the cases and prints the minimum and median over all rounds.
#![allow(clippy::print_stdout, clippy::print_stderr)]

use microtome_slide::{FileSource, Rgb, Slide, deep_zoom::DeepZoom, encode, synthetic};
use rustix::time::{ClockId, clock_gettime};
use std::{hint::black_box, path::PathBuf, sync::Arc, time::Duration};
use zune_jpeg::{
    JpegDecoder,
    zune_core::{bytestream::ZCursor, colorspace::ColorSpace, options::DecoderOptions},
};

const QUALITY: u8 = 85;

type Failure = Box<dyn std::error::Error>;
/// A name, and a function that produces one image for a tile index.
type BenchCase<'a> = (&'static str, Box<dyn Fn(usize) -> Result<usize, Failure> + 'a>);

fn main() -> Result<(), Failure> {
    let (mut path, mut rounds, mut tiles) = (None, 20, 100);
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        let mut number = || arguments.next().and_then(|text| text.parse().ok()).ok_or("expected a number");
        match argument.as_str() {
            "--rounds" => rounds = number()?,
            "--tiles" => tiles = number()?,
            _ => path = Some(PathBuf::from(argument)),
        }
    }
    let folder = tempfile::tempdir()?;
    let path = match path {
        Some(path) => path,
        None => {
            let path = folder.path().join("drawn.svs");
            synthetic::write(&path, &synthetic::Options { width: 8000, height: 6000, seed: 1 }, &mut |_| {})?;
            path
        }
    };
    let source = Arc::new(FileSource::open(path)?);
    let slide = Slide::open(source.clone())?;
    measure(&slide, &TileSample::choose(&slide, &source, tiles)?, rounds)
}

fn measure(slide: &Slide, sample: &TileSample, rounds: usize) -> Result<(), Failure> {
    let level = &slide.levels()[0];
    println!(
        "{} × {} pixels in tiles of {} × {}, {:.1} kB each; µs per image",
        level.width,
        level.height,
        level.tile_width,
        level.tile_height,
        sample.natives.iter().map(Vec::len).sum::<usize>() as f64 / sample.natives.len() as f64 / 1000.0
    );
    let (own, other) = (DeepZoom::new(slide, None, 0), DeepZoom::new(slide, Some(254), 1));
    let pick = |tiles: &[(u32, u32)], index: usize| tiles[index % tiles.len()];
    let native = |index: usize| &sample.natives[index % sample.natives.len()];
    let drawn = |zoom: &DeepZoom, level: usize, (column, row)| zoom.tile(slide, level, column, row);
    let jpeg = |image: &Rgb| Ok(encode::jpeg(image, QUALITY)?.len());
    let (top, between, other_top) = (own.levels() - 1, own.levels() - 2, other.levels() - 1);
    let encoded: Vec<Rgb> = sample
        .overlap_positions
        .iter()
        .take(20)
        .map(|&place| drawn(&other, other_top, place))
        .collect::<Result<_, _>>()?;
    let cases: Vec<BenchCase<'_>> = vec![
        ("a tile", Box::new(|index| Ok(drawn(&own, top, pick(&sample.native_positions, index))?.data.len()))),
        ("a tile, by zune-jpeg", Box::new(|index| zune(native(index)))),
        (
            "between levels, drawn",
            Box::new(|i| Ok(drawn(&own, between, pick(&sample.intermediate_positions, i))?.data.len())),
        ),
        (
            "between levels, as JPEG",
            Box::new(|i| jpeg(&drawn(&own, between, pick(&sample.intermediate_positions, i))?)),
        ),
        ("2 levels up, as JPEG", Box::new(|i| jpeg(&drawn(&other, other_top - 2, pick(&sample.above, i))?))),
        ("254 + 1, drawn", Box::new(|i| Ok(drawn(&other, other_top, pick(&sample.overlap_positions, i))?.data.len()))),
        ("254 + 1, as JPEG", Box::new(|i| jpeg(&drawn(&other, other_top, pick(&sample.overlap_positions, i))?))),
        (
            "1024 × 1024, drawn",
            Box::new(|index| {
                let (x, y) = pick(&sample.corners, index);
                Ok(slide.region(x.into(), y.into(), 0, 1024, 1024)?.data.len())
            }),
        ),
        ("256 × 256 to JPEG", Box::new(|index| jpeg(&encoded[index % encoded.len()]))),
        ("256 × 256, by jpeg-encoder", Box::new(|index| other_jpeg(&encoded[index % encoded.len()]))),
    ];
    let mut times = vec![Vec::new(); cases.len()];
    for round in 0..rounds {
        for ((_, case), times) in cases.iter().zip(&mut times) {
            let start = cpu_time();
            for index in 0..sample.natives.len() {
                black_box(case(round * 7919 + index)?);
            }
            times.push((cpu_time() - start) / sample.natives.len() as u32);
        }
    }
    println!("{:>8} {:>8}", "least", "median");
    for ((name, _), times) in cases.iter().zip(&mut times) {
        times.sort();
        let micros = |time: Duration| time.as_nanos() as f64 / 1000.0;
        println!("{:8.1} {:8.1}  {name}", micros(times[0]), micros(times[times.len() / 2]));
    }
    Ok(())
}

/// Sampled tiles of each kind, in scattered order.
struct TileSample {
    natives: Vec<Vec<u8>>,
    native_positions: Vec<(u32, u32)>,
    intermediate_positions: Vec<(u32, u32)>,
    overlap_positions: Vec<(u32, u32)>,
    above: Vec<(u32, u32)>,
    corners: Vec<(u32, u32)>,
}

impl TileSample {
    /// Samples positions around `count` tissue tiles, taken to be those whose JPEG is at least of median length.
    fn choose(slide: &Slide, source: &FileSource, count: usize) -> Result<Self, Failure> {
        let level = &slide.levels()[0];
        let (side, width, height) = (level.tile_width, level.width as u32, level.height as u32);
        let (columns, rows) = (width / side, height / side);
        let mut tiles = Vec::new();
        for index in 0..u64::from(columns) * u64::from(rows) {
            // A large stride visits every tile, but never two neighbours in a row.
            let index = index * 7_368_787 % (u64::from(columns) * u64::from(rows));
            let (column, row) = ((index % u64::from(columns)) as u32, (index / u64::from(columns)) as u32);
            let mut jpeg = Vec::new();
            if slide.native_tile(source, 0, column, row, &mut jpeg)? {
                tiles.push(((column, row), jpeg));
            }
            if tiles.len() == 4 * count {
                break;
            }
        }
        let mut lens: Vec<usize> = tiles.iter().map(|(_, jpeg)| jpeg.len()).collect();
        lens.sort_unstable();
        let median = lens.get(lens.len() / 2).copied().ok_or("the slide has no JPEG tiles")?;
        tiles.retain(|(_, jpeg)| jpeg.len() >= median);
        tiles.truncate(count);
        let native_positions: Vec<(u32, u32)> = tiles.iter().map(|(place, _)| *place).collect();
        let scaled = |by: u32, of: (u32, u32)| {
            let place = move |&(column, row): &(u32, u32)| {
                ((column * side / by).min(of.0 - 1), (row * side / by).min(of.1 - 1))
            };
            native_positions.iter().map(place).collect::<Vec<_>>()
        };
        Ok(Self {
            natives: tiles.into_iter().map(|(_, jpeg)| jpeg).collect(),
            intermediate_positions: scaled(2 * side, (width / 2 / side, height / 2 / side)),
            overlap_positions: scaled(254, (width / 254, height / 254)),
            above: scaled(4 * 254, (width / 4 / 254, height / 4 / 254)),
            corners: scaled(1, (width.saturating_sub(1024) + 1, height.saturating_sub(1024) + 1)),
            native_positions,
        })
    }
}

fn zune(jpeg: &[u8]) -> Result<usize, Failure> {
    let options = DecoderOptions::default().jpeg_set_out_colorspace(ColorSpace::RGB);
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(jpeg), options);
    Ok(decoder.decode().map_err(|error| format!("{error:?}"))?.len())
}

fn other_jpeg(image: &Rgb) -> Result<usize, Failure> {
    let mut out = Vec::with_capacity(image.data.len() / 8);
    let mut encoder = jpeg_encoder::Encoder::new(&mut out, QUALITY);
    encoder.set_sampling_factor(jpeg_encoder::SamplingFactor::F_2_2);
    encoder.encode(&image.data, image.width as u16, image.height as u16, jpeg_encoder::ColorType::Rgb)?;
    Ok(out.len())
}

fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}
