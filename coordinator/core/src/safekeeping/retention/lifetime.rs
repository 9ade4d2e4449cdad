//! When a file ends: by its own expiry, by the periods of its place, or with its time in the trash.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, state::FileState},
            spaces::CaseOrSpace,
        },
        state::reader::StateReader,
    },
    laboratory::periods::Periods,
};
use microtome_proto::Timestamp;

/// Minimum and maximum resolution of the recorded last read, which is otherwise a tenth of the idle timeout. Reads
/// cause at most one write per interval.
const READ_RESOLUTION_MS: (u64, u64) = (1_000, 3_600_000);

/// The expiry that applies to a file, regardless of holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lifetime {
    pub expires_at: Option<Timestamp>,
    pub idle_s: Option<u64>,
    /// From when the idle time counts.
    used_at: Option<Timestamp>,
}

impl Lifetime {
    pub fn own(file: &MaterialRecord) -> Self {
        let used_at = if file.blake3.is_some() { file.used_at } else { None };
        Self { expires_at: file.spec.terms.expires_at, idle_s: file.spec.terms.idle_s, used_at }
    }

    /// Where the file has no date or no idle time of its own, that of its place applies.
    pub fn of<V: StateReader + ?Sized>(view: &V, file: &MaterialRecord) -> Result<Self, StateError> {
        let mut lifetime = Self::own(file);
        let Some(since) = file.in_place_since else { return Ok(lifetime) };
        let Some(place) = file.ruling_place() else { return Ok(lifetime) };
        let periods = Periods::of(view, &place)?;
        if let Some(seconds) = periods.period_s
            && file.follows_period()
        {
            let start = since.max(periods.set_at.period.unwrap_or(since));
            lifetime.expires_at = Some(start.plus_millis(seconds.saturating_mul(1_000)));
        }
        if periods.idle_s.is_some() && file.follows_idle_period() {
            lifetime.idle_s = periods.idle_s;
            lifetime.used_at = file.used_at.max(Some(since)).max(periods.set_at.idle);
        }
        Ok(lifetime)
    }

    /// Returns the earlier of its two ends.
    pub fn end(&self) -> Option<Timestamp> {
        self.expires_at.into_iter().chain(self.idle_end()).min()
    }

    /// Returns when the file expires unless it is read. This is at least the idle timeout after the last
    /// [covered](Self::covers) read.
    pub fn idle_end(&self) -> Option<Timestamp> {
        Some(self.used_at?.plus_millis(self.idle_ms()?).plus_millis(self.resolution_ms()?))
    }

    /// Returns whether a read need not be recorded: the deadline is already a full idle timeout after it, or there is
    /// no idle timeout.
    pub fn covers(&self, read_at: Timestamp) -> bool {
        match (self.resolution_ms(), self.used_at) {
            (Some(resolution_ms), Some(used_at)) => read_at <= used_at.plus_millis(resolution_ms),
            // Completing the upload records the first use.
            _ => true,
        }
    }

    pub fn idle_ms(&self) -> Option<u64> {
        self.idle_s.map(|seconds| seconds.saturating_mul(1_000))
    }

    fn resolution_ms(&self) -> Option<u64> {
        self.idle_ms().map(|idle_ms| (idle_ms / 10).clamp(READ_RESOLUTION_MS.0, READ_RESOLUTION_MS.1))
    }
}

impl MaterialRecord {
    /// Returns when it leaves its present state by what its record says, or `None` for never.
    pub fn expiry(&self) -> Option<Timestamp> {
        self.expiry_by(Lifetime::own(self))
    }

    /// Like [`Self::expiry`], with the periods of its place.
    pub fn expiry_in<V: StateReader + ?Sized>(&self, view: &V) -> Result<Option<Timestamp>, StateError> {
        Ok(self.expiry_by(Lifetime::of(view, self)?))
    }

    pub(super) fn expiry_by(&self, lifetime: Lifetime) -> Option<Timestamp> {
        let end = match &self.state {
            // The node ends an upload that stalls.
            FileState::Receiving | FileState::Arrived { .. } | FileState::Gone { .. } => None,
            FileState::Live => lifetime.end(),
            FileState::Removed(removal) => Some(removal.until),
            FileState::Hidden(hidden) => hidden.until.or(lifetime.end()),
        };
        self.after_hold(end?)
    }

    /// Returns the first time from `end` on at which nothing protects it. A pipeline's package is always protected.
    pub(crate) fn after_hold(&self, end: Timestamp) -> Option<Timestamp> {
        let hold = self.whole_hold();
        if self.is_deleted_for_good() || self.package_of.is_some() || hold.legal_hold.is_some() {
            return None;
        }
        Some(end).max(hold.keep_until)
    }

    /// Returns the place whose periods can apply to it. Results go with their inputs, and served files stay.
    pub(crate) fn ruling_place(&self) -> Option<CaseOrSpace> {
        let goes_with_input = self.origin.is_some() && !self.is_published();
        if self.state != FileState::Live || goes_with_input || self.source.is_some() || self.is_partial() {
            return None;
        }
        CaseOrSpace::of(&self.spec.terms)
    }

    /// Whether it has no expiry of its own, not even "never".
    pub fn follows_place(&self) -> bool {
        self.in_place_since.is_some() && self.follows_period() && self.follows_idle_period()
    }

    fn follows_period(&self) -> bool {
        self.spec.terms.expires_at.is_none() && !self.spec.lineage.ignores_period
    }

    fn follows_idle_period(&self) -> bool {
        self.spec.terms.idle_s.is_none() && !self.spec.lineage.ignores_idle_period
    }

    /// Drops its own expiry. The caller stores it.
    pub(crate) fn follow_place(&mut self, at: Timestamp) {
        if !self.follows_place() {
            self.in_place_since = Some(at);
        }
        self.own_period_since = None;
        self.spec.terms.expires_at = None;
        self.spec.terms.idle_s = None;
        self.spec.lineage.ignores_period = false;
        self.spec.lineage.ignores_idle_period = false;
    }

    /// Has the period before its own expiry date begin again. The caller stores it.
    pub(crate) fn restart_own_period(&mut self, at: Timestamp) {
        let Some(date) = self.spec.terms.expires_at else { return };
        let period_ms = date.millis_since(self.own_period_since.unwrap_or(self.created_at));
        self.spec.terms.expires_at = Some(at.plus_millis(period_ms));
        self.own_period_since = Some(at);
    }

    /// Keeps a file that returns from the trash from expiring at once. The caller stores it.
    pub(crate) fn live_again(&mut self, at: Timestamp) {
        if self.spec.terms.expires_at.is_some_and(|date| date <= at) {
            self.restart_own_period(at);
        }
        if self.spec.terms.idle_s.is_some() {
            self.used_at = Some(at);
        }
    }
}
