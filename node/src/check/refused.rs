//! Remembers recent rejections for clients that lost the response and retry.

use microtome_proto::{Code, MaterialId, Problem, material::Owner};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

const KEPT_FOR: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of entries. The oldest is evicted first.
const KEPT_MAX: usize = 10_000;

/// Kept in memory only.
#[derive(Debug, Default)]
pub(crate) struct Refused(Mutex<HashMap<MaterialId, Refusal>>);

#[derive(Debug, Clone)]
struct Refusal {
    at: Instant,
    owner: Option<Owner>,
    reason: String,
}

impl Refused {
    pub(crate) fn remember(&self, material: &MaterialId, owner: Option<Owner>, reason: String) {
        let mut all = self.0.lock();
        all.retain(|_, refusal| refusal.at.elapsed() < KEPT_FOR);
        if all.len() >= KEPT_MAX {
            let oldest = all.iter().min_by_key(|(_, refusal)| refusal.at).map(|(id, _)| id.clone());
            oldest.map(|id| all.remove(&id));
        }
        all.insert(material.clone(), Refusal { at: Instant::now(), owner, reason });
    }

    /// Returns the owner of a rejected upload and the error for the client.
    pub(crate) fn get(&self, material: &MaterialId) -> Option<(Option<Owner>, Problem)> {
        let refusal = self.0.lock().get(material).cloned()?;
        Some((refusal.owner, problem(&refusal.reason)))
    }
}

/// The error returned for a rejected upload.
pub(crate) fn problem(reason: &str) -> Problem {
    Problem::new(Code::RefusedByCheck, reason)
}
