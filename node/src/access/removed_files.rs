//! Keeps a node from giving out a file in the trash to those whose rights it need not ask about.

use crate::node::Node;
use microtome_proto::{Code, MaterialId, Problem};
use moka::future::Cache;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(1);
/// A replica's description follows its material within this time.
const DESCRIPTION_DELAY: Duration = Duration::from_secs(60);

/// The uploads that this node has just been told to terminate.
pub(crate) struct Terminated(Cache<MaterialId, ()>);

impl Default for Terminated {
    fn default() -> Self {
        Self(Cache::builder().time_to_live(DESCRIPTION_DELAY).build())
    }
}

impl Terminated {
    pub(crate) async fn add(&self, id: &MaterialId) {
        self.0.insert(id.clone(), ()).await;
    }
}

/// The description only raises the doubt, because it also lags behind an undo. A live file costs no call.
pub(crate) async fn refuse(node: &Node, id: &MaterialId) -> Result<(), Problem> {
    let seems_removed = node.store.blobs.get(id).is_some_and(|blob| blob.seems_removed());
    if !seems_removed && !node.grants.terminated.0.contains_key(id) {
        return Ok(());
    }
    match Box::pin(node.store.client.with_deadline(TIMEOUT).locate(id)).await {
        Ok(located) if !located.is_removed => Ok(()),
        Ok(_) => Err(Problem::new(Code::NotFound, format!("there is no material {id}"))),
        Err(error) => Err(error.into()),
    }
}
