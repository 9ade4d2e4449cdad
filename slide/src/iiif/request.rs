//! Parses the last four segments of an image URL.

use super::{Refused, Turn, Version, bad, region::Region, size::Size};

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
    pub(super) region: Region,
    pub(super) size: Size,
    pub(super) turn: Turn,
    pub(super) quality: Quality,
    pub(super) format: Format,
}

impl Request {
    /// Parses percent-decoded URL segments. `file_name` is `quality.format`.
    ///
    /// # Errors
    /// `Bad`, naming the invalid or unsupported segment.
    pub fn parse(version: Version, region: &str, size: &str, rotation: &str, picture: &str) -> Result<Self, Refused> {
        let Some((quality, format)) = picture.rsplit_once('.') else {
            return bad(format!("'{picture}' is not quality.format"));
        };
        let region = Region::parse(region)?;
        let size = Size::parse(version, size)?;
        let turn = Turn::parse(rotation)?;
        let quality = match quality {
            "default" | "color" => Quality::Color,
            "gray" => Quality::Gray,
            "bitonal" => Quality::Bitonal,
            _ => return bad(format!("the quality '{quality}' is not default, color, gray or bitonal")),
        };
        let format = match format {
            "jpg" => Format::Jpeg,
            "png" => Format::Png,
            _ => return bad(format!("the format '{format}' is not jpg or png")),
        };
        Ok(Self { version, region, size, turn, quality, format })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualities_and_formats_are_those_of_level_2() {
        let parse = |picture: &str| Request::parse(Version::V3, "full", "max", "0", picture);
        for (picture, quality, format) in [
            ("default.jpg", Quality::Color, Format::Jpeg),
            ("color.png", Quality::Color, Format::Png),
            ("gray.jpg", Quality::Gray, Format::Jpeg),
            ("bitonal.png", Quality::Bitonal, Format::Png),
        ] {
            let request = parse(picture).unwrap();
            assert_eq!((request.quality, request.format), (quality, format), "{picture}");
        }
        for picture in [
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
            assert!(matches!(parse(picture), Err(Refused::Bad(_))), "{picture}");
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
            let [region, size, rotation, picture] = parts;
            let refused = Request::parse(Version::V3, region, size, rotation, picture).unwrap_err().to_string();
            assert!(refused.contains(word), "{refused}");
        }
    }
}
