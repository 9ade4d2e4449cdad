//! The state of the routes that serve tiles and regions.

use crate::{ReplicaStore, link_cache::LinkCache, pixels::PixelEngine};
use std::sync::{Arc, atomic::AtomicU64};

pub(crate) struct PixelService {
    pub(crate) store: Arc<ReplicaStore>,
    pub(crate) engine: PixelEngine,
    pub(crate) links: LinkCache,
    /// Number of tiles served since startup.
    pub(crate) tiles_served: AtomicU64,
}
