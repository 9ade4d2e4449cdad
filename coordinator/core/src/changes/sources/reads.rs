//! Records what reading a file has shown: its sample, its hash, its verdict, or a failure.

use super::{files::FileWriter, joining::follow_bytes};
use crate::{
    changes::{inspections::record_contents, writing::material::store_material},
    data::{
        commands::apply_error::ApplyError,
        records::{
            materials::{MaterialRecord, Materials, source_file::SourceFile},
            sources::Sources,
            space_files::FilesByKey,
        },
        state::reader::TableReader as _,
    },
    laboratory::sources::work::is_untouched,
};
use microtome_proto::{
    MaterialId,
    internal::sources::{CheckedFile, SampledFile, Stamp},
    material::Content,
    source::SourceFileState,
};

impl FileWriter<'_, '_> {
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
            // A verdict comes later, and without another hash.
            if checked.scan.is_none() || checked.inspection.is_some() {
                file.verified_at = Some(self.at);
                file.failure = None;
            }
            file.sample = checked.sample.clone().or(file.sample);
            file.picture = checked.picture.or(file.picture);
            if checked.scan.is_some() {
                file.awaits_verdict = false;
            } else if let Some(found) = &checked.inspection {
                file.awaits_verdict = found.content != Content::Other;
            }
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
            follow_bytes(self.txn, self.at, id)?;
            self.give_population(id)?;
        }
        Ok(is_same)
    }

    fn give_population(&mut self, id: &MaterialId) -> Result<(), ApplyError> {
        let population = self.txn.get_record::<Sources>(self.space)?.map_or(0, |source| source.settings.population);
        if population > 0
            && let Some((before, _)) = self.load(id)?
            && before.spec.population < population
        {
            let mut after = before.clone();
            after.spec.population = population;
            store_material(self.txn, self.at, id, Some(&before), after)?;
        }
        Ok(())
    }

    pub(super) fn note_sample(&mut self, sampled: &SampledFile) -> Result<(), ApplyError> {
        let id = &sampled.material;
        let Some((before, file)) = self.load(id)? else { return Ok(()) };
        // One that has a hash, but is not verified, may have other bytes by now.
        let is_in_doubt = before.blake3.is_some() && file.verified_at.is_none();
        if file.item.stamp != sampled.stamp
            || file.state != SourceFileState::Present
            || file.sample.is_some()
            || is_in_doubt
        {
            return Ok(());
        }
        let source = Some(SourceFile { sample: Some(sampled.sample.clone()), ..file }.into());
        store_material(self.txn, self.at, id, Some(&before), MaterialRecord { source, ..before.clone() })?;
        follow_bytes(self.txn, self.at, id).map(drop)
    }

    pub(super) fn note_read(&mut self, id: &MaterialId, failure: Option<String>) -> Result<(), ApplyError> {
        let Some((before, file)) = self.load(id)? else { return Ok(()) };
        let source = Some(SourceFile { failure, ..file }.into());
        store_material(self.txn, self.at, id, Some(&before), MaterialRecord { source, ..before.clone() })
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
            && is_untouched(self.txn, id, &listed)?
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
