//! Cache of the slides' colour transforms to sRGB.

use super::{OpenedSlide, worker_pool::BlockingPool};
use microtome_proto::Problem;
use microtome_slide::icc::ToSrgb;
use moka::future::Cache;
use std::sync::Arc;

/// Number of cached transforms. Each takes up to a few megabytes.
const TRANSFORMS_MAX: u64 = 64;

/// Transforms by [`OpenedSlide::cache_key`].
pub(crate) struct TransformCache(Cache<Arc<str>, Option<ToSrgb>>);

impl Default for TransformCache {
    fn default() -> Self {
        Self(Cache::new(TRANSFORMS_MAX))
    }
}

impl TransformCache {
    /// Returns the slide's transform, or `None` if it has no profile. Concurrent requests are coalesced.
    pub(crate) async fn get(&self, opened: &Arc<OpenedSlide>, disk: &BlockingPool) -> Result<Option<ToSrgb>, Problem> {
        let create = async {
            let opened = Arc::clone(opened);
            let latency = opened.disk();
            let create = move || {
                let profile = opened.slide.icc_profile();
                let transform = profile.and_then(|profile| profile.map(|profile| ToSrgb::new(&profile)).transpose());
                transform.map_err(|error| opened.problem(&error))
            };
            disk.run(latency, create).await?
        };
        let transform = self.0.try_get_with_by_ref(&opened.cache_key(), create).await;
        transform.map_err(|problem| Problem::clone(&problem))
    }
}

/// Returns the slide's embedded ICC profile.
pub(crate) async fn profile(opened: &Arc<OpenedSlide>, disk: &BlockingPool) -> Result<Option<Vec<u8>>, Problem> {
    let opened = Arc::clone(opened);
    disk.run(opened.disk(), move || opened.slide.icc_profile().map_err(|error| opened.problem(&error))).await?
}
