//! Current clone throughput, from the latest heartbeats.

use super::{
    observed::{Arrival, Observed},
    tables::Arriving,
    view::{Typed, View, ViewError},
};
use microtome_proto::MaterialId;

/// Combined progress of a set of clones.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Pace {
    /// Number of clones.
    pub(super) copies: u64,
    /// Bytes received so far.
    pub(super) arrived: u64,
    pub(super) bytes_per_s: f64,
}

impl Pace {
    /// Adds a clone with its reported progress, if any.
    pub(super) fn add(&mut self, arrival: Option<&Arrival>) {
        self.copies += 1;
        self.arrived += arrival.map_or(0, |arrival| arrival.offset);
        self.bytes_per_s += arrival.map_or(0.0, |arrival| arrival.bytes_per_s);
    }

    /// Estimates the time to transfer `bytes`. `None` while the rate is zero.
    pub(super) fn seconds(&self, bytes: u64) -> Option<f64> {
        (self.bytes_per_s > 0.0).then(|| bytes as f64 / self.bytes_per_s)
    }
}

/// Sums the clones in progress for the materials that match `filter`.
pub(super) fn of_copies(
    view: &dyn View,
    observed: &Observed,
    mut is_meant: impl FnMut(&MaterialId) -> Result<bool, ViewError>,
) -> Result<Pace, ViewError> {
    let mut pace = Pace::default();
    for entry in view.scan_records::<Arriving>(&[], None) {
        let ((node, material), record) = entry?;
        if record.copying && is_meant(&material)? {
            pace.add(observed.arrival(&material, &node, record.generation));
        }
    }
    Ok(pace)
}
