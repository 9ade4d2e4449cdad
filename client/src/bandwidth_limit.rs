//! Paces transfers to a rate that can change while they wait.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};

/// The longest sleep, and the most unused time that is saved beyond one piece.
const STEP_S: f64 = 0.1;

/// A rate that transfers share. They take turns.
#[derive(Debug, Default)]
pub struct BandwidthLimit {
    /// 0 for no limit.
    bytes_per_s: AtomicU64,
    /// The bytes that could pass at that time.
    credit: Mutex<Option<(Instant, f64)>>,
}

impl BandwidthLimit {
    /// Changes or lifts the limit.
    pub fn set(&self, bytes_per_s: Option<u64>) {
        self.bytes_per_s.store(bytes_per_s.unwrap_or(0), Ordering::Relaxed);
    }

    /// Returns the limit in bytes per second.
    pub fn get(&self) -> Option<u64> {
        Some(self.bytes_per_s.load(Ordering::Relaxed)).filter(|rate| *rate > 0)
    }

    /// Waits until a piece of this length may be sent.
    pub async fn pass(&self, bytes: u64) {
        let (mut saved, bytes) = (self.credit.lock().await, bytes as f64);
        while let Some(rate) = self.get().map(|rate| rate as f64) {
            let now = Instant::now();
            let credit =
                saved.map_or(0.0, |(at, credit)| credit + (now - at).as_secs_f64() * rate).min(bytes + rate * STEP_S);
            if credit >= bytes {
                *saved = Some((now, credit - bytes));
                return;
            }
            *saved = Some((now, credit));
            sleep(Duration::from_secs_f64(((bytes - credit) / rate).clamp(0.001, STEP_S))).await;
        }
    }
}
