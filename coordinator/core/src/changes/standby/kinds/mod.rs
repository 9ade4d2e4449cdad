//! The kinds of records that a standby mirrors. A table that declares `second_site` and is missing here does not compile.

mod accounts;
pub(crate) mod analyses;
mod files;
mod places;
mod reading;

use super::merge::{self, Merging, Versions};
use crate::{
    changes::set_aside::Import,
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::{StateError, Table},
        records::{
            annotations::AnnotationsToDelete, cases::Cases, materials::Materials, requests::Requests, worklist::Topic,
        },
        state::{
            catalog::{self, TABLES},
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
};
use microtome_proto::{Code, Timestamp};
use serde::{Serialize, de::DeserializeOwned};

pub(super) trait Mirrored: Table {
    /// The record without what only concerns one cluster.
    type Portable: Serialize + DeserializeOwned + Clone + PartialEq;
    /// Whether each site adds records of its own, and removes the expired ones by itself.
    const ONLY_GROWS: bool = false;
    /// Whether [`merge`](Self::merge) is needed even if both sites have made the same change.
    const MERGES_EQUAL_CHANGES: bool = false;

    /// `None` for a record that does not travel.
    fn export(
        view: &dyn StateReader,
        key: &Self::Key,
        record: Self::Record,
    ) -> Result<Option<Self::Portable>, StateError>;

    /// Writes or removes a record with its indexes, so that it is exported as given. Those of one kind come in any order.
    fn import(
        txn: &mut StateTransaction<'_>,
        import: &Import,
        key: &Self::Key,
        record: Option<Self::Portable>,
    ) -> Result<(), ApplyError>;

    /// Names a record in a conflict.
    fn title(view: &dyn StateReader, key: &Self::Key, record: &Self::Portable) -> String;

    /// The case or file with which it is deleted.
    fn parent(_: &Self::Key, _: &Self::Portable) -> Option<Topic> {
        None
    }

    /// Returns `ours` with the hold or policy of a restored site's record, if that is stronger.
    fn with_protection_of(_ours: &Self::Portable, _theirs: &Self::Portable, _: Timestamp) -> Option<Self::Portable> {
        None
    }

    /// Returns what is to stand after the other site has changed a record.
    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        _: &Self::Key,
        versions: &mut Versions<Self::Portable>,
    ) -> Result<Option<Self::Portable>, ApplyError> {
        Ok(versions.merged(txn))
    }
}

/// Mirrors a table that has no index, and whose records travel as they are stored.
macro_rules! mirror_as_stored {
    ($table:ident, |$key:pat_param| $title:literal $(, $($more:tt)+)?) => {
        impl $crate::changes::standby::kinds::Mirrored for $crate::data::state::catalog::$table {
            type Portable = Self::Record;

            fn export(_: &dyn StateReader, _: &Self::Key, record: Self::Record) -> Result<Option<Self::Record>, StateError> {
                Ok(Some(record))
            }

            fn import(
                txn: &mut StateTransaction<'_>,
                _: &Import,
                key: &Self::Key,
                record: Option<Self::Record>,
            ) -> Result<(), ApplyError> {
                Ok(txn.set::<Self>(key, record.as_ref())?)
            }

            fn title(_: &dyn StateReader, $key: &Self::Key, _: &Self::Record) -> String {
                format!($title)
            }

            $($($more)+)?
        }
    };
}

/// The merge of what the cluster notes by itself: where both sites have, this one's record stands.
macro_rules! merge_without_conflicts {
    () => {
        fn merge(
            _: &mut StateTransaction<'_>,
            _: &Import,
            _: &Self::Key,
            versions: &mut Versions<Self::Portable>,
        ) -> Result<Option<Self::Portable>, ApplyError> {
            Ok(if versions.ours == versions.common { versions.theirs.clone() } else { versions.ours.clone() })
        }
    };
}

type ExportFn = fn(&dyn StateReader, &[u8]) -> Result<Option<String>, StateError>;

type ImportFn = fn(&mut StateTransaction<'_>, &Import, &[u8], Option<&str>) -> Result<(), ApplyError>;

type MergeFn = fn(&mut StateTransaction<'_>, &Merging, &[u8], Option<&str>, Option<&str>) -> Result<(), ApplyError>;

/// A [`Mirrored`] table, for stored keys and JSON.
pub(crate) struct Kind {
    pub(crate) tag: u8,
    pub(crate) only_grows: bool,
    pub(crate) export: ExportFn,
    pub(super) import: ImportFn,
    pub(super) merge: MergeFn,
}

macro_rules! kinds {
    ($($table:ident),+) => {
        /// In the order in which they travel.
        pub(crate) const KINDS: &[Kind] = &[$(kind::<catalog::$table>()),+];
        pub const MIRRORED_TABLES: &[u8] = &[$(catalog::$table::TAG),+];
    };
}

// Rights and policies, then files, then what refers to files.
kinds! {
    Revoked, Users, Sessions, Teams, Invitations, Spaces, SpaceWebhooks, Shares, IntakeRules, Cases, Announcements, PlaceHolds, PlaceColumns, DeletedInputs,
    Materials, PendingIntake, FolderMarkers, Notes, Notices, CaseReaders, SlideReaders,
    Pipelines, RemovedVersions, BacklogPages, Batches, Runs, RunProvenances, RunsByBatch, RunsByDedupKey, Submitters, Schedules, OwedArrivals,
    Ties, Conflicts, AnnotationsById, AnnotationHistory
}

const _: () = {
    let mut is_listed = [false; 256];
    // They travel under their ids, which stay while their versions change.
    is_listed[catalog::Annotations::TAG as usize] = true;
    let mut tags = MIRRORED_TABLES;
    while let [tag, others @ ..] = tags {
        is_listed[*tag as usize] = true;
        tags = others;
    }
    let mut tables = TABLES;
    while let [table, others @ ..] = tables {
        let is_declared = !table.participation.second_site.is_no();
        assert!(table.is_index || is_listed[table.tag as usize] == is_declared, "{}", table.name);
        tables = others;
    }
};

const fn kind<T: Mirrored>() -> Kind {
    Kind {
        tag: T::TAG,
        only_grows: T::ONLY_GROWS,
        export: |view, stored| {
            let Some(key) = stored.get(1..).and_then(T::decode) else { return Ok(None) };
            let text = exported::<T>(view, &key)?.as_ref().map(serde_json::to_string).transpose();
            text.map_err(|error| StateError::record(stored, &error))
        },
        import: |txn, import, key, record| T::import(txn, import, &decode_key::<T>(key)?, parse(record)?),
        merge: merge::merge::<T>,
    }
}

pub(super) fn rank_of(key: &[u8]) -> Option<usize> {
    MIRRORED_TABLES.iter().position(|tag| key.first() == Some(tag))
}

pub(super) fn kind_of(key: &[u8]) -> Option<&'static Kind> {
    KINDS.get(rank_of(key)?)
}

pub(super) fn exported<T: Mirrored>(view: &dyn StateReader, key: &T::Key) -> Result<Option<T::Portable>, StateError> {
    let Some(record) = view.get_record::<T>(key)? else { return Ok(None) };
    let Some(portable) = T::export(view, key, record)? else { return Ok(None) };
    // What belongs to a deleted file in the trash stays there with it.
    if let Some(Topic::Material(id)) = T::parent(key, &portable)
        && (view.get_record::<AnnotationsToDelete>(&id)?.is_some()
            || view.get_record::<Materials>(&id)?.is_some_and(|file| file.is_set_aside() || file.was_removed()))
    {
        return Ok(None);
    }
    Ok(Some(portable))
}

pub(super) fn is_live(view: &dyn StateReader, topic: &Topic) -> Result<bool, StateError> {
    Ok(match topic {
        Topic::Case(id) => view.get_record::<Cases>(id)?.is_some_and(|case| case.deleted_at.is_none()),
        Topic::Material(id) => view.get_record::<Materials>(id)?.is_some_and(|file| file.is_mirrored()),
    })
}

pub(super) fn decode_key<T: Table>(stored: &[u8]) -> Result<T::Key, ApplyError> {
    match stored.get(1..).and_then(T::decode) {
        Some(key) => Ok(key),
        None => reject(Code::BadRequest, format!("the key {} is malformed", stored.escape_ascii())),
    }
}

pub(super) fn parse<T: DeserializeOwned>(record: Option<&str>) -> Result<Option<T>, ApplyError> {
    record
        .map(serde_json::from_str)
        .transpose()
        .or_else(|error| reject(Code::BadRequest, format!("a record is malformed: {error}")))
}

/// Removes an index entry, unless another record has taken it over already.
fn release<T: Table<Record: PartialEq>>(
    txn: &mut StateTransaction<'_>,
    key: &T::Key,
    holder: &T::Record,
) -> Result<(), StateError> {
    if txn.get_record::<T>(key)?.as_ref() == Some(holder) {
        txn.remove::<T>(key);
    }
    Ok(())
}

/// An `Idempotency-Key` does not travel, so a record that is replaced loses its own.
fn forget_request(txn: &mut StateTransaction<'_>, request: Option<&String>) {
    if let Some(request) = request {
        txn.remove::<Requests>(request);
    }
}

use merge_without_conflicts;
use mirror_as_stored;
