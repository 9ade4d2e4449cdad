//! The recent use of a cluster: `GET /v1/cluster/trends`.

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The work of one hour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ActivityHour {
    /// Its start.
    pub at: Timestamp,
    /// Tiles served.
    pub tiles: u64,
    /// Uploads begun.
    pub uploads: u64,
    /// Runs submitted.
    pub runs: u64,
}

/// The room for new data at one time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RoomSample {
    /// The time.
    pub at: Timestamp,
    /// The room on today's nodes.
    pub bytes: u64,
}

/// The recent use of a cluster, oldest first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Trends {
    /// The last 24 hours.
    pub activity: Vec<ActivityHour>,
    /// Up to a week. The last sample is the present.
    pub room: Vec<RoomSample>,
    /// When the room runs out at that rate. Absent in the first two days, and if that is more than ten years away.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_at: Option<Timestamp>,
}
