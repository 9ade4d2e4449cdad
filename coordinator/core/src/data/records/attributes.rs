//! The descriptions of a place's columns, and the values that its last sheet has replaced.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::{cases::CaseRecord, materials::MaterialRecord},
};
use microtome_proto::{MaterialId, TeamId, Timestamp, columns::ColumnDescription};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The files that share their columns: those of a space, those in a team's cases, or one person's own.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ColumnPlace(String);

impl ColumnPlace {
    pub(crate) fn of_space(name: &str) -> Self {
        Self(format!("space {name}"))
    }

    pub(crate) fn of_team(team: &TeamId) -> Self {
        Self(format!("team {team}"))
    }

    pub(crate) fn of(file: &MaterialRecord, case: Option<&CaseRecord>) -> Self {
        match (case, &file.spec.terms.space, &file.spec.owner) {
            (Some(case), ..) => Self::of_team(&case.team),
            (None, Some(space), _) => Self::of_space(space),
            (None, None, Some(owner)) => Self(format!("owner {}/{}", owner.space, owner.name)),
            (None, None, None) => Self("cluster".to_owned()),
        }
    }

    /// That of the space, or the id of the team or person.
    pub(crate) fn name(&self) -> &str {
        self.0.split_once(' ').map_or(&self.0, |(_, name)| name.trim_start_matches('/'))
    }
}

impl std::fmt::Display for ColumnPlace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ColumnsRecord {
    /// In the order in which tables have them.
    pub columns: Vec<ColumnDescription>,
    /// When the last sheet that changed something was attached.
    pub last_sheet: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierRecord {
    /// When the sheet was attached.
    pub sheet: Timestamp,
    /// For each attribute that it has changed, in its comparable form, the entries as they were stored before.
    pub entries: BTreeMap<String, Metadata>,
    /// Number of its values that somebody has set since. Those are no longer in `entries`.
    pub set_since: u64,
}

table!(
    PlaceColumns, 0xb3, ColumnPlace => ColumnsRecord,
    |place| place.0.as_bytes().to_vec(), |bytes| Some(ColumnPlace(String::from_utf8(bytes.to_vec()).ok()?)),
    deleted_with: Nothing("it goes with its space or team, and a person's own stays"), events: READ_ON_DEMAND,
    search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes,
    erasure: No("it has the names of columns and their marks, but no values"),
);

table!(
    /// What the last sheet that has changed a file has replaced.
    EarlierValues, 0xb4, MaterialId => EarlierRecord,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Material, events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS,
    second_site: No("a sheet is undone where it was attached"), erasure: Yes,
);

pub(crate) type Metadata = BTreeMap<String, String>;
