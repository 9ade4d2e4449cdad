//! Log entries for intake.

use crate::data::records::materials::intake::CaseRelation;
use microtome_proto::{
    CaseId, MaterialId, TeamId,
    announcement::Announcement,
    intake::{IntakeRule, ScanReport},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub enum IntakeCommand {
    SetRule {
        team: TeamId,
        rule: IntakeRule,
    },
    Expect {
        case: CaseId,
        slides: Option<u32>,
    },
    Announce {
        team: TeamId,
        announcement: Announcement,
        created_by: String,
    },
    /// Moves a slide to the case of this number, which is created if the team lacks it.
    File(Box<Filing>),
    /// Ends the wait of a slide that stays where it is. If it has left `case`, only the report is stored.
    Settle {
        material: MaterialId,
        case: Option<CaseId>,
        scan: Option<Box<ScanReport>>,
        relation: CaseRelation,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filing {
    pub material: MaterialId,
    /// Where it was when this was decided. A person may have been quicker.
    pub from: Option<CaseId>,
    pub team: TeamId,
    pub accession: String,
    pub created_by: String,
    /// Set if a rule files a new slide.
    pub scan: Option<ScanReport>,
    pub relation: CaseRelation,
}
