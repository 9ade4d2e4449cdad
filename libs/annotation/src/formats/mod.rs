//! Unpacks a file and finds its format, by its content.

mod asap;
mod drawing;
pub(crate) mod geojson;
mod imagescope;
pub(crate) mod json_objects;
mod ndp_view;
mod xml_elements;
mod zip_member;

use crate::{
    SeekRead, SlideFrame,
    collector::Collector,
    error::{ReadError, Result},
};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;
use geojson::{GeoJsonReader, OwnId};
use microtome_proto::limits::ANNOTATION_FILE_LEN_MAX;
use microtome_text::decode_part as decode;
use std::io::{self, BufRead, BufReader, Read};
use xml_elements::XmlElements;

const BUFFER_LEN: usize = 64 << 10;
const NESTING_MAX: usize = 64;
/// Positions that are held in memory at a time.
const POINTS_MAX: usize = 12_000_000;

pub(crate) fn read(
    file: &mut dyn SeekRead,
    slide: Option<&SlideFrame>,
    own_id: OwnId<'_>,
    collector: &mut Collector,
) -> Result<()> {
    unpack(file, ANNOTATION_FILE_LEN_MAX, &mut |text| read_text(text, slide, own_id, collector))
}

/// Passes on the file's text as UTF-8, unless it has more than `len_max` bytes.
pub(crate) fn unpack(
    file: &mut dyn SeekRead,
    len_max: u64,
    take: &mut dyn FnMut(&mut dyn BufRead) -> Result<()>,
) -> Result<()> {
    let start = first_bytes(file)?;
    file.rewind()?;
    let mut archive;
    let unpacked: Box<dyn Read> = match &start[..] {
        [0x1f, 0x8b] => Box::new(MultiGzDecoder::new(file)),
        b"PK" => {
            let name;
            (archive, name) = zip_member::find(file)?;
            Box::new(
                archive
                    .by_name(&name)
                    .map_err(|error| ReadError::invalid(format!("'{name}' cannot be unpacked ({error})")))?,
            )
        }
        [0xac, 0xed] => {
            return Err(ReadError::invalid("it seems to be QuPath's own data file: export the objects as GeoJSON"));
        }
        _ => Box::new(file),
    };
    let mut limited = unpacked.take(len_max + 1);
    let outcome = decoded(&mut limited).and_then(|mut text| take(&mut text));
    if limited.limit() == 0 {
        return Err(ReadError::too_large(format!("it is larger than {} MiB when unpacked", len_max >> 20)));
    }
    outcome
}

fn first_bytes(file: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    file.take(2).read_to_end(&mut start)?;
    Ok(start)
}

fn decoded(file: &mut dyn Read) -> Result<impl BufRead> {
    let decoded = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(file);
    let mut text = BufReader::with_capacity(BUFFER_LEN, decoded);
    if text.fill_buf()?.iter().take(2).any(|byte| *byte == 0) {
        return Err(ReadError::invalid("it is no text, or is UTF-16 without a byte-order mark: save it as UTF-8"));
    }
    Ok(text)
}

fn read_text(
    text: &mut dyn BufRead,
    slide: Option<&SlideFrame>,
    own_id: OwnId<'_>,
    collector: &mut Collector,
) -> Result<()> {
    match next_sign(text)? {
        Some(b'{' | b'[') => GeoJsonReader { own_id, collector }.read_file(text),
        Some(b'<') => {
            let (root, elements) = XmlElements::open(text)?;
            match root.name.as_str() {
                "ASAP_Annotations" => asap::read(elements, collector),
                "Annotations" => imagescope::read(&root, elements, slide, collector),
                "annotations" => ndp_view::read(elements, slide, collector),
                _ => Err(unknown_format()),
            }
        }
        Some(_) => Err(unknown_format()),
        None => Err(ReadError::invalid("it is empty")),
    }
}

fn unknown_format() -> ReadError {
    ReadError::invalid("it is neither GeoJSON nor the XML of ImageScope, ASAP or NDP.view")
}

/// Skips white space and the separator of JSON sequences. Returns the next byte, which stays unread.
pub(crate) fn next_sign(text: &mut dyn BufRead) -> io::Result<Option<u8>> {
    loop {
        let buffer = text.fill_buf()?;
        let blanks = buffer.iter().take_while(|byte| byte.is_ascii_whitespace() || **byte == 0x1e).count();
        if blanks == 0 {
            return Ok(buffer.first().copied());
        }
        text.consume(blanks);
    }
}

fn check_nesting(depth: usize) -> Result<()> {
    if depth > NESTING_MAX {
        Err(ReadError::invalid(format!("it is nested more than {NESTING_MAX} deep")))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_needs_its_mark() {
        let read = |file: Vec<u8>| decoded(&mut &file[..]).map(|text| io::read_to_string(text).unwrap());
        for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
            let utf16 = |text: &str| text.encode_utf16().flat_map(bytes_of).collect();
            assert_eq!(read(utf16("\u{feff}[\"5 µm\"]")).unwrap(), "[\"5 µm\"]");
            assert!(read(utf16("[]")).unwrap_err().to_string().contains("without a byte-order mark"));
        }
        assert_eq!(read("\u{feff}[]".into()).unwrap(), "[]");
    }
}
