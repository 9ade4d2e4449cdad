//! Remembers what share links lead to, so that a viewer's tiles do not each need a coordinator.

use futures_util::FutureExt as _;
use microtome_client::Client;
use microtome_proto::{
    Problem,
    internal::{SharedMaterial, SharedPath},
};
use moka::future::Cache;
use std::{sync::Arc, time::Duration};

/// Revoking a link, or changing its policy, takes effect for pixels after this time.
const CACHE_TTL: Duration = Duration::from_secs(5);
const CACHE_CAPACITY: u64 = 10_000;

pub(crate) struct LinkCache(Cache<SharedPath, Option<Arc<SharedMaterial>>>);

impl Default for LinkCache {
    fn default() -> Self {
        Self(Cache::builder().max_capacity(CACHE_CAPACITY).time_to_live(CACHE_TTL).build())
    }
}

impl LinkCache {
    pub(crate) async fn resolve(
        &self,
        client: &Client,
        link: &SharedPath,
    ) -> Result<Option<Arc<SharedMaterial>>, Problem> {
        let query = async { client.resolve_share(link).await.map(|found| found.map(Arc::new)).map_err(Problem::from) };
        self.0.try_get_with_by_ref(link, query).await.map_err(|problem| Problem::clone(&problem))
    }

    /// Never waits.
    pub(crate) fn cached(&self, link: &SharedPath) -> Option<Arc<SharedMaterial>> {
        self.0.get(link).now_or_never()??
    }
}
