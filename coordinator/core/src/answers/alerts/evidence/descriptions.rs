//! Evidence about descriptions that no coordinator has signed.

use crate::{answers::alerts::check::Check, storage::nodes::observations::unsigned_descriptions::UnsignedDescriptions};
use microtome_proto::{Timestamp, evidence::Evidence};

impl UnsignedDescriptions {
    pub(crate) fn evidence(&self, at: Timestamp) -> Option<Evidence> {
        if self.0.is_empty() {
            return None;
        }
        let summary = format!(
            "Files with a change that no coordinator has signed: {} ({})",
            self.0.len(),
            self.names().join(", ")
        );
        let remedy = "'microtome cluster recover --dry-run' shows the changes. After a restore, accept them with 'microtome cluster \
                      recover'. Otherwise the node may have been broken into: see events/stolen-node.md in the manual.";
        Some(Check::new("descriptions", "", at).failed(summary, remedy))
    }
}
