//! Writes data sets in the little-endian transfer syntaxes (PS3.5, 7), and the header of a file (PS3.10, 7.1).

use super::{
    attributes::{self as tag, Attribute},
    dataset::Dataset,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Names this program to others.
pub const IMPLEMENTATION_CLASS: &str = "2.25.25947406773799779264850965951387073757";

impl Dataset {
    /// Encodes the elements, which must be among those of [`attributes`](super::attributes).
    pub fn encode(&self, is_implicit: bool) -> Vec<u8> {
        encode(&self.0, is_implicit)
    }

    /// Encodes the elements of one group, after the element that has their length.
    pub fn encode_group(self, length: Attribute, is_implicit: bool) -> Vec<u8> {
        let len = self.encode(is_implicit).len();
        self.with(length, len).encode(is_implicit)
    }
}

/// Returns what comes before the data set in a file.
pub fn file_header(class: &str, instance: &str, transfer_syntax: &str) -> Vec<u8> {
    let meta = Dataset::default()
        .with_member(tag::FileMetaInformationVersion, Some(("InlineBinary", BASE64_STANDARD.encode([0, 1]).into())))
        .with(tag::MediaStorageSOPClassUID, class)
        .with(tag::MediaStorageSOPInstanceUID, instance)
        .with(tag::TransferSyntaxUID, transfer_syntax)
        .with(tag::ImplementationClassUID, IMPLEMENTATION_CLASS);
    [&[0; 128][..], b"DICM", &meta.encode_group(tag::FileMetaInformationGroupLength, false)].concat()
}

/// Appends an item of a sequence, or a fragment of pixel data.
pub fn write_item(out: &mut Vec<u8>, content: &[u8]) {
    out.extend(b"\xfe\xff\x00\xe0");
    out.extend((content.len().next_multiple_of(2) as u32).to_le_bytes());
    out.extend(content);
    out.extend(&[0][..content.len() % 2]);
}

fn encode(elements: &Map<String, Value>, is_implicit: bool) -> Vec<u8> {
    let mut out = Vec::new();
    for (tag, element) in BTreeMap::from_iter(elements) {
        let vr = element["vr"].as_str().unwrap_or_default();
        let mut value = encode_value(element, vr, is_implicit);
        value.resize(value.len().next_multiple_of(2), if matches!(vr, "UI" | "OB") { 0 } else { b' ' });
        out.extend(u32::from_str_radix(tag, 16).unwrap_or_default().rotate_left(16).to_le_bytes());
        let len = (value.len() as u32).to_le_bytes();
        match vr {
            _ if is_implicit => out.extend(len),
            "OB" | "SQ" | "UR" | "UT" => out.extend([vr.as_bytes(), &[0; 2], &len].concat()),
            _ => out.extend([vr.as_bytes(), &len[..2]].concat()),
        }
        out.extend(value);
    }
    out
}

fn encode_value(element: &Value, vr: &str, is_implicit: bool) -> Vec<u8> {
    let mut out =
        element["InlineBinary"].as_str().and_then(|text| BASE64_STANDARD.decode(text).ok()).unwrap_or_default();
    for (index, value) in element["Value"].as_array().into_iter().flatten().enumerate() {
        let number = value.as_f64().unwrap_or_default();
        match (vr, value) {
            (_, Value::Object(item)) => write_item(&mut out, &encode(item, is_implicit)),
            ("US", _) => out.extend((number as u16).to_le_bytes()),
            ("UL", _) => out.extend((number as u32).to_le_bytes()),
            ("FL", _) => out.extend((number as f32).to_le_bytes()),
            _ => {
                out.extend((index > 0).then_some(b'\\'));
                out.extend(value.as_str().map_or_else(|| format!("{:.16}", number.to_string()), str::to_owned).bytes());
            }
        }
    }
    out
}
