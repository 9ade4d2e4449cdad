//! An index for listing the records that a caller may see without scanning all others.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::spaces::owner_text,
};
use microtome_proto::{BatchId, MaterialId, RunId, TeamId, material::Owner, space::Member};
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

/// Begins the text of [`ListScope::MaterialsWith`].
pub(crate) const MATERIALS_WITH: &str = "materials with";

/// A subset of records that can be listed.
#[derive(Debug, Clone, Copy)]
pub enum ListScope<'a> {
    /// The materials of an owner in any space, except those in a case.
    MaterialsOf(&'a Owner),
    /// The materials of all cases of a team.
    MaterialsOfTeam(&'a TeamId),
    /// The materials whose metadata has this value under this key, deleted ones left out. Only earlier versions read it.
    MaterialsWith(&'a str, &'a str),
    /// The runs submitted by an owner.
    RunsOf(&'a Owner),
    /// The runs whose first input is this one.
    RunsOn(&'a MaterialId),
    /// The runs that have this as a further input.
    RunsAlsoOn(&'a MaterialId),
    /// The runs on the folder with this space and prefix.
    RunsOnFolder(&'a str, &'a str),
    /// The runs whose first input belongs to an owner.
    RunsOnMaterialsOf(&'a Owner),
    /// The runs whose first input is in a space.
    RunsInSpace(&'a str),
    /// The runs whose first input belongs to a case of a team.
    RunsOfTeam(&'a TeamId),
    /// The batches submitted by an owner.
    BatchesOf(&'a Owner),
    /// The spaces of which a user or team is a member.
    SpacesOf(&'a Member),
    /// The spaces whose visibility is not private.
    NonPrivateSpaces,
}

impl ListScope<'_> {
    /// Returns the key prefix of the scope's entries.
    pub fn text(self) -> String {
        match self {
            Self::MaterialsOf(owner) => format!("materials of {}", owner_text(owner)),
            Self::MaterialsOfTeam(team) => format!("materials of team {team}"),
            // JSON escapes zero bytes, which would terminate the key.
            Self::MaterialsWith(key, value) => {
                let value: String = value.nfc().collect();
                format!("{MATERIALS_WITH} {}", serde_json::Value::from(vec![key, value.as_str()]))
            }
            Self::RunsOf(owner) => format!("runs of {}", owner_text(owner)),
            Self::RunsOn(material) => format!("runs on {material}"),
            Self::RunsAlsoOn(material) => format!("runs also on {material}"),
            Self::RunsOnFolder(space, prefix) => format!("runs on folder {space}\n{}", prefix.nfc()),
            Self::RunsOnMaterialsOf(owner) => format!("runs on materials of {}", owner_text(owner)),
            Self::RunsInSpace(space) => format!("runs in space {space}"),
            Self::RunsOfTeam(team) => format!("runs of team {team}"),
            Self::BatchesOf(owner) => format!("batches of {}", owner_text(owner)),
            Self::SpacesOf(member) => format!("spaces of {member}"),
            Self::NonPrivateSpaces => "spaces of all".to_owned(),
        }
    }
}

/// Progress of backfilling [`InScope`] with records that predate it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ScopesBuilt {
    /// The materials up to this one.
    Materials(Option<MaterialId>),
    /// All materials, and the runs up to this one.
    Runs(Option<RunId>),
    /// All materials and runs, and the batches up to this one.
    Batches(Option<BatchId>),
    /// All materials, runs and batches, and the spaces up to this one.
    Spaces(Option<String>),
    /// Complete. Lists are read from the index.
    Everything,
}

impl Default for ScopesBuilt {
    fn default() -> Self {
        Self::Materials(None)
    }
}

table!(
    /// Index: materials, runs, batches and spaces by [`ListScope`], in listing order. Maintained from protocol version
    /// protocol 7 on.
    InScope, b'>', (String, Vec<u8>) => String,
    |key| [key_encoding::text(&key.0), key.1.clone()].concat(),
    |bytes| key_encoding::take_text(bytes).map(|(scope, order)| (scope, order.to_vec())),
    deleted_with: Nothing("it indexes several tables, and an entry goes with its record"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
