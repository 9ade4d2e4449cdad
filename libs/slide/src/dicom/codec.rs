//! Chooses how frames are decoded (PS3.5, 8.2).
//!
//! Converters often copy the Photometric Interpretation from their source, so a frame's own header comes first.

use crate::{
    Compression, SlideError,
    codec::{ColorModel, TileEncoding, YCbCr, jpeg2000::ColorCoding},
    error::Result,
    jpeg::TaggedColor,
    raster::TileCodec,
};

const SYNTAXES: [(&str, Compression, &str); 15] = [
    ("1.2.840.10008.1.2", Compression::None, "application/octet-stream"),
    ("1.2.840.10008.1.2.1", Compression::None, "application/octet-stream"),
    ("1.2.840.10008.1.2.1.98", Compression::None, "application/octet-stream"),
    ("1.2.840.10008.1.2.4.50", Compression::Jpeg, "image/jpeg"),
    ("1.2.840.10008.1.2.4.51", Compression::Jpeg, "image/jpeg"),
    ("1.2.840.10008.1.2.4.80", Compression::JpegLs, "image/jls"),
    ("1.2.840.10008.1.2.4.81", Compression::JpegLs, "image/jls"),
    ("1.2.840.10008.1.2.4.90", Compression::Jpeg2000, "image/jp2"),
    ("1.2.840.10008.1.2.4.91", Compression::Jpeg2000, "image/jp2"),
    ("1.2.840.10008.1.2.4.110", Compression::JpegXl, "image/jxl"),
    ("1.2.840.10008.1.2.4.111", Compression::JpegXl, "image/jxl"),
    ("1.2.840.10008.1.2.4.112", Compression::JpegXl, "image/jxl"),
    ("1.2.840.10008.1.2.4.201", Compression::Jpeg2000, "image/jphc"),
    ("1.2.840.10008.1.2.4.202", Compression::Jpeg2000, "image/jphc"),
    ("1.2.840.10008.1.2.4.203", Compression::Jpeg2000, "image/jphc"),
];

/// Returns the UID of each transfer syntax that can be read, and the media type of its frames.
pub fn transfer_syntaxes() -> impl Iterator<Item = (&'static str, &'static str)> {
    SYNTAXES.into_iter().map(|(uid, _, media_type)| (uid, media_type))
}

pub(super) fn compression(transfer_syntax: &str) -> Result<Compression> {
    if let Some((_, compression, _)) = SYNTAXES.iter().find(|(uid, ..)| *uid == transfer_syntax) {
        return Ok(*compression);
    }
    let name = match transfer_syntax.strip_prefix("1.2.840.10008.1.2.") {
        Some("1.99") => "a deflated data set",
        Some("2") => "big-endian numbers",
        Some("4.57" | "4.70") => "lossless JPEG",
        Some("5") => "run-length encoding",
        _ => "an unknown encoding",
    };
    Err(SlideError::Unsupported(format!("DICOM with {name} (transfer syntax {transfer_syntax})")))
}

/// Returns whether a fragment begins with the signature of a codec or of its container.
pub(super) fn begins_frame(start: &[u8]) -> bool {
    matches!(
        start,
        [0xff, 0xd8, 0xff, ..] | [0xff, 0x4f, 0xff, 0x51, ..] | [0xff, 0x0a, ..] | [0, 0, 0, 12, b'j' | b'J', ..]
    )
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PixelAttributes {
    pub(super) transfer_syntax: String,
    pub(super) photometric: String,
    pub(super) count: u64,
    pub(super) bits: u64,
    pub(super) is_planar: bool,
    pub(super) is_signed: bool,
}

impl PixelAttributes {
    pub(crate) fn codec(&self) -> Result<TileCodec> {
        let (compression, Self { photometric, count, bits, .. }) = (compression(&self.transfer_syntax)?, self);
        let sign = if self.is_signed { " with a sign" } else { "" };
        let unsupported = || {
            SlideError::Unsupported(format!(
                "DICOM with {count} samples of {bits} bits{sign} ({photometric}, {compression})"
            ))
        };
        let is_color = *count == 3
            && ["RGB", "XYB", "YBR_FULL", "YBR_FULL_422", "YBR_ICT", "YBR_RCT"].contains(&photometric.as_str());
        let color = match (compression, photometric.as_str(), bits) {
            _ if self.is_signed || !matches!(bits, 8 | 16) || (*count != 1 && !is_color) => return Err(unsupported()),
            (Compression::Jpeg, "MONOCHROME2", 8) => return Ok(TileCodec::Jpeg(TaggedColor::Grey)),
            (Compression::Jpeg, "RGB", 8) if is_color => return Ok(TileCodec::Jpeg(TaggedColor::Rgb)),
            (Compression::Jpeg, _, 8) if is_color => return Ok(TileCodec::Jpeg(TaggedColor::YCbCr)),
            (Compression::Jpeg, ..) | (_, "YBR_FULL", 16) => return Err(unsupported()),
            (_, "MONOCHROME1", _) => ColorModel::GreyInverted,
            (_, "MONOCHROME2", _) => ColorModel::Grey,
            _ if !is_color => return Err(unsupported()),
            (Compression::Jpeg2000, _, 8) => return Ok(TileCodec::Jpeg2000 { is_ycbcr: self.has_ycbcr_samples() }),
            (Compression::None | Compression::JpegLs, "YBR_FULL", _) => ColorModel::YCbCr(Box::new(YCbCr::full())),
            _ => ColorModel::Rgb,
        };
        let encoding = TileEncoding::little_endian(compression, color, *bits as u32);
        Ok(if is_color && self.is_planar && compression == Compression::None {
            TileCodec::Planar(encoding)
        } else {
            TileCodec::Samples(encoding)
        })
    }

    /// For frames without a transform or subsampling. Aperio's YCbCr tiles are passed on as `YBR_ICT`, whereas Orthanc
    /// leaves `YBR_FULL_422` on tiles that it has decoded.
    fn has_ycbcr_samples(&self) -> bool {
        matches!(self.photometric.as_str(), "YBR_FULL" | "YBR_ICT")
    }

    pub(super) fn doubt(&self, frame_start: &[u8]) -> Option<String> {
        let taken = match compression(&self.transfer_syntax).ok()? {
            Compression::Jpeg2000 if ColorCoding::read(frame_start)? == ColorCoding::Unstated => {
                if self.has_ycbcr_samples() && self.bits == 8 { "YCbCr" } else { "RGB" }
            }
            Compression::None | Compression::JpegLs => "RGB",
            _ => return None,
        };
        let stated = ["YBR_FULL_422", "YBR_ICT", "YBR_RCT"].into_iter().find(|name| *name == self.photometric)?;
        Some(format!(
            "The file states the colour model {stated}, but its frames are not coded so. They are shown as {taken}."
        ))
    }
}
