//! Commands for the second copy of an upload.

use microtome_proto::{MaterialId, NodeId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum SecondCopyCommand {
    /// Has a node take the second copy, in place of any that is at it.
    Assign { material: MaterialId, node: NodeId },
    /// Makes an upload live with the one copy that it has.
    GoWithout { material: MaterialId },
}
