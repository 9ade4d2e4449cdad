//! The tables of intake, and what it notes on a material.

use crate::{
    materials::records::MaterialRecord,
    state::{key_encoding, tables::table},
};
use microtome_proto::{
    CaseId, MaterialId, TeamId,
    intake::{IntakeRule, NumberSource, ScanReport},
    material::Content,
};
use serde::{Deserialize, Serialize};

/// Where a slide stands since its arrival.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IntakeRecord {
    /// Absent for a slide from before protocol 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scan: Option<ScanReport>,
    /// Absent outside cases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placed: Option<Placed>,
}

/// How a slide relates to a case. It counts only while the slide is there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placed {
    pub case: CaseId,
    pub relation: CaseRelation,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseRelation {
    /// Absent if a person chose the case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filed_by: Option<NumberSource>,
    /// An earlier scan of the same glass slide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rescan_of: Option<MaterialId>,
    /// Whether it named another case when it came. It then does not complete this one.
    #[serde(default)]
    pub is_foreign: bool,
}

impl MaterialRecord {
    pub fn scan(&self) -> Option<&ScanReport> {
        self.intake.as_ref()?.scan.as_ref()
    }

    pub(crate) fn relation(&self) -> Option<&CaseRelation> {
        self.intake
            .as_ref()?
            .placed
            .as_ref()
            .filter(|placed| self.spec.terms.case.as_ref() == Some(&placed.case))
            .map(|placed| &placed.relation)
    }

    /// Whether this is an uploaded slide outside the trash, even a damaged one.
    pub fn is_scan(&self) -> bool {
        self.is_current_upload() && matches!(self.content, Some(Content::Slide { .. } | Content::Unreadable { .. }))
    }

    pub(crate) fn barcodes(&self) -> impl Iterator<Item = (NumberSource, &str)> {
        let stated = if let Some(Content::Slide { barcode }) = &self.content { barcode.as_deref() } else { None };
        let read = self.scan().into_iter().flat_map(|scan| &scan.codes).map(|(source, code)| (*source, code.as_str()));
        stated.map(|code| (NumberSource::Metadata, code)).into_iter().chain(read)
    }
}

table!(
    /// The rule of each team that has one.
    IntakeRules, b',', TeamId => IntakeRule,
    |id| id.as_str().as_bytes().to_vec(),
    |bytes| str::from_utf8(bytes).ok()?.parse().ok(),
    deleted_with: Team,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: SET_UP_THERE,
);

table!(
    /// Slides that the leader has yet to look at, and whether they are new. Rules move only those.
    PendingIntake, b'.', MaterialId => bool,
    |id| key_encoding::material(id),
    |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Material,
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
);
