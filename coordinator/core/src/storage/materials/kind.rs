//! Says whether a material is a slide, a result or another file.

use super::slide_detection::slide_extension_of;
use crate::data::records::materials::MaterialRecord;
use microtome_proto::{material::Content, media_type, search::MaterialKind};

/// `is_slide` is `None` until a node has read the file.
pub(crate) fn kind_of(is_output: bool, is_slide: Option<bool>, stated_type: &str, name: &str) -> MaterialKind {
    if is_output {
        MaterialKind::Output
    } else if is_slide.unwrap_or_else(|| looks_like_slide(stated_type, name)) {
        MaterialKind::Slide
    } else {
        MaterialKind::Other
    }
}

pub(crate) fn looks_like_slide(stated_type: &str, name: &str) -> bool {
    [stated_type, media_type::of_name(name)].iter().any(|kind| kind.starts_with("image/"))
        || media_type::is_slide_archive(stated_type)
        || slide_extension_of(name).is_some_and(|ending| ![".zip", ".tar"].contains(&ending))
}

impl MaterialRecord {
    pub(crate) fn kind(&self) -> MaterialKind {
        let is_slide = self.content.as_ref().map(|content| *content != Content::Other);
        kind_of(self.origin.is_some(), is_slide, &self.spec.media_type, &self.spec.name)
    }
}
