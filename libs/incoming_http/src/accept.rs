//! The header `Accept`.
//!
//! Its media types are parsed as browsers parse them. The stricter parsers, `mime` and `mediatype`, refuse
//! `multipart/related; type=image/jpeg` for its missing quotes, and DICOMweb clients send that.

use data_url::mime::Mime;
use http::{HeaderMap, header};

/// One entry of the header.
#[derive(Debug)]
pub struct MediaRange {
    /// In lower case, and without parameters, such as `image/png` or `image/*`.
    pub media_type: String,
    parsed: Mime,
}

impl MediaRange {
    /// Returns the value of a parameter. `name` is in lower case.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parsed.get_parameter(name)
    }

    /// Returns the media type of the parts if this asks for `multipart/related`, and otherwise its own.
    pub fn content_type(&self) -> &str {
        self.parameter("type").unwrap_or(&self.media_type)
    }

    /// Returns `q`. With 0, the client refuses this type.
    pub fn weight(&self) -> f32 {
        self.parameter("q").and_then(|weight| weight.parse().ok()).unwrap_or(1.0)
    }
}

/// The media types that a client takes.
#[derive(Debug)]
pub struct Accept {
    /// In the client's order. If there are none, it takes anything.
    pub ranges: Vec<MediaRange>,
}

impl Accept {
    /// Reads all lines of the header, and leaves out entries that are no media type.
    pub fn of(headers: &HeaderMap) -> Self {
        let lines = headers.get_all(header::ACCEPT).iter().filter_map(|line| line.to_str().ok());
        let entries = lines.flat_map(|line| line.split(',')).filter_map(|entry| entry.parse::<Mime>().ok());
        let ranges =
            entries.map(|parsed| MediaRange { media_type: format!("{}/{}", parsed.type_, parsed.subtype), parsed });
        Self { ranges: ranges.collect() }
    }

    /// Returns the entries that the client does not refuse.
    pub fn wanted(&self) -> impl Iterator<Item = &MediaRange> {
        self.ranges.iter().filter(|range| range.weight() > 0.0)
    }

    /// Whether the client asks for this very type. `image/*` does not name `image/png`.
    pub fn names(&self, media_type: &str) -> bool {
        self.wanted().any(|range| range.media_type == media_type)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accept(lines: &[&str]) -> Accept {
        Accept::of(&lines.iter().map(|line| (header::ACCEPT, line.parse().unwrap())).collect())
    }

    #[test]
    fn a_type_is_named_in_any_case_and_line_unless_its_weight_is_zero() {
        let accept = accept(&["Image/PNG ; Q=0.5, image/jpeg;q=0", "text/*"]);
        assert!(accept.names("image/png") && accept.names("text/*"));
        assert!(!accept.names("image/jpeg") && !accept.names("text/html"));
        assert_eq!(accept.ranges.iter().map(MediaRange::weight).collect::<Vec<_>>(), [0.5, 0.0, 1.0]);
    }

    #[test]
    fn an_entry_that_is_no_media_type_leaves_the_others_alone() {
        // What Java sends by default.
        let accept = accept(&["text/html, *; q=.2, */*; q=.2"]);
        let ranges: Vec<_> = accept.ranges.iter().map(|range| (range.media_type.as_str(), range.weight())).collect();
        assert_eq!(ranges, [("text/html", 1.0), ("*/*", 0.2)]);
    }

    #[test]
    fn parameters_are_read_with_and_without_quotes() {
        for line in [
            "multipart/related; type=\"image/jpeg\"; transfer-syntax=\"1.2.840\"",
            "multipart/related;type=image/jpeg;transfer-syntax=1.2.840",
        ] {
            let range = &accept(&[line]).ranges[0];
            assert_eq!((range.content_type(), range.parameter("transfer-syntax")), ("image/jpeg", Some("1.2.840")));
        }
    }
}
