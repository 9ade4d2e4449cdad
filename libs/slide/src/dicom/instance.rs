//! Reads one file of a DICOM slide: its attributes, and where its frames are.

use super::{
    codec::{self, PixelAttributes},
    elements::{Element, ElementReader, FIRST_ELEMENT_AT, PixelData, TRANSFER_SYNTAX, Tag, text},
};
use crate::{
    ReadAt, SlideError,
    error::Result,
    limits::{CHANNELS_MAX, DICOM_ELEMENTS_MAX, INDEXED_TILES_MAX},
    number,
    raster::IndexedTile,
    tiff::ByteOrder,
};
use std::{collections::HashMap, ops::Range};

pub(crate) const IMAGE_TYPE: Tag = 0x0008_0008;
pub(crate) const SERIES: Tag = 0x0020_000e;
pub(crate) const CONCATENATION: Tag = 0x0020_9161;
pub(crate) const FRAMES_BEFORE: Tag = 0x0020_9228;
pub(crate) const PIXEL_SPACING: Tag = 0x0028_0030;
pub(crate) const OBJECTIVE_POWER: Tag = 0x0048_0112;
pub(crate) const OPTICAL_PATHS: Tag = 0x0048_0302;
pub(crate) const FOCAL_PLANES: Tag = 0x0048_0303;
pub(crate) const BARCODE: Tag = 0x2200_0005;
pub(crate) const ORGANIZATION: Tag = 0x0020_9311;
pub(crate) const INSTANCE: Tag = 0x0008_0018;
pub(crate) const BITS_STORED: Tag = 0x0028_0101;
pub(crate) const SAMPLES_PER_PIXEL: Tag = 0x0028_0002;
pub(crate) const BURNED_IN_ANNOTATION: Tag = 0x0028_0301;
pub(crate) const LABEL_IN_IMAGE: Tag = 0x0048_0010;

pub(crate) const PYRAMID: Tag = 0x0008_0019;
pub(crate) const CONCATENATED_FILES: Tag = 0x0020_9163;
pub(crate) const X_OFFSET: Tag = 0x0040_072a;
pub(crate) const Y_OFFSET: Tag = 0x0040_073a;
pub(crate) const ORIENTATION: Tag = 0x0048_0102;
const PHOTOMETRIC: Tag = 0x0028_0004;
const PLANAR: Tag = 0x0028_0006;
const SIGNED: Tag = 0x0028_0103;
const FRAMES: Tag = 0x0028_0008;
const ROWS: Tag = 0x0028_0010;
const COLUMNS: Tag = 0x0028_0011;
const BITS_ALLOCATED: Tag = 0x0028_0100;

const ICC_PROFILE: Tag = 0x0028_2000;
const CONTAINER: Tag = 0x0040_0512;
const Z_OFFSET: Tag = 0x0040_074a;
const TOTAL_COLUMNS: Tag = 0x0048_0006;
const TOTAL_ROWS: Tag = 0x0048_0007;
const ORIGIN_SEQUENCE: Tag = 0x0048_0008;
const OPTICAL_PATH_SEQUENCE: Tag = 0x0048_0105;
const PATH_ID: Tag = 0x0048_0106;
const PATH_DESCRIPTION: Tag = 0x0048_0107;
const COLUMN_POSITION: Tag = 0x0048_021e;
const ROW_POSITION: Tag = 0x0048_021f;
const SHARED_GROUPS: Tag = 0x5200_9229;
const PER_FRAME_GROUPS: Tag = 0x5200_9230;

/// The SOP class VL Whole Slide Microscopy Image Storage.
pub const SLIDE_CLASS: &str = "1.2.840.10008.5.1.4.1.1.77.1.6";
const HEAD_LEN: u64 = 512;
/// Longer values are not kept.
const VALUE_LEN_MAX: u64 = 256;
const VALUES_MAX: usize = 1000;

/// The position of a frame, in pixels from 1 and in micrometres.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct FramePosition {
    pub(crate) column: i64,
    pub(crate) row: i64,
    pub(crate) z: f64,
    /// Index into [`Instance::paths`].
    pub(crate) path: Option<u8>,
}

/// An optical path, which is a channel.
#[derive(Debug, Clone, Default)]
pub(crate) struct OpticalPath {
    pub(crate) id: String,
    pub(crate) description: String,
}

/// One file of a slide.
#[derive(Debug, Default)]
pub struct Instance {
    /// Its place in the source.
    pub bytes: Range<u64>,
    values: HashMap<Tag, Vec<u8>>,
    pub(crate) paths: Vec<OpticalPath>,
    /// The index of the path of all frames, if the file names one.
    pub(crate) shared_path: Option<u8>,
    pub(crate) profile: Option<Range<u64>>,
    /// By frame. Empty if the frames fill the image in order.
    pub(crate) positions: Vec<FramePosition>,
    /// Numbered by frame, from 0.
    pub(crate) fragments: Vec<IndexedTile>,
}

/// Returns true if the file begins like an image of a DICOM slide.
pub fn is_slide_image(source: &dyn ReadAt, file: &Range<u64>) -> Result<bool> {
    let mut head = vec![0; (file.end - file.start).min(HEAD_LEN) as usize];
    source.read_exact_at(&mut head, file.start)?;
    let after_preamble = head.get(FIRST_ELEMENT_AT as usize - 4..).unwrap_or_default();
    Ok(after_preamble.starts_with(b"DICM")
        && after_preamble.windows(SLIDE_CLASS.len()).any(|part| part == SLIDE_CLASS.as_bytes()))
}

/// Returns short attributes from the start of a file, whose rest may be missing. Those not found are empty.
pub fn first_texts<const COUNT: usize>(source: &dyn ReadAt, tags: [Tag; COUNT]) -> [String; COUNT] {
    let mut texts = tags.map(|_| String::new());
    let _cut_short = ElementReader::of_file(source, &(0..source.len().min(1 << 20))).walk(|reader, element| {
        if let (Some(index), 0, Some(value)) =
            (tags.iter().position(|tag| *tag == element.tag), element.depth, &element.value)
        {
            texts[index] = text(reader.bytes(value.clone())?);
        }
        Ok(())
    });
    texts
}

/// Returns the UID of a file's series, if the file is an image of a slide.
pub fn series_of(source: &dyn ReadAt) -> Option<String> {
    is_slide_image(source, &(0..source.len())).ok()?.then(|| first_texts(source, [SERIES]).concat())
}

impl Instance {
    /// Reads a file by itself, and checks that it has all of its frames.
    pub fn open(source: &dyn ReadAt) -> Result<Self> {
        Self::read(source, &(0..source.len()), &mut { DICOM_ELEMENTS_MAX }, INDEXED_TILES_MAX)
    }

    /// `fragments_max` limits the memory for this file.
    pub(crate) fn read(source: &dyn ReadAt, file: &Range<u64>, budget: &mut u64, fragments_max: usize) -> Result<Self> {
        let (mut instance, mut reader) =
            (Self { bytes: file.clone(), ..Self::default() }, ElementReader::of_file(source, file));
        reader.budget = *budget;
        let pixels = reader.walk(|reader, element| instance.take(reader, element, fragments_max))?;
        let frames = number::parse::<u32>(&instance.text(FRAMES)).unwrap_or(1);
        if frames as usize > fragments_max {
            return Err(too_many_frames());
        }
        instance.fragments = match pixels {
            PixelData::Missing => return Err(SlideError::Damaged("it ends before its pixel data".into())),
            PixelData::Plain(bytes) => {
                let (width, height) = instance.tile_size();
                let pixel_len = instance.uint(SAMPLES_PER_PIXEL) * instance.uint(BITS_ALLOCATED).div_ceil(8);
                let len = width.saturating_mul(height).saturating_mul(pixel_len);
                let len = u32::try_from(len)
                    .ok()
                    .filter(|len| *len > 0 && u64::from(*len) * u64::from(frames) <= bytes.end - bytes.start);
                let len = len.ok_or_else(|| match instance.text(PHOTOMETRIC).as_str() {
                    "YBR_FULL_422" => {
                        SlideError::Unsupported("DICOM with subsampled colours that are not compressed".into())
                    }
                    _ => SlideError::Damaged(format!("its pixel data is too short for {frames} frames")),
                })?;
                (0..frames)
                    .map(|number| IndexedTile { number, len, offset: bytes.start + u64::from(number) * u64::from(len) })
                    .collect()
            }
            PixelData::Encapsulated => read_fragments(&mut reader, frames, fragments_max)?,
        };
        *budget = reader.budget;
        Ok(instance)
    }

    fn take(&mut self, reader: &mut ElementReader<'_>, element: &Element, frames_max: usize) -> Result<()> {
        let Element { tag, within, item, value: Some(value), .. } = element else { return Ok(()) };
        match (*within, *tag) {
            (None | Some(OPTICAL_PATH_SEQUENCE), ICC_PROFILE) => drop(self.profile.get_or_insert(value.clone())),
            _ if value.end - value.start > VALUE_LEN_MAX => {}
            (Some(OPTICAL_PATH_SEQUENCE), PATH_ID | PATH_DESCRIPTION) => {
                if *item >= CHANNELS_MAX {
                    return Err(SlideError::Unsupported(format!("more than {CHANNELS_MAX} channels")));
                }
                self.paths.resize(self.paths.len().max(item + 1), OpticalPath::default());
                let path = &mut self.paths[*item];
                *(if *tag == PATH_ID { &mut path.id } else { &mut path.description }) =
                    text(reader.bytes(value.clone())?);
            }
            (Some(SHARED_GROUPS), PATH_ID) => self.shared_path = self.path_index(reader.bytes(value.clone())?),
            (Some(PER_FRAME_GROUPS), COLUMN_POSITION | ROW_POSITION | Z_OFFSET | PATH_ID) => {
                if *item >= frames_max {
                    return Err(too_many_frames());
                }
                self.positions.resize(self.positions.len().max(item + 1), FramePosition::default());
                let bytes = reader.bytes(value.clone())?;
                let path = (*tag == PATH_ID).then(|| self.path_index(bytes)).flatten();
                let position = &mut self.positions[*item];
                let signed = || bytes.try_into().map_or(0, i32::from_le_bytes).into();
                match *tag {
                    COLUMN_POSITION => position.column = signed(),
                    ROW_POSITION => position.row = signed(),
                    PATH_ID => position.path = path,
                    _ => position.z = number::parse(&text(bytes)).unwrap_or(0.0),
                }
            }
            (None | Some(SHARED_GROUPS | OPTICAL_PATH_SEQUENCE | ORIGIN_SEQUENCE), _)
            | (Some(PER_FRAME_GROUPS), PIXEL_SPACING)
                if self.values.len() < VALUES_MAX && tag & 0x1_0000 == 0 =>
            {
                let bytes = reader.bytes(value.clone())?;
                // The following elements cannot be walked in another form.
                if *tag == TRANSFER_SYNTAX {
                    codec::compression(&text(bytes))?;
                }
                self.values.entry(*tag).or_insert_with(|| bytes.to_vec());
            }
            _ => {}
        }
        Ok(())
    }

    fn path_index(&self, id: &[u8]) -> Option<u8> {
        const { assert!(CHANNELS_MAX <= 256) };
        let id = text(id);
        self.paths.iter().position(|path| path.id == id).map(|index| index as u8)
    }

    /// Returns the height of the file's first focal plane, in micrometres.
    pub(crate) fn z_offset(&self) -> f64 {
        number::parse(&self.text(Z_OFFSET)).or(self.positions.first().map(|position| position.z)).unwrap_or(0.0)
    }

    /// Returns the bytes of a short attribute, which are empty if it is missing.
    pub fn value(&self, tag: Tag) -> &[u8] {
        self.values.get(&tag).map_or(&[], Vec::as_slice)
    }

    /// Returns the SOP Instance UID.
    pub fn uid(&self) -> String {
        self.text(INSTANCE)
    }

    /// Returns the UID of the transfer syntax.
    pub fn transfer_syntax(&self) -> String {
        self.text(TRANSFER_SYNTAX)
    }

    /// Returns the places of the fragments of a frame, counted from 0.
    pub fn frame(&self, number: u32) -> impl Iterator<Item = Range<u64>> {
        let rest = self.fragments[self.fragments.partition_point(|fragment| fragment.number < number)..].iter();
        rest.take_while(move |fragment| fragment.number == number)
            .map(|fragment| fragment.offset..fragment.offset + u64::from(fragment.len))
    }

    /// Returns the bytes of all frames.
    pub fn frames_len(&self) -> u64 {
        self.fragments.iter().map(|fragment| u64::from(fragment.len)).sum()
    }

    /// Describes which kind of image, resolution, region, plane and channels of its slide the file has.
    pub fn role(&self) -> String {
        let mut texts = vec![self.text(IMAGE_TYPE), self.text(PIXEL_SPACING)];
        // Unless the glass is named, another origin may as well be another slide.
        if self.text(CONTAINER).contains(|digit| ('1'..='9').contains(&digit)) {
            texts.extend([self.text(X_OFFSET), self.text(Y_OFFSET)]);
        }
        let paths: Vec<_> = self.paths.iter().map(|path| path.id.as_str()).collect();
        let first = self.positions.first().copied().unwrap_or_default();
        let path = self.shared_path.or(first.path).unwrap_or(0);
        format!(
            "{} {} {path} {} {} {} {}",
            texts.join(" "),
            paths.join(" "),
            self.z_offset(),
            self.uint(FRAMES_BEFORE),
            first.column,
            first.row
        )
    }

    /// Returns the name of the associated image that the file is, or `None` for a level.
    pub fn associated_name(&self) -> Option<&'static str> {
        match self.text(IMAGE_TYPE).to_uppercase().split('\\').nth(2)?.trim() {
            "LABEL" => Some("label"),
            "OVERVIEW" => Some("macro"),
            "THUMBNAIL" => Some("thumbnail"),
            "LOCALIZER" => Some("localizer"),
            _ => None,
        }
    }

    /// Returns the values of a decimal string, if it has this many.
    pub(crate) fn numbers<const COUNT: usize>(&self, tag: Tag) -> Option<[f64; COUNT]> {
        let parse = |text| number::parse(text).filter(|number: &f64| number.is_finite());
        self.text(tag).split('\\').map(parse).collect::<Option<Vec<_>>>()?.try_into().ok()
    }

    pub(crate) fn pixel_attributes(&self) -> PixelAttributes {
        PixelAttributes {
            transfer_syntax: self.transfer_syntax(),
            photometric: self.text(PHOTOMETRIC).to_uppercase(),
            count: self.uint(SAMPLES_PER_PIXEL),
            bits: self.uint(BITS_ALLOCATED),
            is_planar: self.uint(PLANAR) != 0,
            is_signed: self.uint(SIGNED) != 0,
        }
    }

    /// Returns a warning if the colour model contradicts the first frame.
    pub(crate) fn doubt_about_colors(&self, source: &dyn ReadAt) -> Result<Option<String>> {
        let Some(first) = self.fragments.first() else { return Ok(None) };
        let mut head = vec![0; first.len.min(HEAD_LEN as u32) as usize];
        source.read_exact_at(&mut head, first.offset)?;
        Ok(self.pixel_attributes().doubt(&head))
    }

    /// Empty if the attribute is missing.
    pub fn text(&self, tag: Tag) -> String {
        text(self.value(tag))
    }

    /// Returns a binary number of up to 32 bits, or 0 if the attribute is missing.
    pub fn uint(&self, tag: Tag) -> u64 {
        self.values.get(&tag).filter(|bytes| bytes.len() <= 4).map_or(0, |bytes| ByteOrder::Little.uint(bytes))
    }

    pub(crate) fn tile_size(&self) -> (u64, u64) {
        (self.uint(COLUMNS), self.uint(ROWS))
    }

    /// Returns the number of frames.
    pub fn frame_count(&self) -> u32 {
        self.fragments.last().map_or(0, |last| last.number + 1)
    }

    /// Returns the width and height of the whole image.
    pub fn size(&self) -> (u64, u64) {
        match (self.uint(TOTAL_COLUMNS), self.uint(TOTAL_ROWS)) {
            (0, 0) => self.tile_size(),
            size => size,
        }
    }
}

/// Lists the fragments by their headers. The table of offsets is only needed if a frame has several.
fn read_fragments(reader: &mut ElementReader<'_>, frames: u32, count_max: usize) -> Result<Vec<IndexedTile>> {
    let table = reader.fragment()?.ok_or_else(|| SlideError::Damaged("its pixel data is empty".into()))?;
    let mut fragments = Vec::new();
    while let Some(bytes) = reader.fragment()? {
        if fragments.len() == count_max {
            return Err(too_many_frames());
        }
        fragments.push(IndexedTile {
            number: fragments.len() as u32,
            len: (bytes.end - bytes.start) as u32,
            offset: bytes.start,
        });
    }
    let count = fragments.len();
    if count != frames as usize {
        let mut starts = Vec::new();
        if count > frames as usize && table.end - table.start == 4 * u64::from(frames) {
            // Offsets count from the header of the first fragment, to the header of a frame's first.
            let offsets = reader.bytes(table.clone())?.as_chunks().0.iter();
            starts.extend(offsets.map(|offset| table.end + 8 + u64::from(u32::from_le_bytes(*offset))));
        } else {
            for (index, &IndexedTile { offset, len, .. }) in fragments.iter().enumerate() {
                if index == 0
                    || (frames > 1 && codec::begins_frame(reader.bytes(offset..offset + u64::from(len.min(8)))?))
                {
                    starts.push(offset);
                }
            }
        }
        if starts.len() != frames as usize || !starts.is_sorted() {
            return Err(SlideError::Damaged(format!("it has {count} fragments for {frames} frames")));
        }
        for fragment in &mut fragments {
            fragment.number = starts.partition_point(|start| *start <= fragment.offset).saturating_sub(1) as u32;
        }
    }
    Ok(fragments)
}

fn too_many_frames() -> SlideError {
    SlideError::Unsupported(format!("a DICOM slide with more than {INDEXED_TILES_MAX} frames"))
}
