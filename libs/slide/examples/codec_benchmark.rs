//! Prints the CPU milliseconds per tile of the codecs that are written in Rust, for `bench/peers/tile_codecs.py`.
//!
//! The arguments are a slide with JPEG 2000 tiles, and its first tiles of level 0 as files.
#![allow(clippy::print_stdout)]

use hayro_jpeg2000::{DecodeSettings, DecoderContext, Image};
use jpeg_encoder::{ColorType, Encoder, SamplingFactor};
use microtome_slide::{FileSource, Slide, encode};
use rustix::time::{ClockId, clock_gettime};
use std::{env, fs, hint::black_box, sync::Arc};

const QUALITY: u8 = 85;
const REPETITIONS: usize = 10;

type Failure = Box<dyn std::error::Error>;

fn main() -> Result<(), Failure> {
    let slide = Slide::open(Arc::new(FileSource::open(env::args().nth(1).ok_or("expected a slide")?)?))?;
    let streams = env::args().skip(2).map(fs::read).collect::<Result<Vec<_>, _>>()?;
    let columns = slide.levels()[0].width.div_ceil(slide.levels()[0].tile_width.into()) as usize;
    let tile = |index: usize| slide.tile(0, (index % columns) as u32, (index / columns) as u32);
    let images = (0..streams.len()).map(tile).collect::<Result<Vec<_>, _>>()?;
    let measure = |name: &str, work: &dyn Fn(usize) -> Result<Vec<u8>, Failure>| {
        let (start, count) = (cpu_ms(), REPETITIONS * streams.len());
        (0..count).try_for_each(|index| black_box(work(index % streams.len())).map(drop))?;
        println!("{name}={}", (cpu_ms() - start) / count as f64);
        Ok::<_, Failure>(())
    };
    measure("decode: Microtome", &|index| Ok(tile(index)?.data))?;
    measure("decode: hayro-jpeg2000", &|index| {
        Ok(Image::new(&streams[index], &DecodeSettings::default())?.decode(&mut DecoderContext::default())?.data_u8())
    })?;
    measure("encode: Microtome", &|index| Ok(encode::jpeg(&images[index], QUALITY)?))?;
    measure("encode: jpeg-encoder", &|index| {
        let (image, mut jpeg) = (&images[index], Vec::new());
        let mut encoder = Encoder::new(&mut jpeg, QUALITY);
        encoder.set_sampling_factor(SamplingFactor::F_2_2);
        encoder.encode(&image.data, image.width as u16, image.height as u16, ColorType::Rgb)?;
        Ok(jpeg)
    })
}

fn cpu_ms() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 * 1e3 + time.tv_nsec as f64 / 1e6
}
