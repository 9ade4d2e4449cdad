//! Records what scans and hashes have found out about single files.

use super::{
    records::{SourceFile, SourceFiles},
    upkeep::has_work,
};
use crate::{
    apply_error::{ApplyError, reject},
    arrivals::{
        handover::move_links,
        repeats::{remember_id, second_key},
    },
    audit::{events::AuditEvent, log::append_automatic},
    materials::{
        apply::next_material,
        lineage::Lineage,
        pending_inspections::record_contents,
        records::{MaterialRecord, Materials},
        spec::MaterialSpec,
        write_record::{discard, release_key, store_material},
    },
    results, schedules,
    spaces::{admit_and_publish::publish, records::FilesByKey},
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    internal::sources::{CheckedFile, FileChange, KnownFile, ListedItem, Stamp},
    limits::NAME_LEN_MAX,
    material::StorageOptions,
    media_type,
    source::SourceFileState,
};

pub(super) struct FileWriter<'w, 't> {
    pub(super) txn: &'w mut StateTransaction<'t>,
    pub(super) at: Timestamp,
    pub(super) space: &'w String,
    /// The number of the scan.
    pub(super) scan: u64,
}

impl FileWriter<'_, '_> {
    pub(super) fn change(&mut self, change: &FileChange, new_id: &MaterialId) -> Result<(), ApplyError> {
        match change {
            FileChange::New { item, key, size, earlier } => self.add(new_id, item, key, *size, earlier.clone()),
            FileChange::Found { material, item, key, is_unsure, copy } => {
                if let Some(copy) = copy {
                    self.absorb(material, copy)?;
                }
                self.find(material, item, key, *is_unsure)
            }
            FileChange::Withheld(item) => Ok(self.withhold(new_id, item)?),
            FileChange::Gone { material, state } => self.lose(material, *state),
        }
    }

    /// Returns a material of this source, with a copy of its file.
    fn load(&self, id: &MaterialId) -> Result<Option<(MaterialRecord, SourceFile)>, StateError> {
        if let Some(record) = self.txn.get_record::<Materials>(id)?
            && !record.is_deleted()
            && let Some(file) = record.source.clone()
            && file.space == *self.space
        {
            return Ok(Some((record, *file)));
        }
        Ok(None)
    }

    fn add(
        &mut self,
        id: &MaterialId,
        item: &ListedItem,
        key: &str,
        size: u64,
        earlier: Option<MaterialId>,
    ) -> Result<(), ApplyError> {
        let (sequence, _) = next_material(self.txn, Some(id))?;
        let name = name_in(key);
        let parts = item.parts.as_ref().map(|parts| parts.archived_as.clone()).unwrap_or_default();
        let spec = MaterialSpec {
            name: name.to_owned(),
            media_type: if parts.is_empty() { media_type::of_name(name) } else { media_type::SLIDE_ZIP }.to_owned(),
            population: 0,
            owner: None,
            terms: StorageOptions { space: Some(self.space.clone()), ..StorageOptions::default() },
            notify: None,
            lineage: Box::new(Lineage { parts, ..Lineage::default() }),
        };
        let file = SourceFile {
            space: self.space.clone(),
            item: item.clone(),
            state: SourceFileState::Present,
            found_in: self.scan,
            verified_at: None,
            earlier,
        };
        let mut record =
            MaterialRecord { size, source: Some(file.into()), ..MaterialRecord::new(spec, sequence, self.at, None) };
        self.take_key(id, &mut record, item, key)?;
        store_material(self.txn, self.at, id, None, record)
    }

    fn withhold(&mut self, id: &MaterialId, item: &ListedItem) -> Result<(), StateError> {
        let file = KnownFile {
            material: id.clone(),
            item: item.clone(),
            state: SourceFileState::Present,
            blake3: None,
            found_in: self.scan,
            has_work: true,
            is_annotated: false,
            is_deleted: true,
            is_withdrawn: true,
        };
        self.txn.put::<SourceFiles>(&(self.space.clone(), id.clone()), &Some(file))
    }

    fn find(&mut self, id: &MaterialId, item: &ListedItem, key: &str, is_unsure: bool) -> Result<(), ApplyError> {
        let Some((before, mut file)) = self.load(id)? else {
            return self.follow_deleted(id, Some(item), SourceFileState::Present);
        };
        let mut after = before.clone();
        let has_moved = file.item.path != item.path;
        if let Some(old_key) = &before.spec.terms.key
            && (has_moved || file.state == SourceFileState::Changed)
        {
            results::apply::keep_in_folder_runs(self.txn, id, &before, false)?;
            schedules::owed::add(self.txn, id, &before.spec.terms)?;
            release_key(self.txn, id, &before)?;
            // A name that a person has given stays.
            if before.spec.name == name_in(old_key) {
                name_in(key).clone_into(&mut after.spec.name);
            }
            self.take_key(id, &mut after, item, key)?;
        }
        file.item = item.clone();
        file.state = SourceFileState::Present;
        if is_unsure {
            file.verified_at = None;
        }
        after.source = Some(file.into());
        store_material(self.txn, self.at, id, Some(&before), after)
    }

    /// An upload keeps its key, so the file gets another then.
    fn take_key(
        &mut self,
        id: &MaterialId,
        record: &mut MaterialRecord,
        item: &ListedItem,
        key: &str,
    ) -> Result<(), ApplyError> {
        record.spec.terms.key = Some(key.to_owned());
        if record.trashed_until.is_some() {
            return Ok(());
        }
        if let Some(holder) = self.txn.get_record::<FilesByKey>(&(self.space.clone(), key.to_owned()))? {
            if self.load(&holder)?.is_some_and(|(_, file)| file.item.path == item.path) {
                // If two files have swapped places, a later change finds the other.
                self.lose(&holder, SourceFileState::Changed)?;
            } else {
                record.spec.terms.key = Some(second_key(key, None, id.as_str()));
            }
        }
        record.left_key_at = None;
        publish(self.txn, self.at, id, &record.spec, None)
    }

    fn lose(&mut self, id: &MaterialId, state: SourceFileState) -> Result<(), ApplyError> {
        let Some((before, file)) = self.load(id)? else { return self.follow_deleted(id, None, state) };
        let mut after = MaterialRecord { source: Some(SourceFile { state, ..file }.into()), ..before.clone() };
        if state == SourceFileState::Changed && before.spec.terms.key.is_some() {
            release_key(self.txn, id, &before)?;
            after.left_key_at.get_or_insert(self.at);
        }
        store_material(self.txn, self.at, id, Some(&before), after)
    }

    fn follow_deleted(
        &mut self,
        id: &MaterialId,
        item: Option<&ListedItem>,
        state: SourceFileState,
    ) -> Result<(), ApplyError> {
        let key = (self.space.clone(), id.clone());
        if let Some(Some(mut file)) = self.txn.get_record::<SourceFiles>(&key)? {
            file.state = state;
            file.item = item.cloned().unwrap_or(file.item);
            self.txn.put::<SourceFiles>(&key, &Some(file))?;
        }
        Ok(())
    }

    /// Ends a move that was made by copying. The copy's id and links lead to the original.
    fn absorb(&mut self, id: &MaterialId, copy: &MaterialId) -> Result<(), ApplyError> {
        if let Some((before, _)) = self.load(id)?
            && let Some((record, _)) = self.load(copy)?
            && !has_work(self.txn, copy, &record)?
        {
            discard(self.txn, self.at, copy)?;
            self.txn.remove::<SourceFiles>(&(self.space.clone(), copy.clone()));
            move_links(self.txn, std::slice::from_ref(copy), id)?;
            append_automatic(
                self.txn,
                self.at,
                AuditEvent::new("repeat_upload", id).with(format!("listed again as {copy}")),
            )?;
            let mut after = before.clone();
            remember_id(&mut after.spec.lineage.repeats, copy);
            return store_material(self.txn, self.at, id, Some(&before), after);
        }
        reject(Code::StaleGeneration, format!("{id} or {copy} has changed during the scan"))
    }

    /// Returns false if the file has other bytes than its material.
    pub(super) fn confirm(&mut self, checked: &CheckedFile) -> Result<bool, ApplyError> {
        let id = &checked.material;
        let Some((before, mut file)) = self.load(id)? else { return Ok(true) };
        if file.item.stamp != checked.stamp || file.state != SourceFileState::Present {
            return Ok(true);
        }
        let mut after = before.clone();
        let is_same = *after.blake3.get_or_insert_with(|| checked.blake3.clone()) == checked.blake3;
        if is_same {
            file.verified_at = Some(self.at);
        } else {
            // From now on, only its hash identifies it.
            file.item.stamp = Stamp { size: checked.stamp.size, ..Stamp::default() };
        }
        if checked.scan.is_some() && before.scan().is_none() {
            after.intake.get_or_insert_default().scan.clone_from(&checked.scan);
        }
        after.source = Some(file.into());
        store_material(self.txn, self.at, id, Some(&before), after)?;
        if !is_same {
            self.lose(id, SourceFileState::Changed)?;
        } else if let Some(found) = &checked.inspection {
            let shows_tissue = found.shows_tissue.map(|shows| (id.clone(), shows));
            let dicom = found.dicom.clone().map(|series| (id.clone(), series));
            record_contents(
                self.txn,
                &[(id.clone(), found.content.clone())],
                shows_tissue.as_slice(),
                dicom.as_slice(),
            )?;
            self.join_recovered(id)?;
        }
        Ok(is_same)
    }

    /// A material that was recovered from its replicas does not know its source, so a scan lists its file once more.
    fn join_recovered(&mut self, id: &MaterialId) -> Result<(), ApplyError> {
        let Some((listed, file)) = self.load(id)? else { return Ok(()) };
        let key = format!("{}{}", file.item.path, if file.item.parts.is_some() { ".zip" } else { "" });
        if let Some(holder) = self.txn.get_record::<FilesByKey>(&(self.space.clone(), key))?
            && let Some(before) = self.txn.get_record::<Materials>(&holder)?
            && before.source.is_none()
            && before.spec.owner.is_none()
            && before.origin.is_none()
            && before.blake3 == listed.blake3
            && !has_work(self.txn, id, &listed)?
        {
            store_material(
                self.txn,
                self.at,
                &holder,
                Some(&before),
                MaterialRecord { source: listed.source, ..before.clone() },
            )?;
            self.absorb(&holder, id)?;
        }
        Ok(())
    }

    pub(super) fn doubt(&mut self, id: &MaterialId) -> Result<(), ApplyError> {
        let Some((before, file)) = self.load(id)? else { return Ok(()) };
        let source = Some(SourceFile { verified_at: None, ..file }.into());
        store_material(self.txn, self.at, id, Some(&before), MaterialRecord { source, ..before.clone() })
    }
}

fn name_in(key: &str) -> &str {
    let name = key.rsplit('/').next().unwrap_or(key);
    &name[..name.floor_char_boundary(NAME_LEN_MAX)]
}
