//! Hides what identifies a patient, without changing the stored file.
//!
//! Everything works with allow-lists: a byte, tag, XML element or property is given out only if it is known to be needed.

mod encoded_data;
mod overlay;
mod plan;

pub use overlay::Overlay;

use crate::{ReadAt, Slide, SlideError, error::Result, jpeg};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// What to hide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Hidden {
    /// The label, the macro and all other images that are not tissue, also inside texts.
    Label,
    /// Also all text that is not needed to read the pixels.
    Identifiers,
}

/// A part of a file that [`Hidden::Identifiers`] hides.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identifier {
    /// The image, tag, key or XML element.
    pub name: String,
    /// Its text, or a description.
    pub value: String,
}

/// What a file reveals.
#[derive(Debug)]
pub struct Identifiers {
    /// Sorted by name.
    pub found: BTreeSet<Identifier>,
    /// Why the file has no [`Overlay`], if so. It may then contain more than was found.
    pub no_overlay: Option<String>,
}

/// Lists the images and texts in a file that may identify a patient.
///
/// # Errors
/// See [`Slide::open`].
pub fn identifiers(source: &Arc<dyn ReadAt>) -> Result<Identifiers> {
    let slide = Slide::open(Arc::clone(source))?;
    let (mut found, no_overlay) = match Overlay::with_identifiers(source, Hidden::Identifiers) {
        Ok((_, found)) => (found, None),
        Err(SlideError::Unsupported(why)) => {
            let hidden = slide.properties().iter().filter(|(name, _)| {
                !is_visible(name, Hidden::Identifiers) && !name.starts_with("openslide.associated.")
            });
            (hidden.map(|(name, value)| Identifier::new(name, value)).collect(), Some(why))
        }
        Err(error) => return Err(error),
    };
    for image in slide.associated() {
        found.insert(Identifier::new(
            format!("{} image", image.name),
            format!("{} × {} pixels", image.width, image.height),
        ));
    }
    found.retain(|identifier| !identifier.value.is_empty());
    Ok(Identifiers { found, no_overlay })
}

impl Identifier {
    pub(crate) fn new(name: impl AsRef<str>, value: impl AsRef<str>) -> Self {
        Self { name: name.as_ref().trim().to_owned(), value: value.as_ref().trim().to_owned() }
    }
}

/// Returns what may be given out of [`Slide::properties`]: the visible ones, without pictures that are encoded as text.
pub fn visible_properties(properties: &BTreeMap<String, String>, hidden: Hidden) -> BTreeMap<String, String> {
    let visible = properties.iter().filter(|(name, _)| is_visible(name, hidden));
    // Readers split texts at `=`, so padded Base64 may have become a name.
    visible.map(|(name, value)| (encoded_data::remove(name), encoded_data::remove(value))).collect()
}

/// Returns whether a property of this name may be given out. [`visible_properties`] checks the values too.
pub fn is_visible(property: &str, hidden: Hidden) -> bool {
    const PREFIXES: [&str; 4] = ["openslide.bounds-", "openslide.level", "openslide.mpp-", "openslide.region["];
    const NAMES: [&str; 7] = [
        "openslide.background-color",
        "openslide.icc-size",
        "openslide.objective-power",
        "openslide.vendor",
        "tiff.ResolutionUnit",
        "tiff.XResolution",
        "tiff.YResolution",
    ];
    match hidden {
        Hidden::Label => !property.starts_with("openslide.associated."),
        Hidden::Identifiers => NAMES.contains(&property) || PREFIXES.iter().any(|prefix| property.starts_with(prefix)),
    }
}

/// Returns a copy of a native tile with its comments erased, or `None` if it has none.
pub fn without_comments(tile: &[u8]) -> Option<Vec<u8>> {
    let comments = jpeg::comment_ranges(tile);
    let mut copy = (!comments.is_empty()).then(|| tile.to_vec())?;
    comments.into_iter().for_each(|range| copy[range].fill(0));
    Some(copy)
}
