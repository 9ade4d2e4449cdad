//! Test images, comparisons and encoding helpers.

use jpeg_encoder::{ColorType, Encoder, SamplingFactor};
use microtome_slide::{Rgb, Slide};
use std::sync::Arc;

/// Generates an image in which neighbouring pixels differ, but which is smooth enough for JPEG.
pub fn picture(width: u32, height: u32) -> Rgb {
    let wave = |len: u32, period: f64| -> Vec<u8> {
        (0..len).map(|at| (127.0 + 100.0 * (f64::from(at) / period).sin()) as u8).collect()
    };
    let reds = wave(width, 9.0);
    let blues = wave(width + 2 * height, 17.0);
    let mut data = Vec::with_capacity(3 * width as usize * height as usize);
    for (y, green) in wave(height, 11.0).into_iter().enumerate() {
        for (red, blue) in reds.iter().zip(&blues[2 * y..]) {
            data.extend([*red, green, *blue]);
        }
    }
    Rgb { width, height, data }
}

/// Downscales by an integer factor with a box filter, rounding the size down.
pub fn downscaled(picture: &Rgb, by: u32) -> Rgb {
    let (width, height) = (picture.width / by, picture.height / by);
    let mut data = Vec::new();
    for y in 0..height {
        for x in 0..width {
            let mut sums = [0_u32; 3];
            for row in y * by..(y + 1) * by {
                for column in x * by..(x + 1) * by {
                    for (sum, sample) in sums.iter_mut().zip(at(picture, column, row)) {
                        *sum += u32::from(sample);
                    }
                }
            }
            data.extend(sums.map(|sum| ((sum + by * by / 2) / (by * by)) as u8));
        }
    }
    Rgb { width, height, data }
}

pub fn at(picture: &Rgb, x: u32, y: u32) -> [u8; 3] {
    let start = (y as usize * picture.width as usize + x as usize) * 3;
    picture.data[start..start + 3].try_into().unwrap()
}

/// Returns the mean absolute difference between two images of equal size.
pub fn difference(a: &Rgb, b: &Rgb) -> f64 {
    assert_eq!((a.width, a.height), (b.width, b.height));
    let sum: u64 = a.data.iter().zip(&b.data).map(|(a, b)| u64::from(a.abs_diff(*b))).sum();
    sum as f64 / a.data.len() as f64
}

/// Returns the largest sample difference between two images of equal size.
pub fn max_difference(a: &Rgb, b: &Rgb) -> u8 {
    assert_eq!((a.width, a.height), (b.width, b.height));
    a.data.iter().zip(&b.data).map(|(a, b)| a.abs_diff(*b)).max().unwrap_or(0)
}

/// A JPEG of RGB components, or of YCbCr 4:2:0, with JFIF's marker.
pub fn jpeg(picture: &Rgb, ycbcr: bool) -> Vec<u8> {
    let mut out = Vec::new();
    let mut encoder = Encoder::new(&mut out, 92);
    encoder.set_sampling_factor(if ycbcr { SamplingFactor::F_2_2 } else { SamplingFactor::F_1_1 });
    // Declaring the input as YCbCr stops the encoder from converting it.
    let color = if ycbcr { ColorType::Rgb } else { ColorType::Ycbcr };
    encoder.encode(&picture.data, picture.width as u16, picture.height as u16, color).unwrap();
    out
}

/// A tile as Aperio's scanners write it: the shared tables, and a JPEG without tables and APPn markers.
pub fn jpeg_tile(picture: &Rgb, ycbcr: bool) -> (Vec<u8>, Vec<u8>) {
    split(&jpeg(picture, ycbcr))
}

/// Like [`jpeg_tile`], for a single channel.
pub fn jpeg_plane(picture: &Rgb, channel: usize) -> (Vec<u8>, Vec<u8>) {
    let samples: Vec<u8> = picture.data.iter().copied().skip(channel).step_by(3).collect();
    let mut out = Vec::new();
    let encoder = Encoder::new(&mut out, 92);
    encoder.encode(&samples, picture.width as u16, picture.height as u16, ColorType::Luma).unwrap();
    split(&out)
}

/// Encodes a lossless WebP.
pub fn webp(picture: &Rgb) -> Vec<u8> {
    let mut out = Vec::new();
    let encoder = image_webp::WebPEncoder::new(&mut out);
    encoder.encode(&picture.data, picture.width, picture.height, image_webp::ColorType::Rgb8).unwrap();
    out
}

/// The tables of a JPEG from SOI to EOI, and the JPEG without them.
fn split(jpeg: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let (mut tables, mut body, mut at) = (vec![0xff, 0xd8], vec![0xff, 0xd8], 2);
    loop {
        let (marker, len) = (jpeg[at + 1], 2 + usize::from(u16::from_be_bytes([jpeg[at + 2], jpeg[at + 3]])));
        let segment = &jpeg[at..at + len];
        match marker {
            0xdb | 0xc4 => tables.extend(segment),
            0xe0..=0xef | 0xfe => {}
            0xda => {
                tables.extend([0xff, 0xd9]);
                body.extend(&jpeg[at..]);
                return (tables, body);
            }
            _ => body.extend(segment),
        }
        at += len;
    }
}

/// Decodes a JPEG with this crate as a standalone image, as a reference for partial decoding.
pub fn read_jpeg(bytes: &[u8]) -> Rgb {
    let slide = Slide::open(Arc::new(bytes.to_vec())).unwrap();
    let level = &slide.levels()[0];
    slide.region(0, 0, 0, level.width as u32, level.height as u32).unwrap()
}

/// Returns true if two images differ no more than two JPEG decoders can, through rounding and chroma upsampling.
pub fn nearly_equal(a: &Rgb, b: &Rgb) -> bool {
    max_difference(a, b) <= 8 && difference(a, b) < 0.5
}

/// Decodes a JPEG with an independent decoder, as a browser would.
pub fn decode_jpeg(bytes: &[u8]) -> Rgb {
    use zune_jpeg::zune_core::{bytestream::ZCursor, colorspace::ColorSpace, options::DecoderOptions};
    let options = DecoderOptions::default().jpeg_set_out_colorspace(ColorSpace::RGB);
    let mut decoder = zune_jpeg::JpegDecoder::new_with_options(ZCursor::new(bytes), options);
    let data = decoder.decode().unwrap();
    let (width, height) = decoder.dimensions().unwrap();
    Rgb { width: width as u32, height: height as u32, data }
}

pub fn decode_png(bytes: &[u8]) -> Rgb {
    let image = image::load_from_memory(bytes).unwrap().to_rgb8();
    Rgb { width: image.width(), height: image.height(), data: image.into_raw() }
}

/// The samples of the images in `files/`, which have 40 × 24 pixels.
pub fn pattern(width: u32, height: u32, count: u32, bits: u32) -> Vec<u16> {
    let value = |x: u32, y: u32, sample: u32| match (x / 8 + y / 4) % 3 {
        0 => 40 * sample,
        _ => x * 3 + y * y + sample * 50 + x * y * 7919 % 23 * (y % 3).pow(5),
    };
    let samples = (0..width * height * count).map(|nth| value(nth / count % width, nth / count / width, nth % count));
    samples.map(|value| (value * if bits == 8 { 1 } else { 13 } % (1 << bits)) as u16).collect()
}

pub fn whole_level(slide: &Slide, level: usize) -> Rgb {
    slide.region(0, 0, level, slide.levels()[level].width as u32, slide.levels()[level].height as u32).unwrap()
}

/// Returns the stored values of level 0.
pub fn all_samples(slide: &Slide) -> Vec<u16> {
    slide.samples(0, 0, 0, slide.levels()[0].width as u32, slide.levels()[0].height as u32).unwrap().data
}

pub fn little_endian(samples: &[u16]) -> Vec<u8> {
    samples.iter().flat_map(|sample| sample.to_le_bytes()).collect()
}

/// Encodes an image whose width is a multiple of 4, so that rows need no padding.
pub fn bmp(image: &Rgb) -> Vec<u8> {
    let fields = [
        54 + image.data.len() as u32,
        0,
        54,
        40,
        image.width,
        image.height,
        24 << 16 | 1,
        0,
        image.data.len() as u32,
        0,
        0,
        0,
        0,
    ];
    let rows = image.data.chunks(3 * image.width as usize).rev();
    let pixels = rows.flat_map(|row| row.chunks(3).flat_map(|pixel| [pixel[2], pixel[1], pixel[0]]));
    b"BM".iter().copied().chain(fields.into_iter().flat_map(u32::to_le_bytes)).chain(pixels).collect()
}
