//! Which materials count as slides.

use crate::data::records::materials::MaterialRecord;
use microtome_proto::{material::Content, media_type::is_slide_archive};

/// Formats that only slide scanners write.
const SCANNER_EXTENSIONS: [&str; 9] = [".avs", ".bif", ".czi", ".dcm", ".ndpi", ".qptiff", ".scn", ".svs", ".svslide"];

/// Returns whether a policy gives out a material: a node has read it and found tissue.
///
/// Before protocol 8, nodes recorded only that a file is an image. Until it is read again, such an image stays listed if it
/// is named like a scanner's file, so that links work during an upgrade and can restore archived slides. The node that
/// serves it checks the file itself.
pub(crate) fn is_known_slide(record: &MaterialRecord) -> bool {
    let is_named_like_scan = || {
        is_slide_archive(&record.spec.media_type)
            || slide_extension(record).is_some_and(|extension| SCANNER_EXTENSIONS.contains(&extension))
    };
    matches!(record.content, Some(Content::Slide { .. })) && record.shows_tissue.unwrap_or_else(is_named_like_scan)
}

/// Returns whether DICOMweb can show a material, which may be any picture.
///
/// Goes by the name for uploads that no node has inspected, such as those from protocol 6.
pub(crate) fn is_slide(record: &MaterialRecord) -> bool {
    match &record.content {
        Some(content) => matches!(content, Content::Slide { .. }),
        None => record.origin.is_none() && slide_extension(record).is_some(),
    }
}

/// Programs choose their reader by these. Longer ones come first.
const SLIDE_EXTENSIONS: [&str; 20] = [
    ".ome.tiff",
    ".ome.tif",
    ".avs",
    ".bif",
    ".btf",
    ".czi",
    ".dcm",
    ".jp2",
    ".jpeg",
    ".jpg",
    ".ndpi",
    ".png",
    ".qptiff",
    ".scn",
    ".svs",
    ".svslide",
    ".tar",
    ".tif",
    ".tiff",
    ".zip",
];

pub(crate) fn slide_extension(record: &MaterialRecord) -> Option<&'static str> {
    slide_extension_of(&record.spec.name)
}

pub(crate) fn slide_extension_of(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    SLIDE_EXTENSIONS.into_iter().find(|extension| name.ends_with(extension))
}
