//! Decides which bytes of a TIFF remain.
//!
//! Only the header, the directories of tissue images, their allowed tags and their tiles do. So old labels and texts that
//! an editing program has left in the file disappear too.

use super::{Hidden, Identifier, encoded_data};
use crate::{
    ReadAt, Slide, SlideError,
    error::Result,
    jpeg,
    limits::{COMMENTED_TILES_MAX, REDACTED_TEXTS_LEN_MAX, REDACTED_TILES_MAX, TEXT_LEN_MAX, XML_LEN_MAX},
    tiff::{ASCII, Directory, Field, Patch, Tiff, tags},
    vendor::redaction_rules::{ImageRule, VendorRules},
};
use std::{collections::BTreeSet, ops::Range};

const JPEG: u64 = 7;
const OLD_JPEG: u64 = 6;

pub(super) struct Plan {
    pub(super) kept: Vec<Range<u64>>,
    pub(super) patches: Vec<Patch>,
    pub(super) removed: BTreeSet<Identifier>,
}

struct Planner<'a> {
    tiff: &'a Tiff<'a>,
    rules: &'a VendorRules<'a>,
    hidden: Hidden,
    plan: Plan,
    commented_tiles: usize,
    texts_len: u64,
}

pub(super) fn plan(source: &dyn ReadAt, slide: &Slide, hidden: Hidden) -> Result<Plan> {
    let tiff = &match Tiff::open(source) {
        Err(SlideError::NotASlide(_)) => return Err(unsupported("its format is not based on a single TIFF file")),
        tiff => tiff?,
    };
    if slide.images().len() > 1 {
        return Err(unsupported("it has several images, and one of them may be a label"));
    }
    let rules = &VendorRules::new(tiff, slide.vendor(), hidden)?;
    let plan = Plan { kept: Vec::new(), patches: Vec::new(), removed: BTreeSet::new() };
    let mut planner = Planner { tiff, rules, hidden, plan, commented_tiles: 0, texts_len: 0 };
    let (mut chain, mut erased) = (Vec::new(), Vec::new());
    for (index, directory) in tiff.directories.iter().enumerate() {
        let rule = rules.image(index, directory)?;
        if rule != ImageRule::Keep {
            // Damage in a hidden image does not matter.
            erased.extend(tiles(tiff, directory).unwrap_or_default());
        }
        chain.extend((rule != ImageRule::Remove).then_some((directory, rule)));
    }
    let first = chain.first().ok_or_else(|| unsupported("it has no tissue image"))?;
    planner.plan.patches.push(tiff.rewrite_header(first.0)?);
    for (index, (directory, rule)) in chain.iter().enumerate() {
        let levels = if *rule == ImageRule::Keep { rules.levels_below(directory)? } else { Vec::new() };
        planner.add_directory(directory, *rule, !levels.is_empty(), chain.get(index + 1).map(|next| next.0))?;
        levels.iter().try_for_each(|level| planner.add_directory(level, ImageRule::Keep, false, None))?;
    }

    let mut plan = planner.plan;
    merge(&mut plan.kept);
    let is_kept = |tile: &Range<u64>| {
        plan.kept
            .get(plan.kept.partition_point(|kept| kept.end <= tile.start))
            .is_some_and(|kept| kept.start < tile.end)
    };
    if erased.iter().any(is_kept) { Err(unsupported("its tissue overlaps another image")) } else { Ok(plan) }
}

impl Planner<'_> {
    fn add_directory(
        &mut self,
        directory: &Directory,
        rule: ImageRule,
        has_levels: bool,
        next: Option<&Directory>,
    ) -> Result<()> {
        let mut fields = Vec::new();
        for field in directory.fields() {
            if is_needed(field) || (field.tag == tags::SUB_IFDS && has_levels) {
                self.keep_value(field)?;
                fields.push((field, None));
            } else if let Some(text) = self.rules.text(directory, rule, field.tag, &mut self.plan.removed)? {
                fields.push((field, Some(encoded_data::remove(&text))));
            } else if self.hidden == Hidden::Label && rule == ImageRule::Keep && field.kind == ASCII {
                fields.push((field, self.keep_text(directory, field)?));
            }
        }
        self.plan.patches.extend(self.tiff.rewrite_directory(directory, &fields, next)?);
        if rule == ImageRule::Keep { self.keep_tiles(directory) } else { Ok(()) }
    }

    /// Keeps a text, or returns its replacement if it may contain a picture.
    fn keep_text(&mut self, directory: &Directory, field: &Field) -> Result<Option<String>> {
        let stored_len = self.tiff.check_inside(field)?;
        self.texts_len += stored_len;
        if self.texts_len > REDACTED_TEXTS_LEN_MAX {
            return Err(unsupported("its texts are too long"));
        }
        let (text, _) = self.tiff.long_text(directory, field.tag, XML_LEN_MAX)?.unwrap_or_default();
        let plain = encoded_data::remove(&text);
        if plain != text {
            return Ok(Some(plain));
        }
        // What follows the terminator has not been checked.
        if field.inline.is_none() {
            self.plan.kept.push(field.at..field.at + self.tiff.stored_text_len(field, XML_LEN_MAX)?);
        }
        Ok(None)
    }

    fn keep_value(&mut self, field: &Field) -> Result<()> {
        if field.inline.is_none() {
            let range = field.at..field.at + self.tiff.check_inside(field)?;
            if field.tag == tags::JPEG_TABLES {
                self.erase_comments(&range)?;
            }
            self.plan.kept.push(range);
        }
        Ok(())
    }

    fn keep_tiles(&mut self, directory: &Directory) -> Result<()> {
        let (mut tiles, compression) = (tiles(self.tiff, directory)?, self.tiff.uint(directory, tags::COMPRESSION)?);
        if compression == Some(OLD_JPEG) {
            return Err(unsupported("it uses old-style JPEG"));
        }
        // A writer that adds comments adds them to the first tile.
        if let Some((first, others)) = tiles.split_first()
            && compression == Some(JPEG)
            && self.erase_comments(first)?
        {
            self.commented_tiles += tiles.len();
            if self.commented_tiles > COMMENTED_TILES_MAX {
                return Err(unsupported("its tiles contain comments"));
            }
            others.iter().try_for_each(|tile| self.erase_comments(tile).map(drop))?;
        }
        merge(&mut tiles);
        self.plan.kept.extend(tiles);
        if self.plan.kept.len() as u64 <= REDACTED_TILES_MAX {
            Ok(())
        } else {
            Err(unsupported("its tiles are in too many separate places"))
        }
    }

    /// Returns whether the JPEG in these bytes has comments that are to be hidden.
    fn erase_comments(&mut self, bytes: &Range<u64>) -> Result<bool> {
        // A segment has up to 64 KiB, so this covers several.
        let mut start = Vec::new();
        for at in (bytes.start..bytes.end).step_by(TEXT_LEN_MAX as usize).take(8) {
            start.extend(self.tiff.read_range(at, TEXT_LEN_MAX.min(bytes.end - at))?);
        }
        let mut comments = jpeg::comment_ranges(&start);
        // Exif, JFIF and XMP segments may hold a thumbnail.
        comments.retain(|comment| self.hidden == Hidden::Identifiers || comment.len() >= encoded_data::PICTURE_LEN_MIN);
        for comment in &comments {
            self.plan.removed.insert(Identifier::new("JPEG comment", String::from_utf8_lossy(&start[comment.clone()])));
            self.plan.patches.push((bytes.start + comment.start as u64, vec![0; comment.len()]));
        }
        Ok(!comments.is_empty())
    }
}

/// Whether a field describes the geometry, the encoding or the colours.
fn is_needed(field: &Field) -> bool {
    let is_baseline = matches!(field.tag, 254..=259 | 262 | 266 | 273 | 274 | 277..=284 | 296);
    let is_extension = matches!(field.tag, 317 | 320 | 322..=325 | 332 | 338..=341 | 347 | 529..=532 | 32997 | 32998);
    let is_ndpi = matches!(field.tag, tags::NDPI_FORMAT..=tags::NDPI_MCU_STARTS_LOW | tags::NDPI_MCU_STARTS_HIGH);
    (is_baseline || is_extension || is_ndpi || field.tag == tags::ICC_PROFILE) && field.kind != ASCII
}

/// Returns the positions of an image's tiles or strips, without missing ones.
fn tiles(tiff: &Tiff<'_>, directory: &Directory) -> Result<Vec<Range<u64>>> {
    let (offsets, lens) = if directory.has(tags::TILE_OFFSETS) {
        (tags::TILE_OFFSETS, tags::TILE_BYTE_COUNTS)
    } else {
        (tags::STRIP_OFFSETS, tags::STRIP_BYTE_COUNTS)
    };
    let [offsets, lens] = [offsets, lens].map(|tag| tiff.uints(directory, tag, REDACTED_TILES_MAX));
    let (offsets, lens) = (offsets?, lens?);
    if offsets.len() != lens.len() {
        return Err(unsupported("the lengths of its tiles are not stated"));
    }
    let stored = offsets.into_iter().zip(lens).filter(|(offset, len)| *offset > 0 && *len > 0);
    Ok(stored.map(|(offset, len)| offset..offset.saturating_add(len)).collect())
}

/// Sorts ranges, and joins those that touch or overlap.
fn merge(ranges: &mut Vec<Range<u64>>) {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        last.end = if touches { last.end.max(next.end) } else { last.end };
        touches
    });
    ranges.shrink_to_fit();
}

fn unsupported(why: &str) -> SlideError {
    SlideError::Unsupported(why.to_owned())
}
