//! The server-sent events of `GET /v1/events`, with JSON data.

use crate::{MaterialId, NodeId, batch::Batch, material::Material, node::Node, run::Run};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The new state of something that has changed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", content = "data", rename_all = "snake_case")]
pub enum Event {
    /// A run.
    Run(Box<Run>),
    /// A batch.
    Batch(Box<Batch>),
    /// A material, including upload progress.
    Material(Box<Material>),
    /// A material that was deleted.
    MaterialDeleted(MaterialId),
    /// A node that came up, went down or changed.
    Node(Box<Node>),
    /// A node that was removed.
    NodeRemoved(NodeId),
    /// There is a gap: changes may have been left out. Fetch the lists again.
    Missed,
}
