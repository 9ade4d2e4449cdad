//! Which materials a share treats as slides.

use super::pseudonyms;
use crate::core::materials::records::MaterialRecord;
use microtome_proto::material::Content;

/// Goes by the name for uploads that no node has inspected, such as those of version 0.6.0.
pub(crate) fn is_slide(record: &MaterialRecord) -> bool {
    match &record.content {
        Some(content) => matches!(content, Content::Slide { .. }),
        None => record.origin.is_none() && pseudonyms::slide_extension(record).is_some(),
    }
}
