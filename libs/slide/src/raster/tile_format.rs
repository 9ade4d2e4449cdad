//! Determines an image's tile format from its tags. Rejects unsupported formats with an error that names them.

use super::{
    color_tags::{StoredColor, color_model, photometric_name, unsupported},
    old_jpeg_header,
    orientation::Flip,
};
use crate::{
    Compression,
    codec::{Alpha, ColorModel, OldJpeg, PixelFormat, TileEncoding},
    error::Result,
    jpeg::{JpegTables, TaggedColor},
    limits::JPEG_TABLES_LEN_MAX,
    tiff::{Directory, Tiff, tags},
};

/// Maximum samples per pixel in interleaved data.
const SAMPLES_MAX: u64 = 8;

#[derive(Debug)]
pub(super) enum TileFormat {
    Jpeg {
        tables: Option<JpegTables>,
        tagged: TaggedColor,
        inverted: bool,
    },
    Samples(TileEncoding),
    Old(OldJpeg),
    /// Each sample has a separate set of tiles, listed plane by plane.
    Planes {
        layout: TileEncoding,
        tables: Option<JpegTables>,
    },
}

impl TileFormat {
    pub(super) fn compression(&self) -> Compression {
        match self {
            Self::Jpeg { .. } => Compression::Jpeg,
            Self::Old(_) => Compression::OldJpeg,
            Self::Samples(layout) | Self::Planes { layout, .. } => layout.compression,
        }
    }

    /// Returns the uncompressed length in bytes of a tile, or of one plane of it.
    pub(super) fn raw_len(&self, width: u32, rows: u32) -> u64 {
        let (width, rows) = (width as usize, rows as usize);
        let len = match self {
            Self::Jpeg { tagged: TaggedColor::Grey, .. } => width * rows,
            Self::Jpeg { .. } => width * rows * 3,
            Self::Old(old) => width * rows * old.count(),
            Self::Samples(layout) => layout.raw_len(width, rows),
            Self::Planes { layout, .. } => layout.plane_len(width, rows),
        };
        len as u64
    }

    /// Returns the maximum overhead of a tile in bytes. Image formats can carry tables, profiles and comments.
    /// Byte-stream codecs add almost nothing.
    pub(super) fn overhead_max(&self) -> u64 {
        match self.compression() {
            Compression::Jpeg | Compression::OldJpeg | Compression::Jpeg2000 | Compression::WebP => 64 << 10,
            _ => 4 << 10,
        }
    }

    /// Returns the number of planes to decode.
    pub(super) fn planes(&self) -> usize {
        match self {
            Self::Planes { layout, .. } => layout.samples.used_count(),
            _ => 1,
        }
    }

    /// Returns true if each row has a fixed position in the file.
    pub(super) fn has_plain_rows(&self) -> bool {
        let (Self::Samples(layout) | Self::Planes { layout, .. }) = self else { return false };
        layout.compression == Compression::None
            && !matches!(&layout.samples.color, ColorModel::YCbCr(ycbcr) if ycbcr.is_subsampled())
    }

    /// Returns the encoding, if the stored samples are intensities that can be decoded without scaling.
    pub(super) fn unscaled_encoding(&self) -> Option<&TileEncoding> {
        let (Self::Samples(layout) | Self::Planes { layout, .. }) = self else { return None };
        let is_intensity = matches!(layout.samples.color, ColorModel::Grey | ColorModel::Rgb | ColorModel::Palette(_));
        (is_intensity && layout.compression != Compression::Jpeg).then_some(layout)
    }

    pub(super) fn read(tiff: &Tiff<'_>, directory: &Directory, tile_width: u32) -> Result<Self> {
        let tag = |tag, default| tiff.uint(directory, tag).map(|value| value.unwrap_or(default));
        let method = tag(tags::COMPRESSION, 1)?;
        let compression = compression(method)?;
        let count = tag(tags::SAMPLES_PER_PIXEL, 1)?;
        let bits = uniform_value(tiff, directory, tags::BITS_PER_SAMPLE, count, 1)?;
        if uniform_value(tiff, directory, tags::SAMPLE_FORMAT, count, 1)? != 1 {
            return Err(unsupported("samples that are signed or floating-point"));
        }
        let photometric = tag(tags::PHOTOMETRIC, if count < 3 { 1 } else { 2 })?;
        let planar = tag(tags::PLANAR_CONFIGURATION, 1)? == 2 && count > 1;
        if planar && tag(tags::IMAGE_DEPTH, 1)? > 1 {
            return Err(unsupported("a volume with colours in separate planes"));
        }
        if compression == Compression::OldJpeg {
            return old_jpeg_header::read(tiff, directory, photometric, count, bits, tile_width).map(Self::Old);
        }
        let stored_color = StoredColor::of(method, photometric, planar, tiff)?;
        if compression == Compression::Jpeg {
            if bits != 8 {
                return Err(unsupported(&format!("JPEG of {bits} bits")));
            }
            if !planar {
                let tagged = match (stored_color, count) {
                    (StoredColor::Grey | StoredColor::GreyInverted, 1) => TaggedColor::Grey,
                    (StoredColor::Rgb, 3) => TaggedColor::Rgb,
                    (StoredColor::YCbCr, 3) => TaggedColor::YCbCr,
                    _ => {
                        return Err(unsupported(&format!(
                            "JPEG of {count} samples of {}",
                            photometric_name(photometric)
                        )));
                    }
                };
                let inverted = stored_color == StoredColor::GreyInverted;
                return Ok(Self::Jpeg { tables: tables(tiff, directory)?, tagged, inverted });
            }
        }
        let color = color_model(tiff, directory, stored_color, bits)?;
        let decodes_to_8_bits = matches!(compression, Compression::Jpeg2000 | Compression::WebP);
        check(&color, compression, count, bits, planar)?;
        let color_count = color.count() as u64;
        let alpha = match tiff.uint(directory, tags::EXTRA_SAMPLES)? {
            Some(1) if count > color_count => Alpha::Associated,
            Some(2) if count > color_count => Alpha::Unassociated,
            _ => Alpha::Ignored,
        };
        let predicted = match tag(tags::PREDICTOR, 1)? {
            _ if decodes_to_8_bits || matches!(compression, Compression::None | Compression::PackBits) => false,
            1 => false,
            2 if !matches!(bits, 8 | 16) => return Err(unsupported(&format!("predictor 2 on samples of {bits} bits"))),
            2 if matches!(&color, ColorModel::YCbCr(ycbcr) if ycbcr.is_subsampled()) => {
                return Err(unsupported("predictor 2 on subsampled YCbCr"));
            }
            2 => true,
            other => return Err(unsupported(&format!("predictor {other}"))),
        };
        let samples = PixelFormat {
            count: count as usize,
            bits: if decodes_to_8_bits { 8 } else { bits as u32 },
            order: tiff.byte_order(),
            color,
            alpha,
        };
        // FillOrder applies only to byte-stream codecs.
        let lsb_first = tag(tags::FILL_ORDER, 1)? == 2 && !decodes_to_8_bits && compression != Compression::Jpeg;
        let layout = TileEncoding { compression, predicted, lsb_first, stored_bits: bits as u32, samples };
        if planar { Ok(Self::Planes { layout, tables: tables(tiff, directory)? }) } else { Ok(Self::Samples(layout)) }
    }

    /// Returns the [`Flip`] to apply to each decoded tile.
    pub(super) fn flip(&self, tiff: &Tiff<'_>, directory: &Directory, striped: bool) -> Result<Option<Flip>> {
        let orientation = tiff.uint(directory, tags::ORIENTATION)?.unwrap_or(1);
        let flip = Flip::from_orientation(orientation);
        match self {
            _ if flip.is_none() => Ok(None),
            _ if striped => Err(unsupported(&format!("rotated or mirrored strips (Orientation {orientation})"))),
            // OpenSlide decodes these without libtiff and ignores the orientation.
            Self::Jpeg { tagged: TaggedColor::Rgb | TaggedColor::YCbCr, .. } => Ok(None),
            Self::Samples(layout) if layout.compression == Compression::Jpeg2000 => Ok(None),
            _ => Ok(flip),
        }
    }
}

fn tables(tiff: &Tiff<'_>, directory: &Directory) -> Result<Option<JpegTables>> {
    let tables = tiff.bytes(directory, tags::JPEG_TABLES, JPEG_TABLES_LEN_MAX)?;
    tables.map(|bytes| JpegTables::parse(&bytes)).transpose()
}

/// Checks that the sample count and bit depth are supported for the codec and colour model.
fn check(color: &ColorModel, compression: Compression, count: u64, bits: u64, planar: bool) -> Result<()> {
    let name = color_name(color);
    let wide = matches!(color, ColorModel::Grey | ColorModel::GreyInverted | ColorModel::Rgb);
    let readable = match (compression, bits) {
        (_, 12 | 16) if matches!(color, ColorModel::Palette(_)) => count == 1 && compression != Compression::WebP,
        // The decoder scales other depths to 8 bits, which would corrupt palette indices.
        (Compression::Jpeg2000, 1..=16) => bits == 8 || !matches!(color, ColorModel::Palette(_)),
        (Compression::WebP, bits) => bits == 8 && matches!(color, ColorModel::Rgb) && matches!(count, 3 | 4) && !planar,
        (_, 8) => true,
        (_, 16) => wide,
        (_, 1 | 2 | 4 | 12) => wide || (bits < 8 && matches!(color, ColorModel::Palette(_))),
        _ => false,
    };
    if !readable {
        return Err(unsupported(&format!("{count} samples of {bits} bits ({name}, compression {compression})")));
    }
    let count_max = if planar { u64::MAX } else { SAMPLES_MAX };
    if !(color.count() as u64..=count_max).contains(&count) {
        return Err(unsupported(&format!("{count} samples per pixel of {name}")));
    }
    match color {
        ColorModel::YCbCr(ycbcr) if ycbcr.is_subsampled() && (count != 3 || planar) => {
            Err(unsupported("subsampled YCbCr in planes or with extra samples"))
        }
        _ => Ok(()),
    }
}

fn compression(number: u64) -> Result<Compression> {
    let name = match number {
        1 => return Ok(Compression::None),
        5 => return Ok(Compression::Lzw),
        6 => return Ok(Compression::OldJpeg),
        7 => return Ok(Compression::Jpeg),
        8 | 32946 => return Ok(Compression::Deflate),
        32773 => return Ok(Compression::PackBits),
        33003..=33005 | 34712 => return Ok(Compression::Jpeg2000),
        50000 => return Ok(Compression::Zstd),
        50001 => return Ok(Compression::WebP),
        2..=4 => "CCITT fax",
        9 | 10 | 34661 => "JBIG",
        34887 => "LERC",
        34925 => "LZMA",
        22610 | 34934 => "JPEG XR",
        50002 | 52546 => "JPEG XL",
        _ => "unknown",
    };
    Err(unsupported(&format!("{name} compression (compression {number})")))
}

fn color_name(color: &ColorModel) -> &'static str {
    match color {
        ColorModel::Grey | ColorModel::GreyInverted => "grey",
        ColorModel::Rgb => "RGB",
        ColorModel::Palette(_) => "palette colours",
        ColorModel::YCbCr(_) => "YCbCr",
        ColorModel::Cmyk => "CMYK",
    }
}

/// Reads a per-sample field whose values must all be equal.
fn uniform_value(tiff: &Tiff<'_>, directory: &Directory, tag: u16, count: u64, default: u64) -> Result<u64> {
    // Some writers store a single value, and some store more values than samples.
    let values = tiff.uints(directory, tag, 64)?;
    let values = &values[..values.len().min(count as usize)];
    let first = values.first().copied().unwrap_or(default);
    if values.iter().all(|&value| value == first) {
        Ok(first)
    } else {
        Err(unsupported("mixed sample formats in one pixel"))
    }
}
