//! Copies what was announced for a team's cases. Without it, the target would not mark a slide of another patient.

use super::{AT_TARGET, Replication, comparison::Listings, copy::if_found};
use crate::{Client, ClientError};
use anyhow::Context as _;
use microtome_proto::{CaseId, announcement::Announcement};

impl Replication<'_> {
    /// With `only_adds`, a case that has an announcement at the target keeps it. Returns how many changes were withheld.
    pub(super) async fn copy_announcements(&self, listings: &Listings, only_adds: bool) -> anyhow::Result<usize> {
        let Some(team) = self.options.to_team() else { return Ok(0) };
        let target = &self.target.client;
        let mut withheld = 0;
        let mut due = Vec::new();
        for (original, copy) in self.case_counterparts(listings) {
            let Some(mut wanted) = announced(&self.source.client, original).await? else { continue };
            wanted.accession.clone_from(&copy.case.name);
            if let Some(mut present) = announced(target, &copy.case.id).await.context(AT_TARGET)? {
                present.accession.clone_from(&copy.case.name);
                if present == wanted || !(self.options.overwrite || copy.is_copy()) {
                    continue;
                }
                if only_adds {
                    self.source.note(&format!("not changed: the announcement of {}", copy.case.name));
                    withheld += 1;
                    continue;
                }
                // A barcode must leave its case before another one can have it.
                if present.slides.iter().any(|old| wanted.slides.iter().all(|new| new.barcode != old.barcode)) {
                    present.slides.clear();
                    target.announce_slides(team, &present).await.context(AT_TARGET)?;
                }
            }
            due.push(wanted);
        }
        let mut outcomes = self.source.outcome_counter();
        for wanted in &due {
            let sent = target.announce_slides(team, wanted).await.map(drop);
            outcomes.count(
                &wanted.accession,
                sent.with_context(|| format!("cannot announce {} {AT_TARGET}", wanted.accession)),
            )?;
        }
        outcomes.finish(due.len(), "announced")?;
        Ok(withheld)
    }
}

async fn announced(client: &Client, case: &CaseId) -> Result<Option<Announcement>, ClientError> {
    Ok(if_found(client.announcement(case).await)?.and_then(|shown| shown.announced))
}
