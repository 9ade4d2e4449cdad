//! Expiry times of materials.

use crate::{
    materials::records::MaterialRecord,
    state::{key_encoding, tables::table},
};
use microtome_proto::{MaterialId, Timestamp};

/// Minimum and maximum resolution of the recorded last read, which is otherwise a tenth of the idle timeout. Reads
/// cause at most one write per interval.
const READ_RESOLUTION_MS: (u64, u64) = (1_000, 3_600_000);

impl MaterialRecord {
    /// Returns when to check the material for expiry, or `None` for never. An upload in progress expires only by date,
    /// because its node aborts it if it stalls. A pipeline package never expires.
    pub fn expiry(&self) -> Option<Timestamp> {
        let deadlines = [self.spec.terms.expires_at, self.trashed_until, self.idle_expiry()];
        let earliest = deadlines.into_iter().flatten().min()?;
        let hold = self.whole_hold();
        let deadline = Some(earliest).max(hold.keep_until);
        deadline.filter(|_| !self.is_deleted_for_good() && self.package_of.is_none() && hold.legal_hold.is_none())
    }

    /// Returns when the material expires unless it is read. This is at least the idle timeout after the last
    /// [covered](Self::covers) read.
    pub fn idle_expiry(&self) -> Option<Timestamp> {
        let used_at = self.used_at.filter(|_| self.blake3.is_some())?;
        Some(used_at.plus_millis(self.idle_ms()?).plus_millis(self.resolution_ms()?))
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

    /// Returns the idle timeout in milliseconds.
    pub fn idle_ms(&self) -> Option<u64> {
        self.spec.terms.idle_s.map(|seconds| seconds.saturating_mul(1_000))
    }

    fn resolution_ms(&self) -> Option<u64> {
        self.idle_ms().map(|idle_ms| (idle_ms / 10).clamp(READ_RESOLUTION_MS.0, READ_RESOLUTION_MS.1))
    }
}

table!(
    /// Index: materials by the time of their expiry check.
    MaterialsByExpiry, b'E', (Timestamp, MaterialId) => (),
    |key| [key_encoding::time(key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
