//! JPEG, PNG and TIFF encoding.

mod jpeg;
mod tiff;

pub(crate) use jpeg::{SUBPIXELS, encode_ycbcr as jpeg_of_ycbcr};
pub use tiff::tiff_samples;

use crate::{Rgb, Samples, SlideError, error::Result, jpeg::APP14_RGB};
use image::{
    ExtendedColorType, ImageEncoder,
    codecs::png::{CompressionType, FilterType, PngEncoder},
};
use jpeg_encoder::{Encoder, ImageBuffer, JpegColorType, QuantizationTableType, SamplingFactor};

/// Encodes a baseline JPEG in YCbCr 4:2:0. `quality` is on libjpeg's scale of 1 to 100.
///
/// # Errors
/// `TooLarge` if the width or height exceeds 65,535 pixels. `Unsupported` if the image is empty.
pub fn jpeg(image: &Rgb, quality: u8) -> Result<Vec<u8>> {
    jpeg_size(image).map(|_| jpeg::encode(image, quality))
}

/// Encodes a baseline JPEG whose components are red, green and blue, like Aperio's tiles.
///
/// # Errors
/// As [`jpeg()`].
pub fn jpeg_in_rgb(image: &Rgb, quality: u8) -> Result<Vec<u8>> {
    const JFIF_SEGMENT: std::ops::Range<usize> = 2..20;
    let ((width, height), mut out) = (jpeg_size(image)?, Vec::new());
    let mut encoder = Encoder::new(&mut out, quality);
    encoder.set_sampling_factor(SamplingFactor::F_1_1);
    encoder.set_quantization_tables(QuantizationTableType::Flat, QuantizationTableType::Flat);
    // `encode` would be compiled for each of its eleven pixel formats.
    encoder
        .encode_image(UnconvertedRgb { data: &image.data, width, height })
        .map_err(|error| SlideError::Unsupported(error.to_string()))?;
    out.splice(JFIF_SEGMENT, APP14_RGB.iter().copied());
    Ok(out)
}

/// The encoder leaves samples as they are if it takes them for YCbCr.
struct UnconvertedRgb<'a> {
    data: &'a [u8],
    width: u16,
    height: u16,
}

impl ImageBuffer for UnconvertedRgb<'_> {
    fn get_jpeg_color_type(&self) -> JpegColorType {
        JpegColorType::Ycbcr
    }

    fn width(&self) -> u16 {
        self.width
    }

    fn height(&self) -> u16 {
        self.height
    }

    fn fill_buffers(&self, y: u16, buffers: &mut [Vec<u8>; 4]) {
        let row_len = usize::from(self.width) * 3;
        let row = &self.data[usize::from(y) * row_len..][..row_len];
        for (channel, buffer) in buffers[..3].iter_mut().enumerate() {
            buffer.extend(row.chunks_exact(3).map(|pixel| pixel[channel]));
        }
    }
}

fn jpeg_size(image: &Rgb) -> Result<(u16, u16)> {
    let side = |side: u32| {
        u16::try_from(side)
            .map_err(|_| SlideError::TooLarge(format!("JPEG dimensions are limited to 65535 pixels, got {side}")))
    };
    let (width, height) = (side(image.width)?, side(image.height)?);
    if width == 0 || height == 0 || image.data.len() != usize::from(width) * usize::from(height) * 3 {
        return Err(SlideError::Unsupported(format!(
            "a JPEG of {width} × {height} pixels: the buffer has {} bytes",
            image.data.len()
        )));
    }
    Ok((width, height))
}

/// Encodes a PNG, favouring speed over size.
///
/// # Errors
/// `Unsupported` if the image is empty.
pub fn png(image: &Rgb) -> Result<Vec<u8>> {
    write_png(image.width, image.height, &image.data, ExtendedColorType::Rgb8)
}

/// Encodes `width * height` bytes as a greyscale PNG, typically a mask.
///
/// # Errors
/// `Unsupported` if `gray` has a different length or the image is empty.
pub fn png_gray(width: u32, height: u32, gray: &[u8]) -> Result<Vec<u8>> {
    write_png(width, height, gray, ExtendedColorType::L8)
}

/// Encodes one or three samples per pixel as a 16-bit PNG.
///
/// # Errors
/// `Unsupported` for another number of samples, or if the image is empty.
pub fn png_samples(image: &Samples) -> Result<Vec<u8>> {
    let color = match image.count {
        1 => ExtendedColorType::L16,
        3 => ExtendedColorType::Rgb16,
        count => return Err(SlideError::Unsupported(format!("a PNG of {count} channels; select one or three"))),
    };
    let bytes: Vec<u8> = image.data.iter().flat_map(|sample| sample.to_ne_bytes()).collect();
    write_png(image.width, image.height, &bytes, color)
}

fn write_png(width: u32, height: u32, data: &[u8], color: ExtendedColorType) -> Result<Vec<u8>> {
    let unsupported = |why: &str| SlideError::Unsupported(format!("a PNG of {width} × {height} pixels: {why}"));
    if u64::from(width) * u64::from(height) * u64::from(color.bits_per_pixel() / 8) != data.len() as u64 {
        return Err(unsupported(&format!("the buffer has {} bytes", data.len())));
    }
    let mut out = Vec::with_capacity(data.len() / 2 + 1024);
    PngEncoder::new_with_quality(&mut out, CompressionType::Fast, FilterType::Adaptive)
        .write_image(data, width, height, color)
        .map_err(|error| unsupported(&error.to_string()))?;
    Ok(out)
}
