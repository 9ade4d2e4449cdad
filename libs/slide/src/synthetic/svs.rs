//! Streaming writer for TIFF files in Aperio's layout: image data first, directories last.
//!
//! Switches to BigTIFF if offsets exceed 32 bits. Space for either header is reserved at the start.

use std::fs::File;
use std::io::{self, BufWriter, Seek, SeekFrom, Write};
use std::path::Path;

use weezl::{BitOrder, encode::Encoder};

use super::jpeg::TileEncoder;
use super::planar_rgb::Planes;

const HEADER_BYTES: u64 = 16;
/// Rows per strip in Aperio's thumbnails and macro images.
const STRIP_ROWS: u32 = 16;

/// The byte range of a tile or strip.
#[derive(Clone, Copy, Default)]
pub(super) struct FileExtent {
    offset: u64,
    length: u32,
}

pub(super) struct SvsWriter {
    file: BufWriter<File>,
    end: u64,
    directories: Vec<DirectoryEntries>,
}

enum TagValue {
    Short(Vec<u16>),
    Long(Vec<u32>),
    /// 32 bits each in classic TIFF, 64 in BigTIFF.
    Offsets(Vec<u64>),
    Text(String),
    Bytes(Vec<u8>),
}

struct DirectoryEntries(Vec<(u16, TagValue)>);

/// Returns the entries common to all images. Tag numbers are from TIFF 6.0, and 347 from TIFF Technical Note 2.
fn common_entries(size: (u64, u64), subfile: u32, compression: u16, description: String) -> Vec<(u16, TagValue)> {
    vec![
        (254, TagValue::Long(vec![subfile])),
        (256, TagValue::Long(vec![size.0 as u32])),
        (257, TagValue::Long(vec![size.1 as u32])),
        (258, TagValue::Short(vec![8, 8, 8])),
        (259, TagValue::Short(vec![compression])),
        (262, TagValue::Short(vec![2])),
        (270, TagValue::Text(description)),
        (277, TagValue::Short(vec![3])),
        (284, TagValue::Short(vec![1])),
        (32997, TagValue::Long(vec![1])),
    ]
}

const JPEG: u16 = 7;
const LZW: u16 = 5;

impl SvsWriter {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let mut file = BufWriter::with_capacity(1 << 20, File::create(path)?);
        file.write_all(&[0; HEADER_BYTES as usize])?;
        Ok(SvsWriter { file, end: HEADER_BYTES, directories: Vec::new() })
    }

    /// Appends a tile's or a strip's data.
    pub(super) fn append(&mut self, data: &[u8]) -> io::Result<FileExtent> {
        let extent = FileExtent { offset: self.end, length: data.len() as u32 };
        self.file.write_all(data)?;
        self.end += data.len() as u64;
        Ok(extent)
    }

    /// Adds the directory of a level. `extents` lists its appended tiles in row-major order.
    pub(super) fn add_level(
        &mut self,
        size: (u64, u64),
        tile: u32,
        extents: &[FileExtent],
        encoder: &TileEncoder,
        description: String,
    ) {
        let mut entries = common_entries(size, 0, JPEG, description);
        entries.push((322, TagValue::Short(vec![tile as u16])));
        entries.push((323, TagValue::Short(vec![tile as u16])));
        entries.push((324, TagValue::Offsets(extents.iter().map(|extent| extent.offset).collect())));
        entries.push((325, TagValue::Long(extents.iter().map(|extent| extent.length).collect())));
        entries.push((347, TagValue::Bytes(encoder.tables().to_vec())));
        self.add(entries);
    }

    /// Adds an image as JPEG strips.
    pub(super) fn add_strips(
        &mut self,
        planes: &Planes,
        subfile: u32,
        encoder: &TileEncoder,
        description: String,
    ) -> io::Result<()> {
        let mut entries = common_entries((planes.width.into(), planes.height.into()), subfile, JPEG, description);
        entries.push((347, TagValue::Bytes(encoder.tables().to_vec())));
        self.append_strips(planes, entries, |strip| encoder.encode(strip))
    }

    /// Adds an image as LZW strips with horizontal prediction, as Aperio stores labels.
    pub(super) fn add_lossless(&mut self, planes: &Planes, subfile: u32, description: String) -> io::Result<()> {
        let mut entries = common_entries((planes.width.into(), planes.height.into()), subfile, LZW, description);
        entries.push((317, TagValue::Short(vec![2])));
        self.append_strips(planes, entries, |strip| {
            let mut data = Vec::with_capacity(strip.channels[0].len() * 3);
            for y in 0..strip.height {
                let mut last = [0; 3];
                for x in 0..strip.width {
                    let pixel = strip.get(x, y);
                    data.extend((0..3).map(|channel| pixel[channel].wrapping_sub(last[channel])));
                    last = pixel;
                }
            }
            Encoder::with_tiff_size_switch(BitOrder::Msb, 8).encode(&data).map_err(io::Error::other)
        })
    }

    fn append_strips(
        &mut self,
        planes: &Planes,
        mut entries: Vec<(u16, TagValue)>,
        encode: impl Fn(&Planes) -> io::Result<Vec<u8>>,
    ) -> io::Result<()> {
        let mut extents = Vec::new();
        for from in (0..planes.height).step_by(STRIP_ROWS as usize) {
            let strip = planes.rows(from, (from + STRIP_ROWS).min(planes.height));
            extents.push(self.append(&encode(&strip)?)?);
        }
        entries.push((273, TagValue::Offsets(extents.iter().map(|extent| extent.offset).collect())));
        entries.push((278, TagValue::Long(vec![STRIP_ROWS])));
        entries.push((279, TagValue::Long(extents.iter().map(|extent| extent.length).collect())));
        self.add(entries);
        Ok(())
    }

    fn add(&mut self, mut entries: Vec<(u16, TagValue)>) {
        entries.sort_by_key(|(tag, _)| *tag);
        self.directories.push(DirectoryEntries(entries));
    }

    /// Writes the directories and the header, and returns the file's length in bytes.
    pub(super) fn finish(mut self) -> io::Result<u64> {
        let start = self.end.next_multiple_of(8);
        let classic = TiffVariant { big: false };
        let (bytes, first) = match classic.lay_out(&self.directories, start) {
            (bytes, first) if start + bytes.len() as u64 <= u64::from(u32::MAX) => (bytes, classic.header(first)),
            _ => {
                let big = TiffVariant { big: true };
                let (bytes, first) = big.lay_out(&self.directories, start);
                (bytes, big.header(first))
            }
        };
        self.file.write_all(&[0; 8][..(start - self.end) as usize])?;
        self.file.write_all(&bytes)?;
        self.file.seek(SeekFrom::Start(0))?;
        self.file.write_all(&first)?;
        self.file.flush()?;
        Ok(start + bytes.len() as u64)
    }
}

/// Classic TIFF or BigTIFF, little-endian.
struct TiffVariant {
    big: bool,
}

impl TiffVariant {
    fn header(&self, first: u64) -> Vec<u8> {
        let mut header = b"II".to_vec();
        if self.big {
            header.extend([43, 0, 8, 0, 0, 0]);
        } else {
            header.extend([42, 0]);
        }
        self.put_offset(&mut header, first);
        header
    }

    /// Writes an offset or count. Classic TIFF truncates it to 32 bits, in which case [`SvsWriter::finish`] retries as
    /// BigTIFF.
    fn put_offset(&self, out: &mut Vec<u8>, value: u64) {
        let bytes = value.to_le_bytes();
        out.extend_from_slice(if self.big { &bytes } else { &bytes[..4] });
    }

    /// Serialises the directories for file offset `start`, each after its out-of-line values. Also returns the offset
    /// of the first directory.
    fn lay_out(&self, directories: &[DirectoryEntries], start: u64) -> (Vec<u8>, u64) {
        let mut out = Vec::new();
        let mut first = 0;
        let mut link: Option<usize> = None;
        for DirectoryEntries(entries) in directories {
            let mut table = Vec::new();
            for (tag, value) in entries {
                self.put_entry(&mut table, &mut out, start, *tag, value);
            }
            out.resize(out.len().next_multiple_of(8), 0);
            let here = start + out.len() as u64;
            match link {
                None => first = here,
                Some(at) => {
                    let mut bytes = Vec::new();
                    self.put_offset(&mut bytes, here);
                    out[at..at + bytes.len()].copy_from_slice(&bytes);
                }
            }
            let count = (entries.len() as u64).to_le_bytes();
            out.extend_from_slice(if self.big { &count } else { &count[..2] });
            out.extend_from_slice(&table);
            link = Some(out.len());
            self.put_offset(&mut out, 0);
        }
        (out, first)
    }

    fn put_entry(&self, table: &mut Vec<u8>, out: &mut Vec<u8>, start: u64, tag: u16, value: &TagValue) {
        let mut data = Vec::new();
        let (kind, count): (u16, usize) = match value {
            TagValue::Short(values) => {
                values.iter().for_each(|value| data.extend(value.to_le_bytes()));
                (3, values.len())
            }
            TagValue::Long(values) => {
                values.iter().for_each(|value| data.extend(value.to_le_bytes()));
                (4, values.len())
            }
            TagValue::Offsets(values) => {
                values.iter().for_each(|&value| self.put_offset(&mut data, value));
                (if self.big { 16 } else { 4 }, values.len())
            }
            TagValue::Text(text) => {
                data.extend(text.bytes());
                data.push(0);
                (2, data.len())
            }
            TagValue::Bytes(bytes) => {
                data.extend(bytes);
                (7, bytes.len())
            }
        };
        table.extend(tag.to_le_bytes());
        table.extend(kind.to_le_bytes());
        self.put_offset(table, count as u64);
        let inline_len = if self.big { 8 } else { 4 };
        if data.len() <= inline_len {
            data.resize(inline_len, 0);
            table.extend(data);
        } else {
            out.resize(out.len().next_multiple_of(8), 0);
            self.put_offset(table, start + out.len() as u64);
            out.extend(data);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directories() -> Vec<DirectoryEntries> {
        vec![
            DirectoryEntries(vec![(256, TagValue::Long(vec![7])), (270, TagValue::Text("longer than eight".into()))]),
            DirectoryEntries(vec![(324, TagValue::Offsets(vec![1 << 33, 5]))]),
        ]
    }

    fn number(bytes: &[u8], at: u64, width: usize) -> u64 {
        let mut value = [0; 8];
        value[..width].copy_from_slice(&bytes[at as usize..at as usize + width]);
        u64::from_le_bytes(value)
    }

    /// Parses the serialised directories and returns each tag with the first eight bytes of its value.
    fn walk(big: bool) -> Vec<(u64, u64)> {
        let variant = TiffVariant { big };
        let start = 4096;
        let (serialised, first) = variant.lay_out(&directories(), start);
        let mut bytes = variant.header(first);
        assert_eq!(bytes.len(), if big { 16 } else { 8 });
        bytes.resize(start as usize, 0);
        bytes.extend(serialised);
        bytes.extend([0; 8]);
        let (word, count_width, entry) = if big { (8, 8, 20) } else { (4, 2, 12) };
        let mut found = Vec::new();
        let mut at = number(&bytes, if big { 8 } else { 4 }, word);
        while at != 0 {
            let entries = number(&bytes, at, count_width);
            at += count_width as u64;
            for _ in 0..entries {
                let tag = number(&bytes, at, 2);
                let size = number(&bytes, at + 4, word) * if number(&bytes, at + 2, 2) == 2 { 1 } else { word as u64 };
                let value = at + 4 + word as u64;
                let offset = if size > word as u64 { number(&bytes, value, word) } else { value };
                found.push((tag, number(&bytes, offset, 8)));
                at += entry;
            }
            at = number(&bytes, at, word);
        }
        found
    }

    #[test]
    fn classic_and_big_tiff_directories_round_trip() {
        let text = u64::from_le_bytes(*b"longer t");
        assert_eq!(walk(true), [(256, 7), (270, text), (324, 1 << 33)]);
        let classic = walk(false);
        assert_eq!(classic[0].1 & 0xFFFF_FFFF, 7);
        assert_eq!(classic[1], (270, text));
        assert_eq!(classic[2], (324, 5 << 32));
    }
}
