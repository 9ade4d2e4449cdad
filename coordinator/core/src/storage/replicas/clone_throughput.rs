//! Current clone throughput, from the latest heartbeats.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::replicas::IncomingReplicas,
        state::reader::{StateReader, TableReader as _},
    },
    storage::nodes::observations::{Observations, TransferProgress},
};
use microtome_proto::MaterialId;

/// Combined progress of a set of clones.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct CloneRate {
    /// Number of clones.
    pub(crate) clones: u64,
    /// Bytes received so far.
    pub(crate) arrived: u64,
    pub(crate) bytes_per_s: f64,
}

impl CloneRate {
    /// Adds a clone with its reported progress, if any.
    pub(crate) fn add(&mut self, arrival: Option<&TransferProgress>) {
        self.clones += 1;
        self.arrived += arrival.map_or(0, |arrival| arrival.offset);
        self.bytes_per_s += arrival.map_or(0.0, |arrival| arrival.bytes_per_s);
    }

    /// Estimates the time to transfer `bytes`. `None` while the rate is zero.
    pub(crate) fn seconds(&self, bytes: u64) -> Option<f64> {
        (self.bytes_per_s > 0.0).then(|| bytes as f64 / self.bytes_per_s)
    }
}

/// Sums the clones in progress for the materials that match `filter`.
pub(crate) fn measure(
    view: &dyn StateReader,
    observations: &Observations,
    mut filter: impl FnMut(&MaterialId) -> Result<bool, StateError>,
) -> Result<CloneRate, StateError> {
    let mut rate = CloneRate::default();
    for entry in view.scan_records::<IncomingReplicas>(&[], None) {
        let ((node, material), record) = entry?;
        if record.copying && filter(&material)? {
            rate.add(observations.arrival(&material, &node, record.generation));
        }
    }
    Ok(rate)
}
