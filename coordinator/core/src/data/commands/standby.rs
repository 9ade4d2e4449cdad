//! Log entries of a standby.

use crate::data::records::{
    mirror_pages::{Entry, Position},
    standby::PageHeader,
};
use microtome_proto::{MaterialId, NodeId, standby::StandBy};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum StandbyCommand {
    StandBy(StandBy),
    /// Moves this many of the files that are to be replaced to the trash.
    SetAside {
        records: usize,
        keep_s: u64,
    },
    Take(Box<Differences>),
    TakeOver {
        force: bool,
    },
    /// Has a node receive the bytes of a file that lacks them.
    Refill {
        material: MaterialId,
        node: NodeId,
    },
}

/// The records of a page that this cluster lacks or has in another form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Differences {
    pub header: PageHeader,
    pub from: Position,
    pub to: Position,
    pub terms: CopyTerms,
    pub entries: Vec<Entry>,
}

/// What a cluster decides for itself about the files that it mirrors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyTerms {
    pub keep_s: u64,
    pub population_min: u32,
    pub population_max: u32,
}
