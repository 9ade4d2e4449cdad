//! Hands out the records that a standby lacks.
//!
//! A pass goes through the kinds in their order, over all keys or over those in the journal. Each page first repeats what has
//! changed behind the pass, so a file never arrives before the rights and policies that it had at that moment. At the end of a
//! pass, the reader has the state of one moment.

use super::kinds::{KINDS, Kind, rank_of};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            audit::Audit,
            cluster::{Meta, MetaRecord},
            mirror_pages::{Entry, Pass, Position, RecordKey},
            standby::PageHeader,
        },
        state::{
            journal::Journal,
            reader::{StateReader, TableReader as _},
        },
    },
    safekeeping::recovery::review::last_change,
    storage::cluster::role::role,
};
use microtome_proto::Timestamp;
use serde::{Deserialize, Serialize};

/// A page ends at either limit, because writes wait while it is read and applied.
const PAGE_RECORDS: usize = 500;

const PAGE_BYTES: usize = 1 << 20;

impl From<RecordKey> for String {
    fn from(key: RecordKey) -> Self {
        hex::encode(key.0)
    }
}

/// Returns each with the gap that a take-over leaves, for what the first site may have issued unseen or skips in a restore.
pub(super) const fn counters_of(meta: &mut MetaRecord) -> [(&mut u64, u64); 10] {
    const BY_HAND: u64 = 1_000_000;
    const IN_BULK: u64 = 10_000_000;
    const INTERNAL: u64 = 1 << 40;
    [
        (&mut meta.user_last, BY_HAND),
        (&mut meta.team_last, BY_HAND),
        (&mut meta.case_last, BY_HAND),
        (&mut meta.pipeline_last, BY_HAND),
        (&mut meta.schedule_last, BY_HAND),
        (&mut meta.batch_last, BY_HAND),
        (&mut meta.run_last, IN_BULK),
        (&mut meta.material_last, INTERNAL),
        (&mut meta.message_last, INTERNAL),
        (&mut meta.announcement_last, INTERNAL),
    ]
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordPage {
    pub header: PageHeader,
    pub from: Position,
    pub to: Position,
    /// In a full comparison, the page has every record of this key's kind from here up to `to`.
    pub all_after: Option<RecordKey>,
    pub entries: Vec<Entry>,
    #[serde(skip)]
    bytes: usize,
}

impl RecordPage {
    pub fn read(view: &dyn StateReader, journal: &Journal, from: &Position, at: Timestamp) -> Result<Self, StateError> {
        let header = header(view, from, at)?;
        let mut page =
            Self { header, from: from.clone(), to: from.clone(), all_after: None, entries: Vec::new(), bytes: 0 };
        if from.is_complete() && from.journal == journal.end() {
            return Ok(page);
        }
        let start = RecordKey(vec![KINDS[0].tag]);
        let mut pass = from.pass.clone().unwrap_or(Pass { since: Some(from.journal), after: start.clone() });
        if !journal.covers(pass.since.unwrap_or(from.journal)) || rank_of(&pass.after.0).is_none() {
            pass = Pass { since: None, after: start };
        }
        let after = page.fill(view, journal, &pass)?;
        let pass = after.map(|after| Pass { after, ..pass });
        page.to = Position { journal: journal.end(), pass, mark: last_change(view)? };
        Ok(page)
    }

    /// Whether it is the first of a full comparison.
    pub fn begins_anew(&self) -> bool {
        self.all_after.as_ref().is_some_and(|after| after.0 == [KINDS[0].tag])
    }

    /// Returns where the pass stands afterwards, unless it has ended.
    fn fill(
        &mut self,
        view: &dyn StateReader,
        journal: &Journal,
        pass: &Pass,
    ) -> Result<Option<RecordKey>, StateError> {
        let reached = rank_of(&pass.after.0).unwrap_or_default();
        for (rank, kind) in KINDS.iter().enumerate() {
            for (key, changed) in journal.changes(kind.tag) {
                let is_behind = (rank, key) <= (reached, pass.after.0.as_slice());
                let Some(known) = (if is_behind { Some(self.from.journal) } else { pass.since }) else { break };
                if changed.number > known.number && !self.add(view, kind, key)? {
                    return Ok(Some(RecordKey(key.to_vec())));
                }
            }
        }
        if pass.since.is_some() {
            return Ok(None);
        }
        let kind = &KINDS[reached];
        self.all_after = Some(pass.after.clone());
        for entry in view.scan(&[kind.tag], Some(&pass.after.0)) {
            let key = entry?.0;
            if !self.add(view, kind, &key)? {
                return Ok(Some(RecordKey(key)));
            }
        }
        Ok(KINDS.get(reached + 1).map(|next| RecordKey(vec![next.tag])))
    }

    /// Returns whether there is room for more.
    fn add(&mut self, view: &dyn StateReader, kind: &Kind, key: &[u8]) -> Result<bool, StateError> {
        let record = (kind.export)(view, key)?;
        self.bytes += record.as_ref().map_or(0, String::len);
        self.entries.push(Entry { key: RecordKey(key.to_vec()), record });
        Ok(self.entries.len() < PAGE_RECORDS && self.bytes < PAGE_BYTES)
    }
}

fn header(view: &dyn StateReader, from: &Position, at: Timestamp) -> Result<PageHeader, StateError> {
    let mut meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let mut has_gone_back = false;
    if let Some((sequence, changed_at)) = from.mark {
        has_gone_back = match view.get_record::<Audit>(&sequence)? {
            Some(entry) => entry.at != changed_at,
            // Old entries move to files.
            None => sequence > meta.audit_last || meta.restored_at > Some(changed_at),
        };
    }
    Ok(PageHeader {
        protocol: meta.protocol(),
        at,
        role: role(view)?,
        awaits_review: meta.awaits_review(),
        has_gone_back,
        revoked_before: meta.revoked_before,
        counters: counters_of(&mut meta).map(|(last, _)| *last),
        cluster: meta.cluster,
    })
}
