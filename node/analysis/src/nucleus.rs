//! One detected nucleus, and its fixed-size record.

/// An outline has a corner on each of these rays from the centre, so it never crosses itself.
pub(crate) const RAYS: [[f32; 2]; 12] = {
    const COS: f32 = 0.866;
    [
        [1.0, 0.0],
        [COS, 0.5],
        [0.5, COS],
        [0.0, 1.0],
        [-0.5, COS],
        [-COS, 0.5],
        [-1.0, 0.0],
        [-COS, -0.5],
        [-0.5, -COS],
        [0.0, -1.0],
        [0.5, -COS],
        [COS, -0.5],
    ]
};
/// Lengths are stored in this many steps per pixel of the view.
pub(crate) const STEPS_PER_PIXEL: u8 = 16;
pub(crate) const RECORD_LEN: usize = 8 + 6 + RAYS.len();

#[derive(Debug, Clone, Copy)]
pub(crate) struct Nucleus {
    pub(crate) centre: [u32; 2],
    /// Mean optical densities of haematoxylin, eosin and DAB, in thousandths.
    pub(crate) stains: [u16; 3],
    pub(crate) radii: [u8; RAYS.len()],
}

impl Nucleus {
    pub(crate) fn haematoxylin(&self) -> f64 {
        f64::from(self.stains[0]) / 1e3
    }

    pub(crate) fn dab(&self) -> f64 {
        f64::from(self.stains[2]) / 1e3
    }

    /// In pixels of level 0, of which `scale` make one of the view.
    pub(crate) fn position(&self, scale: [f64; 2]) -> [f64; 2] {
        [0, 1].map(|axis| f64::from(self.centre[axis]) * scale[axis] / f64::from(STEPS_PER_PIXEL))
    }

    /// The corners in pixels of level 0. Rays end at the edges of a slide of this size.
    pub(crate) fn outline(&self, scale: [f64; 2], size: [f64; 2]) -> [[f64; 2]; RAYS.len()] {
        let centre = self.position(scale);
        std::array::from_fn(|nth| {
            let ray = [0, 1].map(|axis| f64::from(RAYS[nth][axis]) * scale[axis]);
            let room =
                |axis: usize| if ray[axis] < 0.0 { centre[axis] } else { size[axis] - centre[axis] } / ray[axis].abs();
            let radius = (f64::from(self.radii[nth]) / f64::from(STEPS_PER_PIXEL)).min(room(0)).min(room(1));
            [0, 1].map(|axis| centre[axis] + radius * ray[axis])
        })
    }

    pub(crate) fn append_to(&self, records: &mut Vec<u8>) {
        records.extend(self.centre.map(u32::to_le_bytes).as_flattened());
        records.extend(self.stains.map(u16::to_le_bytes).as_flattened());
        records.extend(self.radii);
    }

    pub(crate) fn from_record(record: &[u8; RECORD_LEN]) -> Self {
        Self {
            centre: [0, 1].map(|nth| u32::from_le_bytes(record.as_chunks().0[nth])),
            stains: [0, 1, 2].map(|nth| u16::from_le_bytes(record[8..].as_chunks().0[nth])),
            radii: std::array::from_fn(|nth| record[14 + nth]),
        }
    }
}
