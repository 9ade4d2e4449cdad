//! Counts the copies of an upload that its sender may rely on.

use super::choice::Wanted;
use crate::{
    data::{encoding::stored_records::StateError, records::materials::MaterialRecord},
    storage::{nodes::snapshot::ClusterSnapshot, replicas::classification::verified_on},
};

impl ClusterSnapshot<'_> {
    /// Whether a file should have two copies before a sender may delete its own, and has fewer.
    pub(crate) fn lacks_second_copy(&self, file: &MaterialRecord) -> Result<bool, StateError> {
        if self.copies_that_count(file)? >= 2 || file.verified_archive().is_some() || file.present_source().is_some() {
            return Ok(false);
        }
        Ok(Wanted::of(self.view, &file.spec)? == Wanted::TwoCopies)
    }

    pub(crate) fn copies_that_count(&self, file: &MaterialRecord) -> Result<usize, StateError> {
        let statuses = self.holder_statuses([file])?;
        Ok(verified_on(file, &statuses, |status| status.counts() || status.is_in_maintenance()).count())
    }
}
