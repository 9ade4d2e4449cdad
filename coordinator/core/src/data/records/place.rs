//! The place whose members have rights to a file.

use crate::data::records::materials::MaterialRecord;
use microtome_proto::{CaseId, material::Owner};
use serde::{Deserialize, Serialize};

/// Where a file is, and who put it there.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    pub case: Option<CaseId>,
    pub space: Option<String>,
    pub owner: Option<Owner>,
}

impl Place {
    pub fn of(MaterialRecord { spec, .. }: &MaterialRecord) -> Self {
        Self { case: spec.terms.case.clone(), space: spec.terms.space.clone(), owner: spec.owner.clone() }
    }
}
