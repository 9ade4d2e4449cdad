//! Records what scans have found out about single files.

use super::joining::follow_bytes;
use crate::{
    changes::{
        completion::publishing::publish,
        departures,
        writing::{
            material::{discard, store_material},
            results,
        },
    },
    compute::schedules,
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials, lineage::Lineage, source_file::SourceFile, spec::MaterialSpec},
            sources::{ScanNotes, SourceFiles},
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::{
        arrivals::{
            handover::move_links,
            repeats::{remember_id, second_key},
        },
        sources::work::{Served, is_filed, is_untouched, name_in},
    },
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::{materials::changes::next_material, spaces::keys::release_key},
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    internal::sources::{FileChange, KnownFile, ListedItem, NewFile, shown_path},
    material::StorageOptions,
    media_type,
    source::{ScannedFiles, SourceFileState},
    source_findings::FindingKind,
};

pub(super) struct FileWriter<'w, 't> {
    pub(super) txn: &'w mut StateTransaction<'t>,
    pub(super) at: Timestamp,
    pub(super) space: &'w String,
    /// The number of the scan.
    pub(super) scan: u64,
}

impl FileWriter<'_, '_> {
    /// Adds a missing file to `moved` if a copy in this source takes its place.
    pub(super) fn change(
        &mut self,
        change: &FileChange,
        new_id: &MaterialId,
        moved: &mut ScannedFiles,
    ) -> Result<(), ApplyError> {
        match change {
            FileChange::New(new) => {
                self.add(new_id, new)?;
                let Some(earlier) = new.earlier.clone() else { return Ok(()) };
                self.ask_if_replaced(new_id, earlier, new.picture)
            }
            FileChange::Found { material, item, key, is_unsure, copy, sample } => {
                if let Some(copy) = copy {
                    self.absorb(material, copy)?;
                }
                self.find(material, item, key, *is_unsure, sample.as_ref())
            }
            FileChange::Doubted(new) => {
                self.withhold(new_id, &new.item, new.sample.clone())?;
                Ok(self.ask_about_withheld(new_id, new)?)
            }
            FileChange::Withheld(item) => Ok(self.withhold(new_id, item, None)?),
            FileChange::Gone { material, state, is_spent } => {
                let before = self.load(material)?;
                self.lose(material, *state)?;
                let Some((_, before)) = before else { return Ok(()) };
                if let Some(copy) = follow_bytes(self.txn, self.at, material)?
                    && copy.space == *self.space
                    && (before.state, *state) == (SourceFileState::Present, SourceFileState::Missing)
                {
                    moved.add(format_args!("{} → {}", shown_path(&before.item.path), shown_path(&copy.item.path)));
                }
                if *is_spent { self.remove_if_idle(material) } else { Ok(()) }
            }
            FileChange::Note(path, note) => {
                let key = (self.space.clone(), path.clone());
                if self.txn.get_record::<ScanNotes>(&key)?.is_some_and(|stored| stored.kind == FindingKind::Ignored) {
                    return Ok(());
                }
                match note {
                    Some(note) => self.txn.put::<ScanNotes>(&key, note)?,
                    None => self.txn.remove::<ScanNotes>(&key),
                }
                Ok(())
            }
        }
    }

    /// Returns a material of this source, with a copy of its file.
    pub(super) fn load(&self, id: &MaterialId) -> Result<Option<(MaterialRecord, SourceFile)>, StateError> {
        if let Some(record) = self.txn.get_record::<Materials>(id)?
            && !record.is_deleted()
            && let Some(file) = record.source.clone()
            && file.space == *self.space
        {
            return Ok(Some((record, *file)));
        }
        Ok(None)
    }

    pub(super) fn add(&mut self, id: &MaterialId, new: &NewFile) -> Result<(), ApplyError> {
        let NewFile { item, key, size, .. } = new;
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
            earlier: self.earlier_version(new)?,
            sample: new.sample.clone(),
            picture: None,
            failure: None,
            is_wanted: false,
            awaits_verdict: false,
            differs_from: None,
        };
        let mut record = MaterialRecord {
            size: *size,
            source: Some(file.into()),
            ..MaterialRecord::new(spec, sequence, self.at, None)
        };
        self.take_key(id, &mut record, item, key)?;
        store_material(self.txn, self.at, id, None, record)
    }

    fn withhold(&mut self, id: &MaterialId, item: &ListedItem, sample: Option<String>) -> Result<(), StateError> {
        let file = KnownFile {
            material: id.clone(),
            item: item.clone(),
            state: SourceFileState::Present,
            blake3: None,
            sample,
            found_in: self.scan,
            has_work: true,
            is_deleted: true,
            is_withdrawn: true,
        };
        self.txn.put::<SourceFiles>(&(self.space.clone(), id.clone()), &Some(file))
    }

    fn find(
        &mut self,
        id: &MaterialId,
        item: &ListedItem,
        key: &str,
        is_unsure: bool,
        sample: Option<&String>,
    ) -> Result<(), ApplyError> {
        let Some((before, mut file)) = self.load(id)? else {
            return self.follow_deleted(id, Some(item), SourceFileState::Present);
        };
        let mut after = before.clone();
        if file.item.path != item.path || file.state == SourceFileState::Changed {
            // A rescan is often saved under another name first.
            if let Some(holder) = self.txn.get_record::<FilesByKey>(&(self.space.clone(), key.to_owned()))?
                && holder != *id
                && self.load(&holder)?.is_some_and(|(_, held)| held.item.path == item.path)
            {
                self.ask_if_replaced(id, holder, file.picture)?;
            }
            self.change_key(id, &before, &mut after, item, key)?;
        }
        file.item = item.clone();
        file.state = SourceFileState::Present;
        if is_unsure {
            file.verified_at = None;
        } else if sample.is_some() {
            file.sample = sample.cloned();
        }
        after.source = Some(file.into());
        store_material(self.txn, self.at, id, Some(&before), after)
    }

    fn change_key(
        &mut self,
        id: &MaterialId,
        before: &MaterialRecord,
        after: &mut MaterialRecord,
        item: &ListedItem,
        key: &str,
    ) -> Result<(), ApplyError> {
        let Some(old_key) = &before.spec.terms.key else { return Ok(()) };
        results::keep_in_folder_runs(self.txn, id, before, false)?;
        schedules::owed::add(self.txn, id, &before.spec.terms)?;
        release_key(self.txn, id, before)?;
        // A name that a person has given stays.
        if after.spec.name == name_in(old_key) {
            name_in(key).clone_into(&mut after.spec.name);
        }
        self.take_key(id, after, item, key)
    }

    /// Gives a material the file of its copy, which may be in another source. The caller stores it.
    pub(super) fn take_over(
        &mut self,
        id: &MaterialId,
        before: &MaterialRecord,
        after: &mut MaterialRecord,
        copy: &Served,
    ) -> Result<(), ApplyError> {
        if !is_filed(before)
            && let Some(key) = &copy.record.spec.terms.key
        {
            if before.spec.terms.space.as_ref() != Some(self.space) {
                departures::keep_policies(self.txn, id, before)?;
                after.spec.terms.space = Some(self.space.clone());
            }
            self.change_key(id, before, after, &copy.file.item, key)?;
        }
        after.size = copy.record.size;
        after.spec.lineage.parts.clone_from(&copy.record.spec.lineage.parts);
        if let Some(file) = &mut after.source {
            file.space.clone_from(self.space);
            file.item = copy.file.item.clone();
            file.state = SourceFileState::Present;
            file.failure.clone_from(&copy.file.failure);
            file.verified_at = before.blake3.as_ref().and(copy.file.verified_at);
        }
        Ok(())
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
        if record.is_trashed() {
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

    pub(super) fn lose(&mut self, id: &MaterialId, state: SourceFileState) -> Result<(), ApplyError> {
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

    /// Removes an untouched copy, whose id and links then lead to the original.
    pub(super) fn absorb(&mut self, id: &MaterialId, copy: &MaterialId) -> Result<(), ApplyError> {
        if let Some((before, _)) = self.load(id)?
            && let Some((record, _)) = self.load(copy)?
            && is_untouched(self.txn, copy, &record)?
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
}
