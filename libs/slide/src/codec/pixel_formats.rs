//! Pixel formats and their conversion to 8-bit RGB. The arithmetic matches libtiff, so lossless files give identical
//! pixels.

use super::{TileSize, YCbCr};
use crate::tiff::ByteOrder;

/// Colour model of a pixel's leading samples.
#[derive(Debug)]
pub(crate) enum ColorModel {
    /// One sample, 0 is black.
    Grey,
    /// One sample, 0 is white.
    GreyInverted,
    /// Red, green, blue.
    Rgb,
    /// One sample that indexes this palette. Indices out of range are black.
    Palette(Box<[[u8; 3]]>),
    YCbCr(Box<YCbCr>),
    /// Cyan, magenta, yellow, black; 0 is no ink.
    Cmyk,
}

impl ColorModel {
    /// Returns the number of colour samples.
    pub(crate) fn count(&self) -> usize {
        match self {
            Self::Grey | Self::GreyInverted | Self::Palette(_) => 1,
            Self::Rgb | Self::YCbCr(_) => 3,
            Self::Cmyk => 4,
        }
    }
}

/// Meaning of the sample that follows the colour samples.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Alpha {
    /// Absent or unrelated to colour.
    Ignored,
    /// Premultiplied alpha.
    Associated,
    /// Straight alpha.
    Unassociated,
}

#[derive(Debug)]
pub(crate) struct PixelFormat {
    /// Samples per pixel. At least the number of colour and alpha samples.
    pub(crate) count: usize,
    /// Bits per sample: 1, 2, 4, 8, 12 or 16.
    pub(crate) bits: u32,
    /// Byte order of 16-bit samples.
    pub(crate) order: ByteOrder,
    pub(crate) color: ColorModel,
    pub(crate) alpha: Alpha,
}

impl PixelFormat {
    /// Returns the uncompressed length in bytes for `count` samples per pixel. Rows are byte-aligned.
    pub(super) fn raw_len(&self, size: TileSize, count: usize) -> usize {
        match &self.color {
            ColorModel::YCbCr(ycbcr) if ycbcr.is_subsampled() => ycbcr.raw_len(size),
            _ => (size.width * count * self.bits as usize).div_ceil(8) * size.height,
        }
    }

    /// Converts stored samples to RGB.
    pub(super) fn rgb(&self, raw: Vec<u8>, size: TileSize) -> Vec<u8> {
        match &self.color {
            ColorModel::YCbCr(ycbcr) if ycbcr.is_subsampled() => ycbcr.subsampled_to_rgb(&raw, size),
            _ => self.rgb_of_8(self.narrowed(raw, size, self.count), self.count),
        }
    }

    /// Interleaves [`used_count`](Self::used_count) 8-bit planes of equal length and converts them to RGB.
    pub(crate) fn planes_to_rgb(&self, planes: &[Vec<u8>]) -> Vec<u8> {
        let mut samples = vec![0; planes.iter().map(Vec::len).sum()];
        for (index, plane) in planes.iter().enumerate() {
            for (to, from) in samples.iter_mut().skip(index).step_by(planes.len()).zip(plane) {
                *to = *from;
            }
        }
        self.rgb_of_8(samples, planes.len())
    }

    /// Converts pixels of `count` 8-bit samples to RGB.
    fn rgb_of_8(&self, samples: Vec<u8>, count: usize) -> Vec<u8> {
        let used_count = self.used_count();
        let samples = match count {
            count if count == used_count => samples,
            count => drop_extra_samples(&samples, count, used_count),
        };
        let alpha = self.alpha;
        match (&self.color, alpha) {
            (ColorModel::Grey, Alpha::Ignored) => map(&samples, |[grey]| [grey; 3]),
            (ColorModel::Grey, _) => map(&samples, |[grey, a]| alpha.straight_color([grey; 3], a)),
            (ColorModel::GreyInverted, Alpha::Ignored) => map(&samples, |[grey]| [255 - grey; 3]),
            (ColorModel::GreyInverted, _) => map(&samples, |[grey, a]| alpha.straight_color([255 - grey; 3], a)),
            (ColorModel::Rgb, Alpha::Ignored) => samples,
            (ColorModel::Rgb, _) => map(&samples, |[r, g, b, a]| alpha.straight_color([r, g, b], a)),
            (ColorModel::Palette(colors), _) => {
                map(&samples, |[index]| colors.get(usize::from(index)).copied().unwrap_or_default())
            }
            (ColorModel::YCbCr(ycbcr), _) => map(&samples, |pixel| ycbcr.rgb(pixel)),
            (ColorModel::Cmyk, _) => map(&samples, |[c, m, y, k]| {
                [c, m, y].map(|ink| (u32::from(255 - k) * u32::from(255 - ink) / 255) as u8)
            }),
        }
    }

    /// Returns the number of samples per pixel that affect the RGB value.
    pub(crate) fn used_count(&self) -> usize {
        let alpha = matches!(self.color, ColorModel::Grey | ColorModel::GreyInverted | ColorModel::Rgb)
            && self.alpha != Alpha::Ignored;
        self.color.count() + usize::from(alpha)
    }
}

/// Keeps the first `used_count` of every `count` samples.
pub(super) fn drop_extra_samples(samples: &[u8], count: usize, used_count: usize) -> Vec<u8> {
    let mut kept = vec![0; samples.len() / count * used_count];
    for (to, from) in kept.chunks_exact_mut(used_count).zip(samples.chunks_exact(count)) {
        to.copy_from_slice(&from[..used_count]);
    }
    kept
}

fn map<const COUNT: usize>(samples: &[u8], rgb: impl Fn([u8; COUNT]) -> [u8; 3]) -> Vec<u8> {
    let pixels = samples.as_chunks::<COUNT>().0;
    let mut all = vec![0; pixels.len() * 3];
    for (to, from) in all.as_chunks_mut().0.iter_mut().zip(pixels) {
        *to = rgb(*from);
    }
    all
}

impl Alpha {
    /// Returns the colour that OpenSlide's callers get after dividing its premultiplied output by alpha. Reproduces the
    /// 8-bit rounding loss so that pixels match. Fully transparent pixels are white, like the area around the slide.
    fn straight_color(self, color: [u8; 3], alpha: u8) -> [u8; 3] {
        match (self, alpha) {
            (_, 255) | (Self::Ignored, _) => color,
            (_, 0) => [255; 3],
            (Self::Associated, alpha) => color.map(|sample| unpremultiply(sample, alpha)),
            (Self::Unassociated, alpha) => color.map(|sample| unpremultiply(premultiply(sample, alpha), alpha)),
        }
    }
}

fn premultiply(sample: u8, alpha: u8) -> u8 {
    ((u32::from(sample) * u32::from(alpha) + 127) / 255) as u8
}

fn unpremultiply(sample: u8, alpha: u8) -> u8 {
    (u32::from(sample) * 255).checked_div(alpha.into()).map_or(0, |color| color.min(255) as u8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pixel_format_converts_to_rgb() {
        let palette = || ColorModel::Palette([[1, 2, 3], [4, 5, 6]].into());
        let ycbcr = || ColorModel::YCbCr(Box::new(YCbCr::full()));
        type Case<'a> = (usize, u32, ColorModel, Alpha, &'a [u8], &'a [u8]);
        let cases: [Case<'_>; 17] = [
            (1, 8, ColorModel::Grey, Alpha::Ignored, &[7, 9], &[7, 7, 7, 9, 9, 9]),
            (2, 8, ColorModel::Grey, Alpha::Ignored, &[7, 1, 9, 1], &[7, 7, 7, 9, 9, 9]),
            (2, 8, ColorModel::Grey, Alpha::Associated, &[64, 128], &[127; 3]),
            (1, 8, ColorModel::GreyInverted, Alpha::Ignored, &[7], &[248, 248, 248]),
            (1, 1, ColorModel::GreyInverted, Alpha::Ignored, &[0x80], &[0, 0, 0]),
            (1, 16, ColorModel::Grey, Alpha::Ignored, &[0x12, 0xff], &[0x12; 3]),
            (3, 8, ColorModel::Rgb, Alpha::Ignored, &[1, 2, 3], &[1, 2, 3]),
            (3, 16, ColorModel::Rgb, Alpha::Ignored, &[0xff, 0xff, 0, 129, 0, 128], &[255, 1, 0]),
            (4, 8, ColorModel::Rgb, Alpha::Unassociated, &[200, 100, 3, 128], &[199, 99, 3]),
            (4, 8, ColorModel::Rgb, Alpha::Unassociated, &[200, 100, 3, 0], &[255; 3]),
            (4, 8, ColorModel::Rgb, Alpha::Associated, &[100, 50, 200, 128], &[199, 99, 255]),
            (4, 8, ColorModel::Rgb, Alpha::Associated, &[100, 50, 200, 255], &[100, 50, 200]),
            (4, 8, ColorModel::Rgb, Alpha::Ignored, &[200, 100, 3, 0], &[200, 100, 3]),
            (7, 8, ColorModel::Rgb, Alpha::Ignored, &[1, 2, 3, 4, 5, 6, 7], &[1, 2, 3]),
            (1, 8, palette(), Alpha::Ignored, &[1, 0, 2], &[4, 5, 6, 1, 2, 3, 0, 0, 0]),
            (3, 8, ycbcr(), Alpha::Ignored, &[255, 128, 128], &[255; 3]),
            (4, 8, ColorModel::Cmyk, Alpha::Ignored, &[0, 255, 51, 51], &[204, 0, 163]),
        ];
        for (count, bits, color, alpha, raw, rgb) in cases {
            let samples = PixelFormat { count, bits, order: ByteOrder::Big, color, alpha };
            let size = TileSize { width: rgb.len() / 3, height: 1 };
            assert_eq!(samples.rgb(raw.to_vec(), size), rgb, "{samples:?}");
        }
    }
}
