//! Parses TIFF and BigTIFF directories and field values without interpreting them. No count, offset or length from the
//! file is trusted.

mod completeness;
mod directory;
mod header;
mod rewrite;
pub(crate) mod tags;
mod tile_offsets;

pub use completeness::is_tiff_complete;
pub(crate) use directory::{ASCII, Directory, Field};
pub(crate) use header::ByteOrder;
pub(crate) use rewrite::Patch;
pub(crate) use tile_offsets::TagTable;

use crate::{
    ReadAt, SlideError,
    error::Result,
    limits::{DIRECTORIES_MAX, FIELD_BYTES_MAX, FILE_FIELDS_MAX, LEVELS_MAX, RASTERS_MAX, TEXT_LEN_MAX},
};
use directory::{DOUBLE, FLOAT, RATIONAL, SRATIONAL};
use header::{OffsetWidth, TiffLayout};
use std::{cell::Cell, collections::HashSet};

/// A parsed TIFF, used while a slide is opened.
pub(crate) struct Tiff<'a> {
    pub(crate) source: &'a dyn ReadAt,
    layout: TiffLayout,
    /// The images of the main chain, in the file's order; there is at least one.
    pub(crate) directories: Vec<Directory>,
    value_bytes_read: Cell<u64>,
    rasters_read: Cell<usize>,
}

impl<'a> Tiff<'a> {
    /// Reads the header and all directories, but no out-of-line values.
    pub(crate) fn open(source: &'a dyn ReadAt) -> Result<Self> {
        let (layout, offset) = header::read(source)?;
        let (layout, mut offset) = detect_ndpi(source, layout)?.unwrap_or((layout, offset));
        let (mut directories, mut visited, mut fields) = (Vec::new(), HashSet::new(), 0);
        while offset != 0 {
            if !visited.insert(offset) {
                return Err(SlideError::Damaged(format!("the TIFF directories form a loop at byte {offset}")));
            }
            if directories.len() == DIRECTORIES_MAX {
                return Err(SlideError::Unsupported(format!("a TIFF with more than {DIRECTORIES_MAX} images")));
            }
            let (directory, next) = Directory::read(source, layout, offset)?;
            fields += directory.field_count();
            if fields > FILE_FIELDS_MAX {
                return Err(SlideError::Unsupported(format!("a TIFF with more than {FILE_FIELDS_MAX} tags")));
            }
            directories.push(directory);
            offset = next;
        }
        if directories.is_empty() {
            return Err(SlideError::NotASlide("the TIFF holds no image".into()));
        }
        Ok(Self { source, layout, directories, value_bytes_read: Cell::new(0), rasters_read: Cell::new(0) })
    }

    /// Counts a directory that the slide may keep, and fails if there are too many.
    pub(crate) fn count_raster(&self) -> Result<()> {
        self.rasters_read.update(|count| count + 1);
        if self.rasters_read.get() <= RASTERS_MAX {
            Ok(())
        } else {
            Err(SlideError::Unsupported(format!("a slide with more than {RASTERS_MAX} levels in all channels")))
        }
    }

    /// Returns the tagged width and height, or 0 where a tag is missing.
    pub(crate) fn image_size(&self, directory: &Directory) -> Result<(u64, u64)> {
        let side = |tag| self.uint(directory, tag).map(Option::unwrap_or_default);
        Ok((side(tags::IMAGE_WIDTH)?, side(tags::IMAGE_LENGTH)?))
    }

    /// Returns true if Aperio's software has written the file.
    pub(crate) fn is_aperio(&self) -> Result<bool> {
        let description = self.directories.first().and_then(|first| first.field(tags::IMAGE_DESCRIPTION));
        description
            .filter(|field| is_text(field))
            .map_or(Ok(false), |field| Ok(is_aperio_description(&self.bytes_of(field, 16)?)))
    }

    /// libvips converts JPEG 2000 tiles to YCbCr and tags them as RGB. Versions 8.14 and 8.18 convert each smaller level
    /// once more. Unlike other writers of this compression number, it states an orientation and does not name itself.
    pub(crate) fn has_jpeg_2000_of_libvips(&self) -> bool {
        self.directories.first().is_some_and(|first| {
            let has = |tag, value| self.uint(first, tag).ok() == Some(Some(value));
            has(tags::COMPRESSION, 33004)
                && has(tags::PHOTOMETRIC, 2)
                && has(tags::SAMPLES_PER_PIXEL, 3)
                && first.field(tags::ORIENTATION).is_some()
                && first.field(tags::SOFTWARE).is_none()
        })
    }

    /// Reads up to [`LEVELS_MAX`] SubIFDs of `directory`. Does not follow their chains or children.
    pub(crate) fn children(&self, directory: &Directory) -> Result<Vec<Directory>> {
        let Some(offsets) = self.table(directory, tags::SUB_IFDS)? else { return Ok(Vec::new()) };
        let offsets = (0..offsets.count.min(LEVELS_MAX as u64)).map(|index| offsets.get(self.source, index));
        let read = |offset| Ok(Directory::read(self.source, self.layout, offset?)?.0);
        offsets.filter(|offset| !matches!(offset, Ok(0))).map(read).collect()
    }

    pub(crate) fn file_len(&self) -> u64 {
        self.source.len()
    }

    /// Returns the file's byte order, which also applies to 16-bit samples.
    pub(crate) fn byte_order(&self) -> ByteOrder {
        self.layout.order
    }

    /// Reads the first value of a field as an unsigned integer.
    pub(crate) fn uint(&self, directory: &Directory, tag: u16) -> Result<Option<u64>> {
        let Some(field) = directory.field(tag).filter(|field| field.count > 0) else { return Ok(None) };
        let len = field.value_len().ok_or_else(|| invalid_field(field))?;
        let value = self.decode_uint(field, &self.bytes_of(field, len)?);
        value.map(Some).ok_or_else(|| invalid_field(field))
    }

    /// Like libtiff, also accepts signed types if the value is not negative.
    fn decode_uint(&self, field: &Field, value: &[u8]) -> Option<u64> {
        if field.is_signed_int() {
            self.layout.order.int(value).try_into().ok()
        } else {
            field.is_uint().then(|| self.layout.order.uint(value))
        }
    }

    /// Reads the first value of a field as a signed integer.
    pub(crate) fn int(&self, directory: &Directory, tag: u16) -> Result<Option<i64>> {
        let Some(field) = directory.field(tag).filter(|field| field.count > 0) else { return Ok(None) };
        match field.value_len().filter(|_| field.is_signed_int()) {
            Some(len) => Ok(Some(self.layout.order.int(&self.bytes_of(field, len)?))),
            None => Ok(self.uint(directory, tag)?.and_then(|number| i64::try_from(number).ok())),
        }
    }

    /// Reads all values of a field, failing if there are more than `count_max`. A missing field has none.
    pub(crate) fn uints(&self, directory: &Directory, tag: u16, count_max: u64) -> Result<Vec<u64>> {
        let Some(field) = directory.field(tag) else { return Ok(Vec::new()) };
        let len = field.value_len().filter(|_| field.count <= count_max).ok_or_else(|| invalid_field(field))?;
        let bytes = self.bytes_of(field, len * count_max)?;
        let values = bytes.chunks_exact(len as usize).map(|value| self.decode_uint(field, value));
        values.collect::<Option<_>>().ok_or_else(|| invalid_field(field))
    }

    /// Reads a text field, truncated at the first NUL or at [`TEXT_LEN_MAX`] bytes.
    pub(crate) fn text(&self, directory: &Directory, tag: u16) -> Result<Option<String>> {
        self.text_start(directory, tag, TEXT_LEN_MAX)
    }

    /// Like [`Self::text`], for the first `len` bytes.
    pub(crate) fn text_start(&self, directory: &Directory, tag: u16, len: u64) -> Result<Option<String>> {
        let Some(field) = directory.field(tag).filter(|field| is_text(field)) else { return Ok(None) };
        Ok(Some(decode_text(self.bytes_of(field, len)?)))
    }

    /// Reads a text field up to its first NUL, with its file offset. Fails if it exceeds `len_max` bytes.
    pub(crate) fn long_text(&self, directory: &Directory, tag: u16, len_max: u64) -> Result<Option<(String, u64)>> {
        let Some(field) = directory.field(tag).filter(|field| is_text(field)) else { return Ok(None) };
        if field.count > len_max {
            return Err(SlideError::Unsupported(format!("a text of {} bytes in tag {tag}", field.count)));
        }
        Ok(Some((decode_text(self.bytes_of(field, len_max)?), field.at)))
    }

    /// Returns how many bytes a text has in the file before its first NUL. Its decoded form may have more.
    pub(crate) fn stored_text_len(&self, field: &Field, len_max: u64) -> Result<u64> {
        Ok(self.bytes_of(field, len_max)?.iter().take_while(|&&byte| byte != 0).count() as u64)
    }

    /// Reads a byte field. Fails if it exceeds `len_max` bytes.
    pub(crate) fn bytes(&self, directory: &Directory, tag: u16, len_max: u64) -> Result<Option<Vec<u8>>> {
        let Some(field) = directory.field(tag) else { return Ok(None) };
        if !matches!(field.kind, 1 | 7) || field.count > len_max {
            return Err(invalid_field(field));
        }
        self.bytes_of(field, len_max).map(Some)
    }

    /// Reads a short byte range that is not a field value.
    pub(crate) fn read_range(&self, at: u64, len: u64) -> Result<Vec<u8>> {
        match at.checked_add(len) {
            Some(end) if end <= self.source.len() && len <= TEXT_LEN_MAX => {
                let mut bytes = vec![0; len as usize];
                self.source.read_exact_at(&mut bytes, at)?;
                Ok(bytes)
            }
            _ => Err(SlideError::Damaged(format!("{len} bytes at byte {at} are outside the file"))),
        }
    }

    /// Reads the first value of an integer, rational or floating-point field.
    pub(crate) fn number(&self, directory: &Directory, tag: u16) -> Result<Option<f64>> {
        let Some(field) = directory.field(tag).filter(|field| field.count > 0) else { return Ok(None) };
        let len = field.value_len().ok_or_else(|| invalid_field(field))?;
        Ok(self.decode_number(field, &self.bytes_of(field, len)?))
    }

    /// Reads exactly `COUNT` numbers. Returns `None` for another count or a zero denominator.
    pub(crate) fn numbers<const COUNT: usize>(&self, directory: &Directory, tag: u16) -> Result<Option<[f32; COUNT]>> {
        let Some(field) = directory.field(tag) else { return Ok(None) };
        let Some(len) = field.value_len().filter(|_| field.count == COUNT as u64) else { return Ok(None) };
        let bytes = self.bytes_of(field, len * COUNT as u64)?;
        let numbers = bytes.chunks_exact(len as usize).filter_map(|value| self.decode_number(field, value));
        Ok(numbers.map(|number| number as f32).collect::<Vec<f32>>().try_into().ok())
    }

    /// Decodes one value of any numeric type.
    fn decode_number(&self, field: &Field, value: &[u8]) -> Option<f64> {
        let order = self.layout.order;
        let number = match field.kind {
            _ if field.is_uint() => order.uint(value) as f64,
            _ if field.is_signed_int() => order.int(value) as f64,
            RATIONAL => order.uint(&value[..4]) as f64 / order.uint(&value[4..]) as f64,
            SRATIONAL => order.int(&value[..4]) as f64 / order.int(&value[4..]) as f64,
            FLOAT => f32::from_bits(order.uint(value) as u32).into(),
            DOUBLE => f64::from_bits(order.uint(value)),
            _ => return None,
        };
        number.is_finite().then_some(number)
    }

    /// Returns a handle for reading a field's values on demand.
    pub(crate) fn table(&self, directory: &Directory, tag: u16) -> Result<Option<TagTable>> {
        directory.field(tag).map_or(Ok(None), |field| self.table_of(field))
    }

    fn table_of(&self, field: &Field) -> Result<Option<TagTable>> {
        if field.count == 0 {
            return Ok(None);
        }
        let len = field.value_len().filter(|_| field.is_uint()).ok_or_else(|| invalid_field(field))?;
        self.check_inside(field)?;
        Ok(Some(TagTable { at: field.at, count: field.count, value_len: len as u8, order: self.layout.order }))
    }

    /// Reads the first `len_max` bytes of a field's values, or all if there are fewer.
    fn bytes_of(&self, field: &Field, len_max: u64) -> Result<Vec<u8>> {
        let len = self.check_inside(field)?.min(len_max) as usize;
        if let Some(inline) = field.inline {
            return Ok(inline[..len.min(8)].to_vec());
        }
        self.value_bytes_read.update(|read| read + len as u64);
        if self.value_bytes_read.get() > FIELD_BYTES_MAX {
            return Err(SlideError::Unsupported(format!("a TIFF with more than {FIELD_BYTES_MAX} bytes of tags")));
        }
        let mut bytes = vec![0; len];
        self.source.read_exact_at(&mut bytes, field.at)?;
        Ok(bytes)
    }

    /// Checks that a field's values are inside the file and returns their length in bytes.
    pub(crate) fn check_inside(&self, field: &Field) -> Result<u64> {
        let len = field.value_len().ok_or_else(|| invalid_field(field))?.checked_mul(field.count);
        let fits = |len: u64| field.at.checked_add(len).is_some_and(|end| end <= self.source.len());
        len.filter(|&len| fits(len)).ok_or_else(|| {
            SlideError::Damaged(format!(
                "tag {} declares {} values at byte {}, more than the file has",
                field.tag, field.count, field.at
            ))
        })
    }
}

/// Detects NDPI: read as 64 bits, the first offset of a classic TIFF points to a directory with Hamamatsu's format tag.
fn detect_ndpi(source: &dyn ReadAt, layout: TiffLayout) -> Result<Option<(TiffLayout, u64)>> {
    if layout.width != OffsetWidth::Classic || source.len() < 12 {
        return Ok(None);
    }
    let mut offset = [0; 8];
    source.read_exact_at(&mut offset, 4)?;
    let (layout, offset) = (TiffLayout { width: OffsetWidth::Ndpi, ..layout }, layout.order.uint(&offset));
    match Directory::read(source, layout, offset) {
        Ok((first, _)) if first.has(tags::NDPI_FORMAT) => Ok(Some((layout, offset))),
        Err(SlideError::Io(error)) => Err(error.into()),
        _ => Ok(None),
    }
}

fn is_text(field: &Field) -> bool {
    matches!(field.kind, 1 | 2 | 7)
}

/// Decodes text up to the first NUL.
fn decode_text(mut bytes: Vec<u8>) -> String {
    bytes.truncate(bytes.iter().position(|&byte| byte == 0).unwrap_or(bytes.len()));
    // A limit on the length may have cut the last character.
    if let Err(error) = str::from_utf8(&bytes)
        && error.error_len().is_none()
    {
        bytes.truncate(error.valid_up_to());
    }
    microtome_text::decode_part(&bytes).into_owned()
}

fn invalid_field(field: &Field) -> SlideError {
    SlideError::Damaged(format!("tag {} has {} values of type {}", field.tag, field.count, field.kind))
}

/// Motic and Mikroscan write Aperio's format under their own names.
pub(crate) fn is_aperio_description(text: &[u8]) -> bool {
    ["Aperio", "Motic ", "Mikroscan "].iter().any(|start| text.starts_with(start.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::decode_text;

    #[test]
    fn a_text_is_read_as_scanners_write_it() {
        assert_eq!(decode_text(b"0.25 \xb5m|5 \x80\0rest".to_vec()), "0.25 µm|5 €");
        assert_eq!(decode_text("0.25 µm".into()), "0.25 µm");
        assert_eq!(decode_text("µm €".as_bytes()[..6].to_vec()), "µm ");
    }
}
