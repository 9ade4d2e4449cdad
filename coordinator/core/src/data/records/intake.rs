//! The tables of intake, and what it notes on a material.

use crate::materials::records::Materials;
use crate::{
    materials::records::MaterialRecord,
    state::{
        index_updates::IndexEntries,
        key_encoding,
        reader::StateError,
        tables::{is_default, table},
    },
};
use microtome_proto::{
    CaseId, MaterialId, TeamId,
    announcement::Announcement,
    intake::{IntakeRule, NumberSource, ScanReport},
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
    /// The [key](super::announcements::slide_key) of the announced slide that it is.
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

table!(
    /// The rule of each team that has one.
    IntakeRules, b',', TeamId => IntakeRule,
    |id| id.as_str().as_bytes().to_vec(),
    |bytes| str::from_utf8(bytes).ok()?.parse().ok(),
    deleted_with: Team,
    events: READ_ON_DEMAND, search: Yes, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// Slides that the leader has yet to look at, and whether they are new. Rules move only those.
    PendingIntake, b'.', MaterialId => bool,
    |id| key_encoding::material(id),
    |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Material,
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// What an information system has last said of a case.
    Announcements, 0x87, CaseId => Announcement,
    |id| id.as_str().as_bytes().to_vec(),
    |bytes| str::from_utf8(bytes).ok()?.parse().ok(),
    deleted_with: Case,
    events: Yes,
    search: Yes,
    recovery: ONLY_IN_BACKUPS,
    second_site: Yes,
    erasure: Yes,
);
table!(
    /// Index: cases by their team and the key of each announced barcode.
    AnnouncedBarcodes, 0x88, (String, String) => CaseId,
    |key| key_encoding::texts(&key.0, &key.1),
    |bytes| key_encoding::take_texts(bytes),
    index_of: Announcements,
);
table!(
    /// Index: the slides in "Needs a case" by what they [await](CaseRelation::awaits).
    AwaitedKeys, 0x89, (String, MaterialId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (key, rest) = key_encoding::take_text(bytes)?;
        Some((key, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    if let Some(relation) = record.relation()
        && record.is_scan()
    {
        for key in &relation.awaits {
            index.add::<AwaitedKeys>(&(key.clone(), id.clone()), &())?;
        }
    }
    Ok(())
}
