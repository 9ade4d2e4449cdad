//! Remembers recent rejections for clients that lost the response and retry.

use microtome_proto::{Code, MaterialId, Problem, material::Owner};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

const RETENTION: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of entries. The oldest is evicted first.
const ENTRIES_MAX: usize = 10_000;

/// Kept in memory only.
#[derive(Debug, Default)]
pub(crate) struct RecentRejections(Mutex<HashMap<MaterialId, CheckRejection>>);

#[derive(Debug, Clone)]
struct CheckRejection {
    at: Instant,
    owner: Option<Owner>,
    reason: String,
}

impl RecentRejections {
    pub(crate) fn remember(&self, material: &MaterialId, owner: Option<Owner>, reason: String) {
        let mut all = self.0.lock();
        all.retain(|_, rejection| rejection.at.elapsed() < RETENTION);
        if all.len() >= ENTRIES_MAX {
            let oldest = all.iter().min_by_key(|(_, rejection)| rejection.at).map(|(id, _)| id.clone());
            oldest.map(|id| all.remove(&id));
        }
        all.insert(material.clone(), CheckRejection { at: Instant::now(), owner, reason });
    }

    /// Returns the owner of a rejected upload and the error for the client.
    pub(crate) fn get(&self, material: &MaterialId) -> Option<(Option<Owner>, Problem)> {
        let rejection = self.0.lock().get(material).cloned()?;
        Some((rejection.owner, problem(&rejection.reason)))
    }
}

/// The error returned for a rejected upload.
pub(crate) fn problem(reason: &str) -> Problem {
    Problem::new(Code::RefusedByCheck, reason)
}
