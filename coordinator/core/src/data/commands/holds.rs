//! Commands for the holds of cases and spaces.

use crate::data::records::spaces::CaseOrSpace;
use microtome_proto::hold::ChangePlaceHold;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "hold", rename_all = "snake_case")]
pub enum HoldCommand {
    /// Changes a place's hold, and takes the first step to its files.
    Change {
        place: CaseOrSpace,
        change: ChangePlaceHold,
    },
    Spread {
        place: CaseOrSpace,
    },
}
