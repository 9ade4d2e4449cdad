//! Finds out whether a file is a slide that can be shown.

use super::{PixelEngine, error, replica_reader::BlockingReader};
use crate::{dicom_json, storage::blobs::Blob};
use microtome_proto::{Problem, internal::Inspection, limits::NAME_LEN_MAX, material::Content};
use microtome_slide::{Slide, SlideError};
use std::{io, sync::Arc};

/// Files with these extensions are expected to be slides.
const SLIDE_EXTENSIONS: [&str; 18] = [
    "avs", "bif", "btf", "czi", "isyntax", "kfb", "mrxs", "ndpi", "qptiff", "scn", "sdpc", "svs", "svslide", "tif",
    "tiff", "vms", "vmu", "vsi",
];

/// Files that may be a part of a slide.
const PART_EXTENSIONS: [&str; 6] = [".ets", ".ome.tif", ".ome.tiff", ".vms", ".vmu", ".vsi"];

impl PixelEngine {
    /// Bypasses the slide cache, and does not count as a read for idle expiry.
    ///
    /// # Errors
    /// Fails if this replica cannot be read now, which says nothing about the file.
    pub(crate) async fn inspect(&self, blob: Arc<Blob>) -> Result<Inspection, Problem> {
        let (id, name) = (blob.manifest().replica.material.clone(), blob.name());
        let read = self
            .processors
            .run(Arc::clone(&blob.latency), move || sample(&Slide::open(Arc::new(BlockingReader(blob)))?))
            .await?;
        // The file itself is a JPEG preview, which opens.
        if read.is_ok() && extension(&name) == "mrxs" {
            let reason = "This is only the preview of a MIRAX slide. Drop it onto the page together with its folder, or use 'microtome put'.";
            return Ok(without_image(Content::Unreadable {
                reason: reason.to_owned(),
                detail: "a 3DHISTECH MRXS without its folder".to_owned(),
            }));
        }
        read.or_else(|error| explain(&name, &error).map(without_image).ok_or_else(|| error::problem(&id, &error)))
    }
}

const fn without_image(content: Content) -> Inspection {
    Inspection { content, shows_tissue: None, dicom: None }
}

/// Decodes the middle and the last tile of each level. A file that was cut short lacks one of the last.
fn sample(slide: &Slide) -> Result<Inspection, SlideError> {
    for (number, level) in slide.levels().iter().enumerate() {
        let middle = (level.columns / 2, level.rows / 2);
        let last = (level.columns.saturating_sub(1), level.rows.saturating_sub(1));
        for (column, row) in [last].into_iter().chain((middle != last).then_some(middle)) {
            slide.tile(number, column, row)?.done();
        }
    }
    let content = Content::Slide { barcode: stated_barcodes(slide).into_iter().next() };
    Ok(Inspection {
        content,
        shows_tissue: Some(slide.doubt_about_tissue().is_none()),
        dicom: dicom_json::series(slide),
    })
}

/// Returns `None` if the error is not caused by the file's content.
fn explain(name: &str, error: &SlideError) -> Option<Content> {
    let reason = match error {
        SlideError::Io(error) if error.kind() != io::ErrorKind::UnexpectedEof => return None,
        SlideError::NotASlide(_) if !SLIDE_EXTENSIONS.contains(&extension(name).as_str()) => {
            return Some(Content::Other);
        }
        SlideError::NotASlide(_) => "This is not a slide file, or its format is not supported.",
        SlideError::Unsupported(what)
            if what.contains(" without ") && PART_EXTENSIONS.iter().any(|end| name.to_lowercase().ends_with(end)) =>
        {
            "This is one file of a slide that has several. Drop them onto the page together, or use 'microtome put'."
        }
        SlideError::Unsupported(_) | SlideError::TooLarge(_) => {
            "This file uses a format or compression that cannot be shown. Export it as SVS or tiled TIFF."
        }
        _ => "The file is damaged or cut short. Copy it from the scanner again.",
    };
    Some(Content::Unreadable { reason: reason.to_owned(), detail: printable(&error.to_string()) })
}

fn extension(name: &str) -> String {
    name.rsplit_once('.').map(|(_, extension)| extension.to_ascii_lowercase()).unwrap_or_default()
}

/// Limits a text that comes from the file.
pub(super) fn printable(text: &str) -> String {
    text.trim().chars().filter(|letter| !letter.is_control()).take(NAME_LEN_MAX).collect()
}

/// Returns the barcodes that the scanner has noted in the file, the main one first.
pub(super) fn stated_barcodes(slide: &Slide) -> Vec<String> {
    let is_barcode = |key: &str| {
        let key = key.to_ascii_lowercase();
        key.rsplit_once(".barcode").is_some_and(|(_, end)| matches!(end.as_bytes(), [] | [b'1'..=b'8'] | b"1d" | b"2d"))
    };
    let properties = slide.properties();
    let of_vendor = properties.iter().filter(|(key, _)| is_barcode(key)).map(|(_, value)| value);
    let mut found = Vec::new();
    for barcode in properties.get("openslide.barcode").into_iter().chain(of_vendor).map(|code| printable_barcode(code))
    {
        if !barcode.is_empty() && !found.contains(&barcode) {
            found.push(barcode);
        }
    }
    found
}

/// GS1 separates its fields with a control character.
pub(super) fn printable_barcode(code: &str) -> String {
    printable(&code.replace(char::is_control, " "))
}
