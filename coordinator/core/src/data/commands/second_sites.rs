//! Log entries for replications.

use microtome_proto::{
    copies::CopiedWork,
    material::Owner,
    site::{SiteReport, SiteSettings},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum SiteCommand {
    Register {
        id: String,
        settings: SiteSettings,
    },
    Report {
        id: String,
        /// Without its finding, which the log stores beside it.
        report: SiteReport,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        finding: Option<String>,
    },
    CopyWork {
        copier: Copier,
        work: CopiedWork,
    },
    DismissConflict {
        id: String,
    },
    Forget {
        id: String,
    },
}

/// Who brings the work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copier {
    /// A user id or a token's subject.
    pub id: String,
    pub name: String,
    pub owner: Option<Owner>,
    /// Only an administrator writes in other people's names.
    pub is_administrator: bool,
}

impl Copier {
    pub(crate) fn signed(&self, author: &str) -> String {
        if self.is_administrator { author.to_owned() } else { format!("{author} (copied by {})", self.name) }
    }
}
