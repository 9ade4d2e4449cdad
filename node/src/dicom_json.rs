//! Converts stored data sets to DICOM's JSON model (PS3.18, annex F).

use base64::prelude::{BASE64_STANDARD, Engine as _};
use dicom_core::dictionary::DataDictionary as _;
use dicom_dictionary_std::StandardDataDictionary;
use dicom_encoding::text::{SpecificCharacterSet, TextCodec as _};
use microtome_incoming_http::dicom::{
    Dataset, SERIES_ATTRIBUTES, STUDY_ATTRIBUTES, attributes as tag, attributes::Attribute, is_uid,
};
use microtome_proto::internal::DicomSeries;
use microtome_slide::{
    ReadAt, Slide, SlideError,
    dicom::{self, Element, ElementReader, Instance, Tag},
};
use serde_json::{Value, json};
use std::{io::Write as _, ops::Range};

/// The positions of half a million frames fit.
const JSON_LEN_MAX: usize = 256 << 20;
pub(crate) const INLINE_LEN_MAX: u64 = 1 << 20;
const CHARACTER_SET: Tag = 0x0008_0005;

/// Returns some of a file's short attributes.
pub(crate) fn attributes(instance: &Instance, wanted: &[Attribute]) -> Dataset {
    let characters = dicom::text(instance.value(CHARACTER_SET));
    let entry = |tag: Tag| (format!("{tag:08X}"), element(form_of(tag), instance.value(tag), &characters));
    Dataset(wanted.iter().map(|attribute| entry(attribute.number())).collect())
}

/// Returns `None` unless the slide is DICOM, with UIDs that can name it.
pub(crate) fn series(slide: &Slide) -> Option<DicomSeries> {
    let instances = slide.dicom_instances();
    let largest = instances.iter().max_by_key(|instance| instance.bytes.end - instance.bytes.start)?;
    let (study, series) = (attributes(largest, &STUDY_ATTRIBUTES), attributes(largest, &SERIES_ATTRIBUTES));
    let uid = series.text(tag::SeriesInstanceUID);
    let is_valid =
        is_uid(&uid) && is_uid(&study.text(tag::StudyInstanceUID)) && instances.iter().all(|one| is_uid(&one.uid()));
    is_valid.then_some(DicomSeries { uid, study: study.0, series: series.0 })
}

/// Parses a command, or the short data set that follows it.
pub(crate) fn parse(bytes: &dyn ReadAt, is_implicit: bool) -> Option<Dataset> {
    let mut json = Vec::new();
    write(ElementReader::of_message(bytes, is_implicit), INLINE_LEN_MAX, &|_| String::new(), &mut json).ok()?;
    serde_json::from_slice(&json).ok()
}

/// Appends all elements but the file's header and the pixels. Binary values above `inline_len_max` get a URL.
pub(crate) fn write(
    mut reader: ElementReader<'_>,
    inline_len_max: u64,
    url_of: &dyn Fn(&Range<u64>) -> String,
    out: &mut Vec<u8>,
) -> Result<(), SlideError> {
    // Sequences are at even depths, and their items at odd ones.
    let close =
        |out: &mut Vec<u8>, depths: Range<usize>| out.extend(depths.rev().flat_map(|depth| &b"]}"[depth % 2..]));
    let (mut open, mut characters) = (0, String::new());
    out.push(b'{');
    reader.walk(|reader, &Element { tag, form, depth, ref value, .. }| {
        close(out, depth..open);
        open = depth + usize::from(value.is_none());
        if out.len() > JSON_LEN_MAX {
            return Err(SlideError::TooLarge(format!(
                "the metadata exceeds {} MiB; retrieve the instance",
                JSON_LEN_MAX >> 20
            )));
        }
        let is_left_out = depth % 2 == 1 || matches!(tag >> 16, 2 | 0x7fe0) || tag as u16 == 0;
        if value.is_some() && is_left_out {
            return Ok(());
        }
        out.extend((!matches!(out.last(), Some(b'{' | b'['))).then_some(b','));
        let Some(value) = value else {
            return Ok(if depth % 2 == 1 {
                write!(out, "{{")
            } else {
                write!(out, r#""{tag:08X}":{{"vr":"SQ","Value":["#)
            }?);
        };
        let form = form.and_then(dicom_core::VR::from_binary).map_or_else(|| form_of(tag), dicom_core::VR::to_string);
        let json = if value.end - value.start > if is_binary(form) { inline_len_max } else { INLINE_LEN_MAX } {
            json!({ "vr": form, "BulkDataURI": url_of(value) })
        } else if tag == CHARACTER_SET {
            characters = dicom::text(reader.bytes(value.start..value.end.min(value.start + 64))?);
            element("CS", b"ISO_IR 192", "")
        } else {
            element(form, reader.bytes(value.clone())?, &characters)
        };
        Ok(write!(out, r#""{tag:08X}":{json}"#)?)
    })?;
    close(out, 0..open);
    out.push(b'}');
    Ok(())
}

fn form_of(tag: Tag) -> &'static str {
    StandardDataDictionary
        .by_tag(dicom_core::Tag((tag >> 16) as u16, tag as u16))
        .map_or("UN", |entry| entry.vr.relaxed().to_string())
}

fn is_binary(form: &str) -> bool {
    form.starts_with('O') || form == "UN"
}

fn element(form: &str, bytes: &[u8], characters: &str) -> Value {
    fn numbers<const LEN: usize, T: Into<Value>>(bytes: &[u8], decode: fn([u8; LEN]) -> T) -> Vec<Value> {
        bytes.as_chunks().0.iter().map(|number| decode(*number).into()).collect()
    }
    let values = match form {
        _ if bytes.is_empty() || form == "SQ" => Vec::new(),
        _ if is_binary(form) => return json!({ "vr": form, "InlineBinary": BASE64_STANDARD.encode(bytes) }),
        "AT" => numbers(bytes, |tag| format!("{:08X}", u32::from_le_bytes(tag).rotate_left(16))),
        "FD" => numbers(bytes, f64::from_le_bytes),
        "FL" => numbers(bytes, f32::from_le_bytes),
        "SL" => numbers(bytes, i32::from_le_bytes),
        "SS" => numbers(bytes, i16::from_le_bytes),
        "SV" => numbers(bytes, i64::from_le_bytes),
        "UL" => numbers(bytes, u32::from_le_bytes),
        "US" => numbers(bytes, u16::from_le_bytes),
        "UV" => numbers(bytes, u64::from_le_bytes),

        "LT" | "ST" | "UR" | "UT" => vec![decode(bytes, characters).trim_end_matches([' ', '\0']).into()],
        _ => {
            decode(bytes, characters).split('\\').map(|text| text_value(form, text.trim_matches([' ', '\0']))).collect()
        }
    };
    if values.iter().all(Value::is_null) { json!({ "vr": form }) } else { json!({ "vr": form, "Value": values }) }
}

fn text_value(form: &str, text: &str) -> Value {
    match form {
        _ if text.is_empty() => Value::Null,
        "IS" => text.parse::<i64>().ok().into(),
        "DS" => text.replace(',', ".").parse::<f64>().ok().into(),
        "PN" => ["Alphabetic", "Ideographic", "Phonetic"]
            .into_iter()
            .zip(text.split('='))
            .filter(|(_, name)| !name.is_empty())
            .collect(),
        _ => text.into(),
    }
}

/// Of several character sets, the last is the one beyond ASCII. Writers that name none use UTF-8 or Latin-1.
fn decode(bytes: &[u8], characters: &str) -> String {
    let named = characters.rsplit('\\').next().and_then(SpecificCharacterSet::from_code);
    match (named, str::from_utf8(bytes)) {
        (None, Ok(text)) => text.to_owned(),
        (_, Ok(text)) if text.is_ascii() && !text.contains('\x1b') => text.to_owned(),
        // The library keeps the escapes that announce Korean and Chinese.
        (named, _) => {
            named.unwrap_or_default().decode(bytes).unwrap_or_default().replace("\x1b$)C", "").replace("\x1b$)A", "")
        }
    }
}
