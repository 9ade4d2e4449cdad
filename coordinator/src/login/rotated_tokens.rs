//! Keeps a provider's newest refresh token in memory, in case the answer that carries it does not reach its client.
//!
//! Many providers take each token once, so the client's next renewal would otherwise end its session.

use microtome_proto::SessionId;
use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{Mutex, OwnedMutexGuard};

/// No session lasts longer without the provider's answer.
const KEPT_FOR: Duration = Duration::from_secs(12 * 3_600);

#[derive(Default)]
pub(crate) struct Rotation {
    /// The token that the client has.
    pub(crate) sent: String,
    pub(crate) newest: String,
}

type Entry = (Instant, Arc<Mutex<Rotation>>);

#[derive(Default)]
pub(crate) struct RotatedTokens(parking_lot::Mutex<HashMap<SessionId, Entry>>);

impl RotatedTokens {
    /// Also keeps two renewals of one session from using one token.
    pub(crate) fn lock(&self, session: &SessionId) -> impl Future<Output = OwnedMutexGuard<Rotation>> + use<> {
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|_, (used_at, _)| used_at.elapsed() < KEPT_FOR);
        }
        let rotation = all.remove(session).map(|(_, rotation)| rotation).unwrap_or_default();
        all.insert(session.clone(), (Instant::now(), Arc::clone(&rotation)));
        rotation.lock_owned()
    }
}
