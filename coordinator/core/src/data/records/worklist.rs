//! Tables for notes, notices and seen slides.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{CaseId, MaterialId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

/// The case or material that a note belongs to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    Case(CaseId),
    Material(MaterialId),
}

impl Topic {
    pub fn parse(id: &str) -> Option<Self> {
        id.parse().map(Self::Case).ok().or_else(|| id.parse().map(Self::Material).ok())
    }

    pub fn id(&self) -> &str {
        match self {
            Self::Case(id) => id.as_str(),
            Self::Material(id) => id.as_str(),
        }
    }

    pub fn prefix(&self) -> Vec<u8> {
        key_encoding::text(self.id())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteContent {
    pub text: String,
    /// The author's token subject.
    pub by: String,
    pub signature: String,
    pub annotation: Option<String>,
    pub to: Option<UserId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteRecord {
    pub at: Timestamp,
    pub content: NoteContent,
}

table!(
    /// Notes by their number, which is unique in the cluster.
    Notes, b'O', (Topic, u64) => NoteRecord,
    |key| [key.0.prefix(), key.1.to_be_bytes().to_vec()].concat(),
    |bytes| {
        let (id, number) = key_encoding::take_text(bytes)?;
        Some((Topic::parse(&id)?, u64::from_be_bytes(number.try_into().ok()?)))
    },
    deleted_with: MaterialOrCase,
    events: Yes, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);
table!(
    /// The notes that wait for a user, newest first.
    Notices, b'Q', (UserId, u64) => Topic,
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::newest_first(key.1)].concat(),
    |bytes| {
        let (user, number) = key_encoding::take_id(bytes)?;
        Some((user, key_encoding::decode_newest_first(number)?))
    },
    index_of: Notes,
);
table!(
    /// The token subjects that have seen a slide.
    SlideReaders, b'V', (MaterialId, String) => (),
    |key| [key_encoding::material(&key.0), key.1.as_bytes().to_vec()].concat(),
    |bytes| {
        let (material, reader) = key_encoding::take_material(bytes)?;
        Some((material, String::from_utf8(reader.to_vec()).ok()?))
    },
    deleted_with: Material,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);
