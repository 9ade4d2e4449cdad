//! The tables of the audit log.

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::actor::Actor,
};
use microtome_proto::{
    MaterialId, Timestamp,
    audit::{AuditHead, ChainedEntry},
};
use serde::{Deserialize, Serialize};

/// Declares the record with its optional texts, and the conversions, from one list of fields.
macro_rules! audit_record {
    ($($text:ident),*) => {
        /// A [`ChainedEntry`] without its number, which is the key. Before the chain, it ends with `detail`.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub struct AuditRecord {
            pub at: Timestamp,
            pub by: String,
            $(#[serde(default, skip_serializing_if = "is_default")] pub $text: String,)*
        }

        impl AuditRecord {
            pub(crate) fn of(entry: ChainedEntry) -> Self {
                Self { at: entry.at, by: entry.by, $($text: entry.$text,)* }
            }

            pub(crate) fn into_entry(self, sequence: u64) -> ChainedEntry {
                ChainedEntry { sequence, at: self.at, by: self.by, $($text: self.$text,)* }
            }
        }
    };
}
audit_record!(
    address,
    act,
    object,
    detail,
    by_name,
    object_name,
    material,
    material_name,
    path,
    case,
    case_name,
    previous,
    hash
);

table!(
    /// The entries that are not in a file yet, newest first.
    Audit, b'A', u64 => AuditRecord,
    |sequence| key_encoding::newest_first(*sequence), |bytes| key_encoding::decode_newest_first(bytes),
    deleted_with: Nothing("the log outlives what it is about"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: No("the chain is never rewritten, so the receipt names it"),
);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainRecord {
    pub head: AuditHead,
    /// Number of entries in [`Audit`]. Those from before the chain count once it covers them.
    pub entries_in_state: u64,
    /// Whether there are entries from before the chain that it does not cover yet.
    pub lacks_older_entries: bool,
    /// Materials up to this sequence number can have entries without names.
    pub last_older_material: u64,
}
table!(
    /// The single record about the hash chain. It is not a part of the cluster's record, which most commands decode.
    AuditChain, b'{', () => ChainRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("the log outlives what it is about"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

/// A material with consecutive entries, as an export in JSON lines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditFile {
    pub material: MaterialId,
    pub blake3: String,
    pub span: EntrySpan,
}

/// The bounds of some entries' numbers and times, all inclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntrySpan {
    pub first: u64,
    pub last: u64,
    pub earliest: Timestamp,
    pub latest: Timestamp,
}
table!(
    /// The files by their first entries, newest first.
    AuditFiles, b'}', u64 => AuditFile,
    |first| key_encoding::newest_first(*first), |bytes| key_encoding::decode_newest_first(bytes),
    deleted_with: Nothing("the log outlives what it is about"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
table!(
    /// The hash of a name, and the id of a material or case that has had it. See [`crate::safekeeping::audit::name_index`].
    AuditNames, b'|', (String, String) => (),
    |key| key_encoding::texts(&key.0, &key.1), |bytes| key_encoding::take_texts(bytes),
    index_of: Audit,
);
table!(
    /// Who created a run, batch or schedule that has no owner, by its id.
    Submitters, b'`', String => Actor,
    |id| id.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("the log outlives what it is about"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

/// An entry that is due for each remaining file of an input folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderEntries {
    pub at: Timestamp,
    pub by: Actor,
    pub action: String,
    pub detail: String,
    pub space: String,
    pub prefix: String,
    /// The last key that is done.
    pub after: Option<String>,
    /// Older files have their entry already.
    pub created_after: Option<Timestamp>,
}
table!(
    /// Input folders with too many files for one command, by time, run and action.
    UnfinishedFolders, b';', String => FolderEntries,
    |id| id.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("it goes when its work is done"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: No("it goes when its work is done"),
);
