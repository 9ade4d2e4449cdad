//! Clock correction. A node with a wrong clock uses the coordinators' time, because it would otherwise reject valid
//! tokens.

use microtome_proto::Timestamp;

/// Slower responses are too imprecise to correct the clock.
const ROUND_TRIP_MAX_MS: u64 = 2_000;

/// Corrects the process clock from a heartbeat response. `sent_at` is the uncorrected time of the request.
pub(super) fn synchronise(sent_at: Timestamp, coordinator_time: Option<Timestamp>) {
    let took_ms = Timestamp::of_machine().millis_since(sent_at);
    let Some(coordinator_time) = coordinator_time.filter(|_| took_ms <= ROUND_TRIP_MAX_MS) else { return };
    match Timestamp::follow_clock(coordinator_time.offset_from(sent_at.plus_millis(took_ms / 2))) {
        None => {}
        Some(0) => tracing::info!("this machine's clock is correct again"),
        Some(added_ms) => {
            let (seconds, side) = (added_ms.unsigned_abs() / 1_000, if added_ms > 0 { "behind" } else { "ahead of" });
            tracing::warn!("this machine's clock is {seconds} s {side} the coordinators'; using their time instead");
        }
    }
}
