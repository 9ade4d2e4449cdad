//! Keeps a node from giving out a file in the trash to those whose rights it need not ask about.

use crate::replicas::store::ReplicaStore;
use microtome_proto::{Code, MaterialId, Problem};
use moka::future::Cache;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(1);
/// A replica's description follows its material within this time.
const DESCRIPTION_DELAY: Duration = Duration::from_secs(60);

pub(crate) struct RemovedFiles {
    /// The uploads that this node has just been told to terminate.
    terminated: Cache<MaterialId, ()>,
}

impl Default for RemovedFiles {
    fn default() -> Self {
        Self { terminated: Cache::builder().time_to_live(DESCRIPTION_DELAY).build() }
    }
}

impl RemovedFiles {
    pub(crate) async fn note_terminated(&self, id: &MaterialId) {
        self.terminated.insert(id.clone(), ()).await;
    }

    /// The description only raises the doubt, because it also lags behind an undo. A live file costs no call.
    pub(crate) async fn refuse(&self, store: &ReplicaStore, id: &MaterialId) -> Result<(), Problem> {
        let seems_removed = store.blobs.get(id).is_some_and(|blob| blob.seems_removed());
        if !seems_removed && !self.terminated.contains_key(id) {
            return Ok(());
        }
        match Box::pin(store.client.with_deadline(TIMEOUT).locate(id)).await {
            Ok(located) if !located.is_removed => Ok(()),
            Ok(_) => Err(Problem::new(Code::NotFound, format!("there is no material {id}"))),
            Err(error) => Err(error.into()),
        }
    }
}
