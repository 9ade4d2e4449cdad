//! Tells a second scan of a glass slide from another slide of the case.

use super::{
    announcements::plain,
    numbers::runs::{groups, split, stem, without_separators},
    sources::{SlideReader, folder_of},
};
use crate::{data::records::materials::MaterialRecord, laboratory::cases::spelling::case_key};
use microtome_proto::{announcement::AnnouncedSlide, case_number::number_key, intake::IntakeSource};
use std::collections::BTreeSet;

/// Words of a name that say nothing about the glass, with or without a count after them.
const GENERIC_WORDS: [&str; 5] = ["scan", "slide", "image", "img", "untitled"];

/// Returns the pieces of a name without what a second scan adds: a time, `(1)`, `_Scan2` or `_rescan`.
pub(super) fn name_without_scan(name: &str) -> Vec<String> {
    let mut name = stem(name);
    if let Some((start, count)) = name.strip_suffix(')').and_then(|name| name.rsplit_once('('))
        && count.parse::<u8>().is_ok()
    {
        name = start;
    }
    let mut pieces = Vec::new();
    // `HER2+` and `HER2-` are two controls.
    for group in groups(&split(&name.replace('+', "plus"))) {
        let first = &group[0];
        if first.text == "rescan" {
            break;
        }
        // By itself, `Scan2` is the scanner's count of all slides.
        let is_scan_count = first.text == "scan" && group.len() == 2 && !pieces.is_empty();
        if !first.is_surely_stamp && !is_scan_count {
            pieces.push(without_separators(group));
        }
    }
    pieces
}

/// Identifies a glass slide within its case.
pub(super) struct GlassSlide {
    pub(super) announced_as: Option<String>,
    /// Those that say more than the case's number.
    barcodes: BTreeSet<String>,
    /// The pieces of its name, without the case's number.
    name: Vec<String>,
    /// Set if the name lacks the number, like `1.svs`.
    folder: Option<String>,
    stain: Option<String>,
}

impl GlassSlide {
    pub(super) fn of(reader: &SlideReader, record: &MaterialRecord, case_keys: &[String]) -> Self {
        let is_number = |text: &str| case_keys.contains(&number_key(text));
        let mut name = name_without_scan(&record.spec.name);
        let number_len = (1..=name.len()).find(|len| is_number(&name[..*len].join("-")));
        name.drain(..number_len.unwrap_or(0));
        let readings = reader.numbers.read(IntakeSource::Name, &record.spec.name);
        Self {
            announced_as: record.relation().and_then(|relation| relation.announced_as.clone()),
            barcodes: record.barcodes().filter(|(_, code)| !is_number(code)).map(|(_, code)| case_key(code)).collect(),
            name,
            folder: if readings.is_empty() { folder_of(record) } else { None },
            stain: readings
                .iter()
                .find_map(|reading| reading.number.stain.as_deref().map(plain))
                .filter(|stain| !stain.contains("scan")),
        }
    }

    pub(super) fn has_barcode(&self) -> bool {
        !self.barcodes.is_empty()
    }

    pub(super) fn has_block_of(&self, slide: &AnnouncedSlide) -> bool {
        self.is_named(&block_of(slide))
    }

    /// The name must have no further letters, because `PAS-D` and `AB-PAS` are not `PAS`.
    pub(super) fn has_stain_of(&self, slide: &AnnouncedSlide) -> bool {
        let stain = plain(slide.stain.as_deref().unwrap_or_default());
        let letters = |text: &str| text.replace(|one: char| one.is_ascii_digit(), "");
        let is_block = |piece: &&String| piece.len() > 1 && letters(piece).len() == 1 && !stain.contains(*piece);
        let named: String = self.name.iter().filter(|piece| !is_block(piece)).map(|piece| letters(piece)).collect();
        let has_only_stain = named == letters(&stain) || named == letters(&(block_of(slide) + &stain));
        self.stain.as_ref() == Some(&stain) || (self.is_named(&stain) && has_only_stain)
    }

    /// Whether whole pieces of the name spell this text.
    fn is_named(&self, text: &str) -> bool {
        (1..=self.name.len()).any(|len| self.name.windows(len).any(|pieces| pieces.concat() == text))
    }

    pub(super) fn is(&self, other: &Self) -> bool {
        if let Some(own) = &self.announced_as
            && let Some(theirs) = &other.announced_as
        {
            return own == theirs;
        }
        if !self.has_barcode() || !other.has_barcode() {
            return !self.name.is_empty() && self.name == other.name && self.folder == other.folder;
        }
        if self.barcodes != other.barcodes {
            return false;
        }
        // The barcode may be that of the block.
        if self.stain.is_some() && other.stain.is_some() {
            return self.stain == other.stain;
        }
        self.words().is_empty() || other.words().is_empty() || self.words() == other.words()
    }

    /// Returns what the name says beyond the barcodes, such as a stain.
    fn words(&self) -> String {
        let says_more = |piece: &&String| {
            let word = piece.trim_end_matches(|last: char| last.is_ascii_digit());
            !word.is_empty()
                && !GENERIC_WORDS.contains(&word)
                && !self.barcodes.iter().any(|code| plain(code).contains(*piece))
        };
        self.name.iter().filter(says_more).map(String::as_str).collect()
    }
}

fn block_of(slide: &AnnouncedSlide) -> String {
    block_name(slide.part.as_deref(), slide.block.as_deref())
}

/// Such as `a1`. Some information systems have the part in the block already.
pub(super) fn block_name(part: Option<&str>, block: Option<&str>) -> String {
    let part = plain(part.unwrap_or_default());
    let block = plain(block.unwrap_or_default());
    if block.starts_with(char::is_alphabetic) && block.starts_with(&part) { block } else { part + &block }
}
