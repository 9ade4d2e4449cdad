//! Log entries for shares.

use crate::data::records::shares::ShareRecord;
use microtome_proto::ShareId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum ShareCommand {
    Create { share: ShareId, record: Box<ShareRecord> },
    Revoke { share: ShareId },
    RecordUse { share: ShareId },
}
