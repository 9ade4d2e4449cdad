//! Parses the last four segments of an image URL.

use super::{Refused, Rotation, Version, bad_request, region::RegionParameter, size::SizeParameter};

/// The colour mode of the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Quality {
    /// Full colour: `default` and `color`.
    Color,
    /// Greyscale.
    Gray,
    /// Black below 50% luminance, otherwise white.
    Bitonal,
}

/// The file format of the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Format {
    /// `jpg`
    Jpeg,
    /// `png`
    Png,
}

impl Format {
    /// Returns the file extension used in URLs.
    pub const fn suffix(self) -> &'static str {
        match self {
            Self::Jpeg => "jpg",
            Self::Png => "png",
        }
    }
}

/// A parsed image request, independent of any slide.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Request {
    pub(super) version: Version,
    pub(super) region: RegionParameter,
    pub(super) size: SizeParameter,
    pub(super) turn: Rotation,
    pub(super) quality: Quality,
    pub(super) format: Format,
}

impl Request {
    /// Parses percent-decoded URL segments. `file_name` is `quality.format`.
    ///
    /// # Errors
    /// `Bad`, naming the invalid or unsupported segment.
    pub fn parse(version: Version, region: &str, size: &str, rotation: &str, file_name: &str) -> Result<Self, Refused> {
        let Some((quality, format)) = file_name.rsplit_once('.') else {
            return bad_request(format!("'{file_name}' is not quality.format"));
        };
        let region = RegionParameter::parse(region)?;
        let size = SizeParameter::parse(version, size)?;
        let turn = Rotation::parse(rotation)?;
        let quality = match quality {
            "default" | "color" => Quality::Color,
            "gray" => Quality::Gray,
            "bitonal" => Quality::Bitonal,
            _ => return bad_request(format!("the quality '{quality}' is not default, color, gray or bitonal")),
        };
        let format = match format {
            "jpg" => Format::Jpeg,
            "png" => Format::Png,
            _ => return bad_request(format!("the format '{format}' is not jpg or png")),
        };
        Ok(Self { version, region, size, turn, quality, format })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualities_and_formats_are_those_of_level_2() {
        let parse = |file_name: &str| Request::parse(Version::V3, "full", "max", "0", file_name);
        for (file_name, quality, format) in [
            ("default.jpg", Quality::Color, Format::Jpeg),
            ("color.png", Quality::Color, Format::Png),
            ("gray.jpg", Quality::Gray, Format::Jpeg),
            ("bitonal.png", Quality::Bitonal, Format::Png),
        ] {
            let request = parse(file_name).unwrap();
            assert_eq!((request.quality, request.format), (quality, format), "{file_name}");
        }
        for file_name in [
            "",
            ".",
            "default",
            "default.",
            ".jpg",
            "default.jpeg",
            "default.gif",
            "default.tif",
            "default.webp",
            "grey.jpg",
            "native.jpg",
            "default.JPG",
            "Default.jpg",
            "default.jpg.png",
            "default.jp2",
            "default.pdf",
        ] {
            assert!(matches!(parse(file_name), Err(Refused::Bad(_))), "{file_name}");
        }
    }

    #[test]
    fn the_error_names_the_invalid_segment() {
        for (parts, word) in [
            (["x", "max", "0", "default.jpg"], "region 'x'"),
            (["full", "x", "0", "default.jpg"], "size 'x'"),
            (["full", "max", "x", "default.jpg"], "rotation 'x'"),
            (["full", "max", "0", "x.jpg"], "quality 'x'"),
            (["full", "max", "0", "default.x"], "format 'x'"),
        ] {
            let [region, size, rotation, file_name] = parts;
            let message = Request::parse(Version::V3, region, size, rotation, file_name).unwrap_err().to_string();
            assert!(message.contains(word), "{message}");
        }
    }
}
