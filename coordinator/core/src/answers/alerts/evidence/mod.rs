//! Collects the evidence of all topics.

pub mod admission;
mod archive;
mod background;
mod backup;
pub mod conflicts;
mod damage;
mod deletions;
mod dependency;
mod descriptions;
mod disk;
mod intake;
mod network;
mod replica;
mod run;
mod second_copies;
mod second_sites;
mod secret;
mod server;
mod sources;

use super::{check::Check, conditions::AlertInputs};
use crate::data::{encoding::stored_records::StateError, records::cluster::Meta, state::reader::TableReader as _};
use microtome_proto::evidence::Evidence;

impl AlertInputs<'_> {
    /// Returns all evidence, the most urgent first.
    pub fn evidence(&self) -> Result<Vec<Evidence>, StateError> {
        let statuses = self.snapshot.statuses()?;
        let mut evidence = vec![
            self.of_review()?,
            self.of_replicas(&statuses),
            second_copies::evidence(self.snapshot.view, self.at)?,
            self.of_placement(&statuses),
            self.of_unknown_files(&statuses),
            deletions::evidence(self.snapshot.view, self.at)?,
        ];
        evidence.splice(0..0, self.of_unreadable_files(&statuses));
        evidence.extend(self.of_dependencies()?);
        evidence.extend(self.of_missing_upload_checks(&statuses));
        evidence.extend(self.of_outside_copies()?);
        evidence.extend(intake::evidence(self.snapshot.view, self.at)?);
        evidence.extend(self.of_secret()?);
        evidence.extend(self.of_waiting_runs(&statuses)?);
        evidence.extend(self.jobs.iter().map(|record| record.evidence(self.at)));
        evidence.extend(admission::evidence(self.snapshot.view, &statuses, &self.settings.protection, self.at)?);
        evidence.extend(self.snapshot.observations.unsigned.evidence(self.at));
        evidence.extend(self.of_lookups(&statuses));
        evidence.extend(self.of_servers(&statuses)?);
        evidence.sort_by_key(|item| item.state);
        Ok(evidence)
    }

    fn of_review(&self) -> Result<Evidence, StateError> {
        let check = Check::new("review", "", self.at);
        if !self.snapshot.view.get_record::<Meta>(&())?.is_some_and(|meta| meta.awaits_review()) {
            return Ok(check.good("No restore waits for a review"));
        }
        let summary = "The cluster was restored and waits for a review. Accounts, passwords and memberships are as old \
                       as the backup";
        let remedy = "Run 'microtome cluster review', repeat the changes that were lost, and then run 'microtome cluster review --end'. \
                      Until then nothing is deleted automatically, and older links, keys and tokens are suspended.";
        Ok(check.failed(summary, remedy))
    }

    /// Returns the evidence about the copies outside the cluster.
    fn of_outside_copies(&self) -> Result<Vec<Evidence>, StateError> {
        let mut evidence = archive::evidence(self.snapshot, self.settings, self.at)?;
        evidence.extend(sources::evidence(self.snapshot, self.at)?);
        evidence.push(backup::evidence(self.snapshot.view, self.settings, self.at)?);
        evidence.extend(second_sites::evidence(self.snapshot.view, self.at)?);
        Ok(evidence)
    }
}
