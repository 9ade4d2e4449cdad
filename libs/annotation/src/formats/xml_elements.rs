//! Reads XML element by element. It expands no entities but XML's own.

use super::{POINTS_MAX, check_nesting, decode};
use crate::{
    error::{ReadError, Result},
    geometry::Point,
};
use encoding_rs::{Encoding, UTF_8};
use quick_xml::{
    Reader,
    escape::unescape,
    events::{BytesStart, Event},
};
use std::{
    fmt::Display,
    io::{BufRead, Read as _, Take},
};

/// For a tag, and for an element's text.
const PIECE_LEN_MAX: usize = 1 << 20;
const ELEMENTS_MAX: usize = 2 * POINTS_MAX;

#[derive(Debug, Clone)]
pub(super) struct Element {
    pub(super) name: String,
    attributes: Vec<(String, String)>,
    pub(super) text: String,
}

impl Element {
    /// Empty if there is none.
    pub(super) fn attribute(&self, name: &str) -> &str {
        self.attributes.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or("", |(_, value)| value.trim())
    }

    pub(super) fn position(&self) -> Result<Point> {
        Point::new(number(self.attribute("X"))?, number(self.attribute("Y"))?).checked()
    }
}

/// ASAP and ImageScope write the decimal separator of the user's language.
pub(super) fn number(text: &str) -> Result<f64> {
    let text = text.trim();
    text.parse()
        .or_else(|_| text.replace(',', ".").parse())
        .map_err(|_| ReadError::invalid(format!("the coordinate '{text}' is not a number")))
}

pub(super) struct XmlElements<'a> {
    reader: Reader<Take<&'a mut dyn BufRead>>,
    buffer: Vec<u8>,
    /// The declared encoding, unless it is one of Unicode's.
    encoding: Option<&'static Encoding>,
    unclosed: Vec<Element>,
    count: usize,
    has_ended: bool,
}

impl<'a> XmlElements<'a> {
    /// Also returns the root, without its text.
    pub(super) fn open(text: &'a mut dyn BufRead) -> Result<(Element, Self)> {
        let mut reader = Reader::from_reader(text.take(0));
        reader.config_mut().expand_empty_elements = true;
        let mut elements =
            Self { reader, buffer: Vec::new(), encoding: None, unclosed: Vec::new(), count: 0, has_ended: false };
        while elements.unclosed.is_empty() {
            elements.step()?;
        }
        Ok((elements.unclosed[0].clone(), elements))
    }

    /// Returns the next element that ends, so children come before their parent.
    pub(super) fn next(&mut self) -> Result<Option<Element>> {
        while !self.has_ended {
            if let Some(element) = self.step()? {
                return Ok(Some(element));
            }
        }
        Ok(None)
    }

    /// Whether the last element was inside one of this name.
    pub(super) fn is_inside(&self, name: &str) -> bool {
        self.unclosed.iter().any(|element| element.name == name)
    }

    fn step(&mut self) -> Result<Option<Element>> {
        let too_long = || ReadError::too_large("a tag or text is longer than 1 MiB");
        self.buffer.clear();
        self.reader.get_mut().set_limit(PIECE_LEN_MAX as u64);
        let event = self.reader.read_event_into(&mut self.buffer);
        if self.reader.get_ref().limit() == 0 {
            return Err(too_long());
        }
        let mut text = String::new();
        match event.map_err(malformed)? {
            Event::Start(tag) if self.count < ELEMENTS_MAX => {
                self.count += 1;
                self.unclosed.push(element(&tag, self.encoding)?);
                check_nesting(self.unclosed.len())?;
            }
            Event::Start(_) => return Err(ReadError::slide_is_full()),
            Event::End(_) => return Ok(self.unclosed.pop()),
            Event::Text(bytes) => text = decode_as(self.encoding, &bytes),
            Event::CData(bytes) => text = decode_as(self.encoding, &bytes),
            Event::GeneralRef(name) => text = unescaped(format!("&{};", decode(&name))),
            Event::Decl(declaration) => {
                let declared = declaration.encoding().and_then(|label| Encoding::for_label(&label.ok()?));
                self.encoding = declared.filter(|encoding| encoding.output_encoding() != UTF_8);
            }
            Event::Eof if self.count > 0 && self.unclosed.is_empty() => self.has_ended = true,
            Event::Eof => return Err(malformed("it ends too early")),
            _ => {}
        }
        if let Some(element) = self.unclosed.last_mut() {
            element.text += if element.text.is_empty() { text.trim_start() } else { &text };
            if element.text.len() > PIECE_LEN_MAX {
                return Err(too_long());
            }
        }
        Ok(None)
    }
}

fn element(tag: &BytesStart<'_>, encoding: Option<&'static Encoding>) -> Result<Element> {
    let mut attributes = Vec::new();
    for attribute in tag.attributes().with_checks(false) {
        let attribute = attribute.map_err(malformed)?;
        attributes
            .push((decode(attribute.key.as_ref()).into_owned(), unescaped(decode_as(encoding, &attribute.value))));
    }
    Ok(Element { name: decode(tag.local_name().as_ref()).into_owned(), attributes, text: String::new() })
}

/// An editor that saves as UTF-8 leaves the declaration as it is.
fn decode_as(declared: Option<&'static Encoding>, bytes: &[u8]) -> String {
    let encoding = declared.filter(|_| str::from_utf8(bytes).is_err());
    encoding.map_or_else(|| decode(bytes), |encoding| encoding.decode_without_bom_handling(bytes).0).into_owned()
}

/// Scripts write names such as `H&E` without escaping them.
fn unescaped(text: String) -> String {
    if text.contains('&')
        && let Ok(plain) = unescape(&text)
    {
        plain.into_owned()
    } else {
        text
    }
}

fn malformed(cause: impl Display) -> ReadError {
    ReadError::invalid(format!("its XML is damaged or cut short ({cause})"))
}
