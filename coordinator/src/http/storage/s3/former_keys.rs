//! Shows a mirror the keys that its files have left, so that it does not send them again. They cannot be read.

use super::{Bucket, S3Result, objects::ListedRange};
use crate::core::{
    data::{
        commands::{arrivals::ArrivalCommand, command::Command},
        encoding::stored_records::StateError,
        records::materials::{Found, MaterialRecord, lineage::Via},
    },
    laboratory::arrivals::lookup::departed,
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{Problem, internal::S3Listing, share::S3Access};

impl Bucket<'_> {
    /// Administrators' tokens have no owner, so each of their key pairs is a sender of its own.
    fn is_sender_of(&self, record: &MaterialRecord) -> bool {
        let pair = &self.share.record;
        pair.s3 == Some(S3Access::Write)
            && self.share.hide.is_nothing()
            && pair.owner == record.spec.owner
            && (pair.owner.is_some() || record.spec.lineage.via == Some(Via::S3(self.share.id.clone())))
    }

    /// A lost file is missing for its sender, who then sends it again. Others still see its key, or their mirrors would
    /// delete the last copy.
    pub(super) fn awaits_repeat(&self, (id, record): &Found) -> Result<bool, Problem> {
        Ok(self.is_sender_of(record) && !self.app.read_local(|snapshot| snapshot.is_present(id, record))?)
    }

    pub(super) fn find_departed(&self, key: &str) -> Result<Option<Found>, Problem> {
        self.app.read_local(|snapshot| self.last_to_leave(&snapshot, key))
    }

    fn last_to_leave(&self, snapshot: &ClusterSnapshot<'_>, key: &str) -> Result<Option<Found>, StateError> {
        let mut last: Option<Found> = None;
        // In the index, a key ends with a zero byte.
        for found in departed(snapshot.view, self.share.record.owner.as_ref(), &self.space, &format!("{key}\0"), "") {
            let found = found?;
            if self.is_sender_of(&found.1)
                && last.as_ref().is_none_or(|last| last.1.last_sent_at() <= found.1.last_sent_at())
            {
                last = Some(found);
            }
        }
        match last {
            Some((id, record)) if !record.spec.lineage.is_withdrawn && snapshot.is_present(&id, &record)? => {
                Ok(Some((id, record)))
            }
            _ => Ok(None),
        }
    }

    /// Adds up to `count` such keys, or the folders that they are in, to a page of files.
    pub(super) fn list_departed(
        &self,
        ListedRange { prefix, is_delimited, after, count }: ListedRange<'_>,
        listing: &mut S3Listing,
    ) -> Result<(), Problem> {
        let mut first_key = after.to_owned();
        let mut added = 0;
        while added < count && self.share.record.s3 == Some(S3Access::Write) && !prefix.contains('\0') {
            let sender = self.share.record.owner.as_ref();
            let next = self
                .app
                .read_state(|view| departed(view, sender, &self.space, prefix, &first_key).next().transpose())?;
            let Some(key) = next.and_then(|(_, record)| record.arrival().key) else { break };
            first_key = format!("{key}\u{1}");
            let Some(found) = self.find_departed(&key)? else { continue };
            let (name, object) = match key[prefix.len()..].find('/') {
                Some(slash) if is_delimited => {
                    let folder = &key[..=prefix.len() + slash];
                    first_key = first_key.max(format!("{folder}{}", char::MAX));
                    (folder.to_owned(), None)
                }
                _ => (key.clone(), Some(self.object(key, &found)?)),
            };
            added += usize::from(name.as_str() > after);
            listing.entries.entry(name).or_insert(object);
        }
        Ok(())
    }

    pub(super) async fn withdraw(&self, key: &str) -> S3Result<()> {
        if let Some((material, _)) = self.find_departed(key)? {
            self.app
                .group
                .propose_by(self.by.clone(), Command::Arrival(ArrivalCommand::Withdraw { material }))
                .await?
                .into_result()?;
        }
        Ok(())
    }
}
