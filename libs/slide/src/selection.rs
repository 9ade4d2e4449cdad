//! Selects what is shown of a file that has several images, focal planes, time points or channels.

use crate::{SlideError, error::Result, limits::CHANNELS_MAX};
use std::{fmt, str::FromStr};

/// A choice within a file. All indices start at 0, and `None` means the default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Selection {
    /// Index into [`Slide::images`](crate::Slide::images). Defaults to the first.
    pub image: Option<usize>,
    /// The focal plane. Defaults to the middle one, or to the one that the scanner marks as focused.
    pub z: Option<usize>,
    /// The time point. Defaults to the first.
    pub t: Option<usize>,
    /// The channels to show. Defaults to the first six.
    pub channels: Option<ChannelList>,
}

/// Formats the selection as a URL query without `?`. The default is empty.
impl fmt::Display for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let indices = [("image", self.image), ("z", self.z), ("t", self.t)];
        let indices = indices.into_iter().filter_map(|(key, index)| Some(format!("{key}={}", index?)));
        let pairs: Vec<_> = indices.chain(self.channels.iter().map(|list| format!("channels={list}"))).collect();
        f.write_str(&pairs.join("&"))
    }
}

/// Chosen channels, written as `INDEX[:RRGGBB][:MIN-MAX]` with commas between them, or as `none`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ChannelList(pub(crate) Vec<ChannelChoice>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ChannelChoice {
    pub(crate) index: usize,
    pub(crate) color: Option<[u8; 3]>,
    /// The first value is less than the second.
    pub(crate) range: Option<(u16, u16)>,
}

impl FromStr for ChannelList {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" {
            return Ok(Self(Vec::new()));
        }
        let mut choices = Vec::<ChannelChoice>::new();
        for item in text.split(',') {
            let choice = ChannelChoice::parse(item.trim()).ok_or_else(|| {
                let item: String = item.chars().take(40).collect();
                format!(
                    "the channel '{item}' is not INDEX[:RRGGBB][:MIN-MAX] with MIN below MAX, such as 0:00ff00:100-3000"
                )
            })?;
            if choices.iter().any(|other| other.index == choice.index) {
                return Err(format!("channel {} is listed twice", choice.index));
            }
            if choices.len() == CHANNELS_MAX {
                return Err(format!("more than {CHANNELS_MAX} channels are listed"));
            }
            choices.push(choice);
        }
        Ok(Self(choices))
    }
}

impl fmt::Display for ChannelList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("none");
        }
        for (position, ChannelChoice { index, color, range }) in self.0.iter().enumerate() {
            write!(f, "{}{index}", if position == 0 { "" } else { "," })?;
            if let Some([red, green, blue]) = color {
                write!(f, ":{red:02x}{green:02x}{blue:02x}")?;
            }
            if let Some((min, max)) = range {
                write!(f, ":{min}-{max}")?;
            }
        }
        Ok(())
    }
}

impl ChannelChoice {
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(':');
        let mut choice = Self { index: parts.next()?.parse().ok()?, color: None, range: None };
        for part in parts {
            match part.split_once('-') {
                Some((min, max)) if choice.range.is_none() => {
                    let (min, max) = (min.parse().ok()?, max.parse().ok()?);
                    choice.range = Some((min < max).then_some((min, max))?);
                }
                None if choice.color.is_none() && part.len() == 6 && !part.starts_with('+') => {
                    let [_, color @ ..] = u32::from_str_radix(part, 16).ok()?.to_be_bytes();
                    choice.color = Some(color);
                }
                _ => return None,
            }
        }
        Some(choice)
    }
}

/// How many focal planes or time points there are, and which one is selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Axis {
    /// At least 1.
    pub count: usize,
    /// The selected one, from 0.
    pub index: usize,
}

impl Axis {
    pub(crate) const SINGLE: Self = Self { count: 1, index: 0 };

    /// Selects the requested focal plane, or else `focused`, or else the middle one.
    pub(crate) fn focal_planes(count: usize, selection: &Selection, focused: Option<usize>) -> Result<Self> {
        let middle = count.saturating_sub(1) / 2;
        Self::new("focal plane", count, selection.z.or(focused).unwrap_or(middle))
    }

    pub(crate) fn time_points(count: usize, selection: &Selection) -> Result<Self> {
        Self::new("time point", count, selection.t.unwrap_or(0))
    }

    pub(crate) fn images(count: usize, selection: &Selection) -> Result<Self> {
        Self::new("image", count, selection.image.unwrap_or(0))
    }

    pub(crate) fn new(what: &str, count: usize, index: usize) -> Result<Self> {
        match count {
            _ if index < count => Ok(Self { count, index }),
            0 => Err(SlideError::Outside(format!("{what} {index}; the image has no {what}s"))),
            _ => Err(SlideError::Outside(format!("{what} {index}; the last is {}", count - 1))),
        }
    }
}

/// One of the images in a file, such as a scanned region. Labels and overviews are not among them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// The name in the file, which may be empty.
    pub name: String,
    /// Width in pixels.
    pub width: u64,
    /// Height in pixels.
    pub height: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn channel_lists_are_parsed_and_written_in_one_form() {
        let written = |text: &str| text.parse::<ChannelList>().map(|list| list.to_string());
        assert_eq!(written("2, 0:100-3000:FF00aa,1:00ff00").unwrap(), "2,0:ff00aa:100-3000,1:00ff00");
        assert_eq!(written("none").unwrap(), "none");
        for text in ["", "a", "0,", "-1", "0:fff", "0:+fffff", "0:5-5", "0:0-65536", "0:0-1:0-2", "1,1"] {
            assert!(written(text).is_err(), "{text}");
        }
    }
}
