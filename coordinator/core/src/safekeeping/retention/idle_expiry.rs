//! Tracks reads, so that a material in use does not expire.
//!
//! A material expires as idle only if it was not read for its idle timeout, regardless of leader and node failures. Let
//! `R` be the last read and `D` the deadline in the state ([`Lifetime::idle_end`]).
//!
//! 1. A node keeps each read in memory and reports it in every heartbeat until a leader responds that the *committed*
//!    state covers it ([`pending_reads`]). A leader change therefore loses no read. Once `R` is covered, `D` is at
//!    least the idle timeout after it.
//! 2. A leader expires a material only after a heartbeat later than `D` from every holder ([`ExpiryCheck`]). That
//!    heartbeat contains every uncovered read up to `D`. A read after `D` is too late.
//! 3. A killed node loses its unreported reads, all of which precede its restart. Its materials therefore do not expire
//!    until it has tracked reads for the idle timeout. A node that shuts down cleanly saves its reads.
//! 4. The leader waits for a silent holder until it is down. Its unreported reads happened shortly after its last
//!    heartbeat or before this leader's term, so the material may expire one idle timeout after that. The only gap is a
//!    node that keeps serving reads while cut off from the coordinators.
//! 5. Removing a replica loses its unreported reads, so a read is recorded first ([`touch_before_removal`]).
//!
//! Nodes report the age of a read, so their clocks do not matter. The coordinators' clocks do, as for expiry by date.

use super::lifetime::Lifetime;
use crate::{
    data::{
        commands::{command::Command, retention::RetentionCommand},
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, Materials},
        state::reader::{StateReader, TableReader as _},
    },
    storage::nodes::status::NodeStatus,
};
use microtome_proto::{MaterialId, Timestamp, internal::ReadsReport, node::Availability};
use std::collections::BTreeMap;

/// Returns the reads in a heartbeat received at `at` that the state does not cover yet. Ignores materials without an
/// idle timeout.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn pending_reads(
    view: &dyn StateReader,
    at: Timestamp,
    uses: &ReadsReport,
) -> Result<BTreeMap<MaterialId, Timestamp>, StateError> {
    let mut pending_reads = BTreeMap::new();
    for read in &uses.read {
        let read_at = at.minus_millis(read.ago_ms);
        if extends_lifetime(view, &read.material, read_at)? {
            pending_reads.insert(read.material.clone(), read_at);
        }
    }
    Ok(pending_reads)
}

/// Returns whether a read at `read_at` extends the material's recorded lifetime.
pub(crate) fn extends_lifetime<V: StateReader + ?Sized>(
    view: &V,
    material: &MaterialId,
    read_at: Timestamp,
) -> Result<bool, StateError> {
    let Some(record) = view.get_record::<Materials>(material)? else { return Ok(false) };
    Ok(!record.is_deleted() && !Lifetime::of(view, &record)?.covers(read_at))
}

/// Returns a command, if needed, that records a read before replicas are removed. Their node may have unreported reads.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn touch_before_removal<'m>(
    view: &dyn StateReader,
    at: Timestamp,
    leaving: impl IntoIterator<Item = &'m MaterialId>,
) -> Result<Option<Command>, StateError> {
    let mut reads = Vec::new();
    for material in leaving {
        if extends_lifetime(view, material, at)? {
            reads.push((material.clone(), at));
        }
    }
    Ok((!reads.is_empty()).then_some(Command::Retention(RetentionCommand::RecordReads { reads })))
}

/// Checks a material whose deadline has passed against the reports of its holders.
pub(crate) struct ExpiryCheck<'a> {
    pub(crate) material: &'a MaterialId,
    pub(crate) record: &'a MaterialRecord,
    pub(crate) lifetime: Lifetime,
    pub(crate) deadline: Timestamp,
    /// The current time.
    pub(crate) at: Timestamp,
    /// Time since this coordinator became leader.
    pub(crate) leader_for_ms: u64,
    /// How long to wait for a node that this leader has never seen. It could reveal that the state was restored and
    /// lacks later extensions.
    pub(crate) unseen_node_wait_ms: u64,
    /// Time within which a reachable node reports a read.
    pub(crate) report_delay_ms: u64,
}

impl ExpiryCheck<'_> {
    /// Returns whether the data from this holder allows the material to expire.
    pub(crate) fn can_expire(&self, status: &NodeStatus<'_>) -> bool {
        if !status.is_member() {
            return true;
        }
        if status.heartbeats == Availability::Down {
            if status.observation.is_none() && self.leader_for_ms < self.unseen_node_wait_ms {
                return false;
            }
            let silent_for_ms =
                status.observation.map_or(self.leader_for_ms, |observation| self.at.millis_since(observation.beat_at));
            return self.is_past_expiry_date() || self.is_idle_for(silent_for_ms.saturating_sub(self.report_delay_ms));
        }
        let Some(observation) = status.observation.filter(|_| status.heartbeats == Availability::Up) else {
            return false;
        };
        // A newly registered node reports reads in its first heartbeat.
        let Some(reported) = &observation.uses else { return false };
        if reported.open_truncated || reported.open.contains(self.material) || observation.beat_at < self.deadline {
            return false;
        }
        let tracked_for_ms = reported.tracked_for_ms.saturating_add(self.at.millis_since(observation.beat_at));
        let is_read = reported.reads_truncated || reported.pending.contains_key(self.material);
        self.is_past_expiry_date() || (!is_read && self.is_idle_for(tracked_for_ms))
    }

    /// The reads between a backup and its restore are unknown, so the idle time begins anew.
    pub(crate) fn is_due_despite(&self, restored_at: Option<Timestamp>) -> bool {
        self.is_past_expiry_date()
            || restored_at.is_none_or(|restored_at| self.is_idle_for(self.at.millis_since(restored_at)))
    }

    fn is_past_expiry_date(&self) -> bool {
        [self.lifetime.expires_at, self.record.trashed_until()].into_iter().flatten().any(|date| date <= self.at)
    }

    fn is_idle_for(&self, ms: u64) -> bool {
        self.lifetime.idle_ms().is_some_and(|idle_ms| idle_ms <= ms)
    }
}
