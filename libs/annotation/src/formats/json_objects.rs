//! Cuts the objects out of a GeoJSON file, so that only one at a time is in memory.
//!
//! It also quotes the bare `NaN` and `Infinity` that QuPath and Python write, which no JSON parser takes.

use super::{POINTS_MAX, check_nesting, decode, next_sign};
use crate::error::{ReadError, Result};
use microtome_proto::limits::ANNOTATIONS_LEN_MAX;
use serde_json::Value;
use std::io::BufRead;

type Take<'a> = &'a mut dyn FnMut(&str) -> Result<()>;

/// Passes on the objects of lists, of collections, and of a sequence of these. A collection follows its features, with
/// an empty list in their place.
pub(crate) fn for_each(text: &mut dyn BufRead, take: Take<'_>) -> Result<()> {
    while next_sign(text)?.is_some() {
        entry(text, 0, take)?;
    }
    Ok(())
}

/// Parses an object or a list.
pub(crate) fn parse_value(text: &str) -> Option<Value> {
    let mut object = ObjectText::default();
    text.bytes().try_for_each(|byte| object.push(byte).map(drop)).ok()?;
    serde_json::from_slice(&object.bytes).ok()
}

fn entry(text: &mut dyn BufRead, depth: usize, take: Take<'_>) -> Result<()> {
    check_nesting(depth)?;
    match next_sign(text)? {
        Some(b'[') => {
            text.consume(1);
            entries(text, depth, take)?;
            text.consume(1);
            Ok(())
        }
        Some(b'{') => {
            let mut object = ObjectText::default();
            while object.read(text)? == Stop::Features {
                entries(text, depth, take)?;
            }
            take(&decode(&object.bytes))
        }
        Some(_) => Err(ReadError::invalid("it is not GeoJSON: a feature or a geometry is expected")),
        None => Err(cut_short()),
    }
}

/// Reads what is between the brackets of a list.
fn entries(text: &mut dyn BufRead, depth: usize, take: Take<'_>) -> Result<()> {
    loop {
        match next_sign(text)? {
            Some(b']') => return Ok(()),
            Some(b',') => text.consume(1),
            _ => entry(text, depth + 1, take)?,
        }
    }
}

fn cut_short() -> ReadError {
    ReadError::invalid("it is not JSON, or is cut short")
}

#[derive(PartialEq)]
enum Stop {
    /// After the opening bracket of a collection's features.
    Features,
    End,
}

#[derive(Default, Clone, Copy, PartialEq)]
enum Within {
    #[default]
    Structure,
    Text,
    Escape,
    BareWord,
}

/// An object without its indentation.
#[derive(Default)]
struct ObjectText {
    bytes: Vec<u8>,
    within: Within,
    depth: usize,
    brackets: usize,
}

impl ObjectText {
    fn read(&mut self, text: &mut dyn BufRead) -> Result<Stop> {
        while self.bytes.len() as u64 <= ANNOTATIONS_LEN_MAX && self.brackets <= POINTS_MAX {
            let buffer = text.fill_buf()?;
            let len = buffer.len();
            if len == 0 {
                return Err(cut_short());
            }
            for (nth, byte) in buffer.iter().enumerate() {
                if let Some(stop) = self.push(*byte)? {
                    text.consume(nth + 1);
                    return Ok(stop);
                }
            }
            text.consume(len);
        }
        Err(ReadError::too_large(format!(
            "an object has more than {} MiB or {POINTS_MAX} positions: divide it",
            ANNOTATIONS_LEN_MAX >> 20
        )))
    }

    #[inline(always)]
    fn push(&mut self, byte: u8) -> Result<Option<Stop>> {
        if self.within == Within::BareWord && !byte.is_ascii_alphabetic() {
            if !self.bytes.ends_with(b"NaN") && !self.bytes.ends_with(b"Infinity") {
                return Err(cut_short());
            }
            self.bytes.push(b'"');
            self.within = Within::Structure;
        }
        let mut stop = None;
        match (self.within, byte) {
            (Within::Escape, _) | (Within::Structure, b'"') => self.within = Within::Text,
            (Within::Text, b'\\') => self.within = Within::Escape,
            (Within::Text, b'"') => self.within = Within::Structure,
            // A blank after a digit stays, or `1 2` would become a number.
            (Within::Structure, b' ' | b'\n' | b'\r' | b'\t') if !self.bytes.last().is_some_and(u8::is_ascii_digit) => {
                return Ok(None);
            }
            (Within::Structure, b'N' | b'I') => {
                self.bytes.insert(self.bytes.len() - usize::from(self.bytes.ends_with(b"-")), b'"');
                self.within = Within::BareWord;
            }
            (Within::Structure, b'[' | b'{') => {
                stop = (self.depth == 1 && byte == b'[' && self.bytes.ends_with(b"\"features\":"))
                    .then_some(Stop::Features);
                (self.depth, self.brackets) = (self.depth + 1, self.brackets + 1);
                check_nesting(self.depth)?;
            }
            (Within::Structure, b']' | b'}') => {
                self.depth = self.depth.saturating_sub(1);
                stop = (self.depth == 0).then_some(Stop::End);
            }
            _ => {}
        }
        self.bytes.push(byte);
        Ok(stop)
    }
}
