//! Log entries for replications.

use microtome_proto::site::{SiteReport, SiteSettings};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum SiteCommand {
    Register {
        id: String,
        settings: SiteSettings,
    },
    Report {
        id: String,
        report: SiteReport,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        finding: Option<String>,
    },
    DismissConflict {
        id: String,
    },
    Forget {
        id: String,
    },
}
