//! What intake has noted on a file.

use super::MaterialRecord;
use crate::data::encoding::tables::is_default;
use microtome_proto::{
    CaseId, MaterialId,
    intake::{NumberSource, ScanReport},
    material::Content,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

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
    /// The [key](crate::laboratory::intake::announcements::slide_key) of the announced slide that it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub announced_as: Option<String>,
    /// The keys of the barcodes and numbers whose announcement may end its wait.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub awaits: BTreeSet<String>,
    /// The number of announcements when this was decided. After another one it is decided again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub announcement_last: u64,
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
