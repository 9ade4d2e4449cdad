//! Tells a sender what the cluster has of its files, and nothing about where they have gone.

use crate::{
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table as _, decode_record},
        },
        records::{
            archives::DamagedCopies,
            arrivals::{Departures, InheritedIdentities},
            materials::{Found, MaterialRecord, Materials, arrival::Address},
            space_files::{FilesByKey, MaterialsByHash},
        },
        state::{
            pagination::{self, PresentError},
            reader::TableReader as _,
        },
    },
    laboratory::arrivals::{lookup::original_id, repeats::current_upload},
    people::access::{
        question::{Action, Resource},
        subject::Subject,
    },
    storage::nodes::{snapshot::ClusterSnapshot, status::NodeStatuses},
};
use microtome_proto::{
    LastingId, MaterialId,
    arrival::{ArrivedFile, ArrivedFiles},
    deletion::DeletionKind,
    limits::PAGE_ITEMS_MAX,
    material::{Material, MaterialState, Owner, StorageOptions},
    space::FilesQuery,
};
use std::collections::BTreeSet;
use unicode_normalization::UnicodeNormalization as _;

impl ClusterSnapshot<'_> {
    /// Whether a file has a verified copy, in an archive or on a node that is not down. A record alone does not count.
    pub fn is_present(&self, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
        if record.verified_archive().is_some()
            && self.view.get_record::<DamagedCopies>(id)?.is_none()
            && !self.observations.archive_transfers.restore_errors.contains_key(id)
        {
            return Ok(true);
        }
        let nodes = record.verified().map(|replica| &replica.node);
        let statuses = NodeStatuses::of(self.view, self.observations, self.now_ms, self.timing, nodes)?;
        Ok(statuses.iter().any(|(_, status)| status.counts()))
    }

    /// Lists the files of a space that the caller may read or has sent, and then the caller's own that have left it.
    pub fn arrivals(&self, caller: &Subject, space: &str, query: &FilesQuery) -> Result<ArrivedFiles, PresentError> {
        let limit = pagination::limit(query.limit)?;
        let after = query.cursor.as_deref().map(hex::decode).transpose().map_err(|_| pagination::invalid_cursor())?;
        let reads = caller.may(self.view, Action::Read, Resource::Space(space))?;
        let sender = caller.owner();
        let prefix = query.prefix.as_deref().unwrap_or_default();
        let mut ranges = BTreeSet::new();
        for prefix in [prefix.nfc().to_string(), prefix.nfd().to_string()] {
            ranges.insert([&[FilesByKey::TAG], &key_encoding::text(space)[..], prefix.as_bytes()].concat());
            ranges.insert(
                [vec![Departures::TAG], Address::in_space(space, &prefix).departure_prefix(sender.as_ref())].concat(),
            );
        }
        let mut page = ArrivedFiles::default();
        for entry in ranges.iter().flat_map(|range| self.view.scan(range, after.as_deref())) {
            let (stored_key, bytes) = entry?;
            // The records of both tables are ids.
            let id = decode_record::<FilesByKey>(&stored_key, &bytes)?;
            let Some(record) = self.view.get_record::<Materials>(&id)? else { continue };
            if reads || record.spec.owner == sender {
                page.items.push(self.arrived_file(sender.as_ref(), (id, record))?);
            }
            if page.items.len() == limit {
                page.next_cursor = Some(hex::encode(stored_key));
                break;
            }
        }
        Ok(page)
    }

    pub fn arrived_file(&self, caller: Option<&Owner>, (id, record): Found) -> Result<ArrivedFile, StateError> {
        let key = record.arrival().key.unwrap_or_default();
        let mut file = ArrivedFile::new(key, id, record.size, record.blake3.clone().unwrap_or_default());
        file.is_present = self.is_present(&file.material, &record)?;
        file.lacks_second_copy = self.lacks_second_copy(&record)?;
        file.has_left = record.spec.lineage.departed_from.is_some();
        file.is_own = record.spec.owner.as_ref() == caller;
        file.is_settling = record.spec.lineage.continues.is_some();
        file.parts = record.spec.lineage.parts;
        Ok(file)
    }

    /// Returns those of the sender's uploads that the cluster should have, but cannot read.
    pub fn lost_among(&self, sender: Option<&Owner>, ids: Vec<MaterialId>) -> Result<Vec<MaterialId>, StateError> {
        let mut lost = Vec::new();
        for id in ids {
            let original = original_id(self.view, &id)?;
            if let Some(record) = current_upload(self.view, &original)?
                && record.spec.owner.as_ref() == sender
                && !self.is_present(&original, &record)?
            {
                lost.push(id);
            }
        }
        Ok(lost)
    }

    /// Returns the copies with an identity, and the trashed files of a space with a hash, as far as the caller may see them.
    pub fn copies(
        &self,
        caller: &Subject,
        identity: &LastingId,
        blake3: Option<&str>,
        space: Option<&str>,
    ) -> Result<Vec<Material>, StateError> {
        let mut ids = Vec::new();
        for key in self
            .view
            .scan_keys::<InheritedIdentities>(&key_encoding::text(identity.as_str()), None)
            .take(PAGE_ITEMS_MAX as usize)
        {
            ids.push(key?.1);
        }
        if let Some(blake3) = blake3 {
            let prefix = key_encoding::texts(space.unwrap_or_default(), blake3);
            for key in self.view.scan_keys::<MaterialsByHash>(&prefix, None).take(PAGE_ITEMS_MAX as usize) {
                let id = key?.2;
                if !ids.contains(&id)
                    && self.view.get_record::<Materials>(&id)?.is_some_and(|record| record.is_trashed())
                {
                    ids.push(id);
                }
            }
        }
        let mut found = Vec::new();
        for id in ids {
            let Some(record) = self.view.get_record::<Materials>(&id)? else { continue };
            let action = match record.removal() {
                None => Action::Read,
                // It returns only with its case.
                Some(removal) if removal.kind == DeletionKind::Case => continue,
                Some(_) => Action::Delete,
            };
            if caller.may(self.view, action, Resource::Material(&id, &record))? {
                found.push(self.present_record(caller, &id, record)?.without_attached());
            }
        }
        Ok(found)
    }

    /// Returns an earlier upload. If it has gone where the sender may not see it, it looks as it did when it arrived.
    pub fn material_for_sender(&self, sender: &Subject, id: &MaterialId) -> Result<Option<Material>, StateError> {
        let Some(record) = self.view.get_record::<Materials>(id)? else { return Ok(None) };
        let Some(mut shown) = self.material(id)? else { return Ok(None) };
        if let Some(Address { space, case, key, name }) = record.spec.lineage.departed_from.clone()
            && !sender.may(self.view, Action::See, Resource::Material(id, &record))?
        {
            shown.name = name;
            shown.terms = StorageOptions { space, key, case, ..StorageOptions::default() };
            shown.hold = Default::default();
            shown.own_hold = None;
            shown.used_at = None;
            shown.placed_at = None;
            if shown.archive.take().is_some() {
                shown.state = MaterialState::Ready;
            }
        }
        Ok(Some(shown))
    }
}
