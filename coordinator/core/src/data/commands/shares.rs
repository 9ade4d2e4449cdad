//! Log entries for shares.

use super::records::ShareRecord;
use microtome_proto::ShareId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum ShareCommand {
    Create { share: ShareId, record: Box<ShareRecord> },
    Revoke { share: ShareId },
    RecordUse { share: ShareId },
}
