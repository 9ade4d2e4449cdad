//! The fields of the commands that set attributes and describe their columns.

use crate::data::records::attributes::ColumnPlace;
use microtome_proto::{MaterialId, Timestamp, columns::ColumnDescription};
use serde::{Deserialize, Serialize};

/// The command. Other columns of the place stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribeColumns {
    pub place: ColumnPlace,
    pub columns: Vec<ColumnDescription>,
    /// The names of columns that have no values any more.
    pub emptied: Vec<String>,
    /// Where the columns go, counted from 0. Without it, each keeps its position, and new ones come last.
    pub position: Option<u32>,
    /// The sheet that is about to change the place's files.
    pub sheet: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeRows {
    pub names: Vec<String>,
    /// Each file with a value for each name.
    pub rows: Vec<(MaterialId, Vec<String>)>,
    /// When the sheet was attached from which they come. What they replace is then kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sheet: Option<Timestamp>,
}
