//! Decodes a standalone JPEG, PNG or JPEG 2000 image in one piece. It may be a whole file or a byte range. The caller
//! supplies its location and dimensions.

use super::{JpegPieces, retiled::PieceSource};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    codec::{Alpha, ColorModel, PixelFormat, TileEncoding, jpeg2000},
    error::Result,
    grid::Grid,
    jpeg,
    limits::{IMAGE_LEN_MAX, IMAGE_PIXELS_MAX, JPEG_2000_IMAGE_PIXELS_MAX},
    tiff::ByteOrder,
};
use hayro_jpeg2000::{ColorSpace, DecodeSettings, DecoderContext, Image};
use image::{ColorType, ImageDecoder, Limits, codecs::png::PngDecoder};
use std::{
    io::Cursor,
    panic::{AssertUnwindSafe, catch_unwind},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StandaloneFormat {
    /// Baseline or progressive.
    Jpeg,
    Png,
    /// A raw codestream or a JP2 file.
    Jpeg2000,
}

/// Location, format and declared size of an image.
#[derive(Debug)]
pub(crate) struct StandaloneImage {
    coding: StandaloneFormat,
    width: u32,
    height: u32,
    offset: u64,
    len: usize,
}

impl StandaloneImage {
    /// Describes the image in the `len` bytes at `offset` and checks the size limits.
    pub(crate) fn new(coding: StandaloneFormat, (width, height): (u32, u32), offset: u64, len: u64) -> Result<Self> {
        let pixels_max = match coding {
            StandaloneFormat::Jpeg2000 => JPEG_2000_IMAGE_PIXELS_MAX,
            StandaloneFormat::Jpeg | StandaloneFormat::Png => IMAGE_PIXELS_MAX,
        };
        if width == 0 || height == 0 {
            return Err(SlideError::Damaged(format!("an image of {width} × {height} pixels")));
        }
        if u64::from(width) * u64::from(height) > pixels_max || len > IMAGE_LEN_MAX {
            return Err(SlideError::Unsupported(format!(
                "an untiled image of {width} × {height} pixels in {len} bytes; the limits are {pixels_max} pixels \
                 and {IMAGE_LEN_MAX} bytes"
            )));
        }
        Ok(Self { coding, width, height, offset, len: len as usize })
    }

    fn whole_jpeg(&self, source: &dyn ReadAt) -> Result<(Vec<u8>, jpeg::FrameHeader)> {
        let mut whole = Vec::new();
        let read = |bytes: &mut [u8]| Ok(source.read_exact_at(bytes, self.offset)?);
        // A standalone JPEG declares its colour space, so no marker is added.
        let frame = jpeg::assemble(None, jpeg::TaggedColor::YCbCr, self.len, read, &mut whole)?;
        self.check_size(frame.width.into(), frame.height.into())?;
        // For progressive JPEG the decoder keeps all coefficients, which need twice the memory of the samples.
        if frame.marker == 0xc2 && u64::from(self.width) * u64::from(self.height) > IMAGE_PIXELS_MAX / 2 {
            let (width, height) = (self.width, self.height);
            return Err(SlideError::TooLarge(format!("an untiled progressive JPEG of {width} × {height} pixels")));
        }
        Ok((whole, frame))
    }

    fn png(&self, source: &dyn ReadAt) -> Result<Rgb> {
        let invalid = |error: image::ImageError| damaged("PNG", &error.to_string());
        let bytes = self.read(source)?;
        let mut limits = Limits::default();
        limits.max_image_width = Some(self.width);
        limits.max_image_height = Some(self.height);
        let decoder = PngDecoder::with_limits(Cursor::new(&bytes), limits).map_err(invalid)?;
        let (width, height) = decoder.dimensions();
        self.check_size(width, height)?;
        let color = decoder.color_type();
        let grey = matches!(color, ColorType::L8 | ColorType::La8 | ColorType::L16 | ColorType::La16);
        let samples = PixelFormat {
            count: color.channel_count().into(),
            bits: if color.bytes_per_pixel() > color.channel_count() { 16 } else { 8 },
            order: if cfg!(target_endian = "big") { ByteOrder::Big } else { ByteOrder::Little },
            color: if grey { ColorModel::Grey } else { ColorModel::Rgb },
            alpha: if color.has_alpha() { Alpha::Unassociated } else { Alpha::Ignored },
        };
        let layout = TileEncoding::uncompressed(samples);
        let len = layout.raw_len(width as usize, height as usize) as u64;
        // 16-bit samples and alpha need more than the three bytes per pixel that the pixel limit assumes.
        if len > IMAGE_PIXELS_MAX * 3 {
            return Err(SlideError::TooLarge(format!("a PNG image with {len} bytes of samples")));
        }
        if decoder.total_bytes() != len {
            return Err(damaged("PNG", "its size does not match its header"));
        }
        let mut raw = vec![0; len as usize];
        decoder.read_image(&mut raw).map_err(invalid)?;
        let data = layout.rgb(raw, width as usize, height as usize)?;
        Ok(Rgb { width, height, data })
    }

    fn jpeg_2000(&self, source: &dyn ReadAt) -> Result<Rgb> {
        let mut bytes = self.read(source)?;
        jpeg2000::add_end_marker(&mut bytes);
        let invalid = |why: &str| damaged("JPEG 2000", why);
        let decode = || -> Result<Rgb> {
            // Strict mode, so that missing data is not rendered as something that looks like tissue.
            let settings = DecodeSettings { strict: true, ..DecodeSettings::default() };
            let image = Image::new(&bytes, &settings).map_err(|error| invalid(&error.to_string()))?;
            let (width, height) = (image.width(), image.height());
            self.check_size(width, height)?;
            let color = match image.color_space() {
                ColorSpace::Gray | ColorSpace::Icc { num_channels: 1, .. } => ColorModel::Grey,
                ColorSpace::RGB | ColorSpace::Icc { num_channels: 3, .. } => ColorModel::Rgb,
                other => {
                    let count = other.num_channels();
                    return Err(SlideError::Unsupported(format!("a JPEG 2000 image with {count} colour channels")));
                }
            };
            let count = image.color_space().num_channels() + u8::from(image.has_alpha());
            let alpha = if image.has_alpha() { Alpha::Unassociated } else { Alpha::Ignored };
            let samples = PixelFormat { count: count.into(), bits: 8, order: ByteOrder::Big, color, alpha };
            jpeg2000::check_headers(&bytes, width, height).map_err(|why| invalid(&why))?;
            let mut context = DecoderContext::default();
            let decoded = image.decode(&mut context).map_err(|error| invalid(&error.to_string()))?;
            let pixels = width as usize * height as usize;
            let consistent = decoded.components().len() == samples.count
                && decoded.components().iter().all(|component| component.samples().len() == pixels);
            if !consistent {
                return Err(invalid("its component sizes do not match its header"));
            }
            let raw = decoded.data_u8();
            let data = TileEncoding::uncompressed(samples).rgb(raw, width as usize, height as usize)?;
            Ok(Rgb { width, height, data })
        };
        // Crafted streams can make the decoder index out of bounds. Report such a panic as a damaged image.
        catch_unwind(AssertUnwindSafe(decode)).unwrap_or_else(|_| Err(invalid("its data is inconsistent")))
    }

    fn read(&self, source: &dyn ReadAt) -> Result<Vec<u8>> {
        // The source may have shrunk since it was opened. Check before allocating.
        if self.offset.checked_add(self.len as u64).is_none_or(|end| end > source.len()) {
            return Err(SlideError::Damaged("an image extends past the end of the file".into()));
        }
        let mut bytes = vec![0; self.len];
        source.read_exact_at(&mut bytes, self.offset)?;
        Ok(bytes)
    }

    fn check_size(&self, width: u32, height: u32) -> Result<()> {
        if (width, height) == (self.width, self.height) {
            return Ok(());
        }
        let (want_width, want_height) = (self.width, self.height);
        Err(SlideError::Damaged(format!(
            "an image has {width} × {height} pixels, expected {want_width} × {want_height}"
        )))
    }
}

impl PieceSource for StandaloneImage {
    fn compression(&self) -> Compression {
        match self.coding {
            StandaloneFormat::Jpeg => Compression::Jpeg,
            StandaloneFormat::Png => Compression::Png,
            StandaloneFormat::Jpeg2000 => Compression::Jpeg2000,
        }
    }

    fn grid(&self) -> Grid {
        Grid::new(self.width, self.height, self.width, self.height)
    }

    fn decode(&self, source: &dyn ReadAt, _column: u32, _row: u32) -> Result<Rgb> {
        match self.coding {
            StandaloneFormat::Jpeg => {
                let (whole, frame) = self.whole_jpeg(source)?;
                Ok(Rgb { width: self.width, height: self.height, data: jpeg::decode(&whole, &frame)? })
            }
            StandaloneFormat::Png => self.png(source),
            StandaloneFormat::Jpeg2000 => self.jpeg_2000(source),
        }
    }
}

impl JpegPieces for StandaloneImage {
    fn jpeg(&self, source: &dyn ReadAt, _column: u32, _row: u32) -> Result<(Vec<u8>, jpeg::FrameHeader)> {
        self.whole_jpeg(source)
    }
}

fn damaged(what: &str, why: &str) -> SlideError {
    SlideError::Damaged(format!("a {what} image: {why}"))
}
