//! The corrected pixel sizes with which a run works.

use crate::data::{
    encoding::stored_records::StateError,
    records::{materials::Materials, runs::RunRecord},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::calibration::{PixelSizes, corrected_pixel_size};

impl RunRecord {
    pub(crate) fn present_pixel_sizes<V: StateReader + ?Sized>(&self, view: &V) -> Result<PixelSizes, StateError> {
        let mut sizes = PixelSizes::new();
        for input in &self.inputs {
            let size = match view.get_record::<Materials>(input)? {
                Some(file) if !file.is_deleted() => corrected_pixel_size(&file.spec.terms.metadata),
                _ => self.pixel_sizes.get(input).copied(),
            };
            if let Some(size) = size {
                sizes.insert(input.clone(), size);
            }
        }
        Ok(sizes)
    }
}

pub(crate) fn name_of_size(corrected: Option<f64>) -> String {
    match corrected {
        Some(size) => format!("{size} µm"),
        None => "the file's own".to_owned(),
    }
}
