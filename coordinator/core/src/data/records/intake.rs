//! The tables of intake.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::materials::Materials,
};
use microtome_proto::{CaseId, MaterialId, TeamId, announcement::Announcement, intake::IntakeRule};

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
    /// Index: the slides in "Needs a case" by what they [await](super::materials::intake::CaseRelation::awaits).
    AwaitedKeys, 0x89, (String, MaterialId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (key, rest) = key_encoding::take_text(bytes)?;
        Some((key, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
