//! The state of the routes that serve tiles and regions.

use crate::{ReplicaStore, pixels::PixelEngine};
use microtome_proto::{
    Problem,
    internal::{S3Call, S3Refusal, S3Upload},
};
use microtome_server::CallCombiner;
use std::sync::{Arc, atomic::AtomicU64};

pub(crate) struct PixelService {
    pub(crate) store: Arc<ReplicaStore>,
    pub(crate) engine: PixelEngine,
    /// Number of tiles served since startup.
    pub(crate) tiles_served: AtomicU64,
    pub(crate) s3_upload_combiner: CallCombiner<S3Call, Result<Result<S3Upload, S3Refusal>, Problem>>,
}
