//! Tracks reads, so that a material in use does not expire.
//!
//! A material expires as idle only if it was not read for its idle timeout, regardless of leader and node failures. Let
//! `R` be the last read and `D` the deadline in the state ([`MaterialRecord::idle_expiry`]).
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

use super::{
    command::{Command, Life},
    roster::Peer,
    tables::{HeldRuns, MaterialRecord, Materials, Runs, RunsOnNode, WaitingRuns},
    view::{Typed, View, ViewError},
};
use microtome_proto::{MaterialId, RunId, Timestamp, internal::Uses, node::Availability, protocol};
use std::collections::{BTreeMap, BTreeSet};

/// Read activity reported by a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Told {
    /// Reads that the state did not cover when they were reported.
    pub(super) due: BTreeMap<MaterialId, Timestamp>,
    /// Materials that were being read.
    open: BTreeSet<MaterialId>,
    /// Whether the lists in the heartbeat were truncated.
    read_is_cut_short: bool,
    open_is_cut_short: bool,
    /// How long the node has tracked all reads.
    known_for_ms: u64,
}

impl Told {
    /// Combines a heartbeat's read activity with the reads still to be recorded.
    pub fn new(uses: &Uses, due: BTreeMap<MaterialId, Timestamp>) -> Self {
        let open = uses.open.iter().cloned().collect();
        Self {
            due,
            open,
            read_is_cut_short: uses.more_read,
            open_is_cut_short: uses.more_open,
            known_for_ms: uses.known_for_ms,
        }
    }
}

/// Returns the reads in a heartbeat received at `at` that the state does not cover yet. Ignores materials without an
/// idle timeout.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn due(view: &dyn View, at: Timestamp, uses: &Uses) -> Result<BTreeMap<MaterialId, Timestamp>, ViewError> {
    let mut due = BTreeMap::new();
    for read in &uses.read {
        let read_at = at.minus_millis(read.ago_ms);
        if is_news(view, &read.material, read_at)? {
            due.insert(read.material.clone(), read_at);
        }
    }
    Ok(due)
}

/// Returns whether a read at `read_at` extends the material's recorded lifetime.
pub(super) fn is_news<V: View + ?Sized>(
    view: &V,
    material: &MaterialId,
    read_at: Timestamp,
) -> Result<bool, ViewError> {
    let record = view.get_record::<Materials>(material)?;
    Ok(record.is_some_and(|record| !record.is_deleted() && !record.covers(read_at)))
}

/// Returns a command, if needed, that records a read before replicas are removed. Their node may have unreported reads.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn before_leaving<'m>(
    view: &dyn View,
    at: Timestamp,
    leaving: impl IntoIterator<Item = &'m MaterialId>,
) -> Result<Option<Command>, ViewError> {
    let mut reads = Vec::new();
    for material in leaving {
        if is_news(view, material, at)? {
            reads.push((material.clone(), at));
        }
    }
    Ok((!reads.is_empty()).then_some(Command::Life(Life::Use { reads })))
}

/// Returns the materials that unfinished runs read or have created.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn in_runs<V: View + ?Sized>(view: &V) -> Result<BTreeSet<MaterialId>, ViewError> {
    let mut used = BTreeSet::new();
    for run in open_runs(view) {
        let Some(record) = view.get_record::<Runs>(&run?)? else { continue };
        for part in record.parts() {
            // A shard's outputs are needed until they are merged.
            let made = view.get_record::<Runs>(part)?.map(|part| part.outputs).unwrap_or_default();
            used.extend(made.into_iter().map(|output| output.material));
        }
        let databases = record.manner.databases.into_iter().map(|file| file.material);
        used.extend(record.inputs.into_iter().chain(record.made).chain(databases));
    }
    Ok(used)
}

/// Returns all unfinished runs.
pub(super) fn open_runs<V: View + ?Sized>(view: &V) -> impl Iterator<Item = Result<RunId, ViewError>> + '_ {
    let waiting = view.scan_keys::<WaitingRuns>(&[], None).map(|key| key.map(|(_, run)| run));
    let assigned = view.scan_keys::<RunsOnNode>(&[], None).map(|key| key.map(|(_, run)| run));
    waiting.chain(assigned).chain(view.scan_keys::<HeldRuns>(&[], None))
}

/// Checks a material whose deadline has passed against the reports of its holders.
pub(super) struct Ending<'a> {
    pub(super) material: &'a MaterialId,
    pub(super) record: &'a MaterialRecord,
    pub(super) ends_at: Timestamp,
    /// The current time.
    pub(super) at: Timestamp,
    /// Time since this coordinator became leader.
    pub(super) listens_for_ms: u64,
    /// How long to wait for a node that this leader has never seen. It could reveal that the state was restored and
    /// lacks later extensions.
    pub(super) unheard_for_ms: u64,
    /// Time within which a reachable node reports a read.
    pub(super) told_within_ms: u64,
}

impl Ending<'_> {
    /// Returns whether the data from this holder allows the material to expire.
    pub(super) fn is_let_go(&self, peer: &Peer<'_>) -> bool {
        if !peer.is_member() {
            return true;
        }
        if peer.availability == Availability::Down {
            if peer.seen.is_none() && self.listens_for_ms < self.unheard_for_ms {
                return false;
            }
            let silent_for_ms = peer.seen.map_or(self.listens_for_ms, |seen| self.at.millis_since(seen.beat_at));
            return self.is_by_age() || self.is_idle_for(silent_for_ms.saturating_sub(self.told_within_ms));
        }
        let Some(seen) = peer.seen.filter(|_| peer.is_up()) else { return false };
        if seen.report.protocol < protocol::BELONGING {
            // Older nodes do not report reads.
            return self.is_by_age();
        }
        // A newly registered node reports reads in its first heartbeat.
        let Some(told) = &seen.uses else { return false };
        if told.open_is_cut_short || told.open.contains(self.material) || seen.beat_at < self.ends_at {
            return false;
        }
        let known_for_ms = told.known_for_ms.saturating_add(self.at.millis_since(seen.beat_at));
        let is_read = told.read_is_cut_short || told.due.contains_key(self.material);
        self.is_by_age() || (!is_read && self.is_idle_for(known_for_ms))
    }

    fn is_by_age(&self) -> bool {
        self.record.terms.expires_at.is_some_and(|expires_at| expires_at <= self.at)
    }

    fn is_idle_for(&self, ms: u64) -> bool {
        self.record.idle_ms().is_some_and(|idle_ms| idle_ms <= ms)
    }
}
