//! A record that people edit, on whose version a change can depend.

use microtome_proto::{CaseId, MaterialId, TeamId, UserId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Edited {
    Space(String),
    Case(CaseId),
    Team(TeamId),
    IntakeRule(TeamId),
    User(UserId),
    Material(MaterialId),
}
