//! Log entries for replications.

use crate::second_sites::copied_work::Copier;
use microtome_proto::{
    copies::CopiedWork,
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
