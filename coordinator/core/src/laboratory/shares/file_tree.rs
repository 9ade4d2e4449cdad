//! The files and folders of a share.
//!
//! Files of a space appear under their keys. All other materials are in the top folder under their names. A slide of
//! several files is a folder, whose contents only nodes know. A share that hides something has only slides and the pictures
//! that its creator has included. One that hides identifiers has all of them in the top folder under aliases.

use super::{pseudonyms, validity::ValidShare};
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            arrivals::InheritedAliases,
            cases::MaterialsByCase,
            materials::{Found, MaterialRecord, Materials, MaterialsByAge, MaterialsBySeries},
            space_files::{FilesByKey, MaterialsBySpace},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::{arrivals::lookup::slide_with_part, intake::case_check::objections},
    people::access::question::{Action, Resource},
    storage::materials::slide_detection::is_slide,
};
use microtome_proto::{
    MaterialId, internal::SharedPath, limits::SHARED_BY_NAME_MAX, media_type::is_slide_archive, redaction::Redaction,
    share::ShareTarget,
};
use std::collections::{BTreeMap, BTreeSet};
use unicode_normalization::UnicodeNormalization as _;

/// Materials with the same series UID that are compared.
const COPIES_OF_SERIES_MAX: usize = 100;

impl ValidShare {
    /// Returns the material that a link names, and the rest of the path if the material is a slide of several files.
    pub fn resolve(
        &self,
        view: &dyn StateReader,
        SharedPath { path, alias, .. }: &SharedPath,
    ) -> Result<Option<(Found, Option<String>)>, StateError> {
        if let Some(alias) = alias {
            let found =
                self.by_alias(view, *alias)?.map_or_else(|| self.by_series(view, path), |found| Ok(Some(found)))?;
            return Ok(found.map(|found| (found, None)));
        }
        for end in path.match_indices('/').map(|(at, _)| at).chain([path.len()]) {
            match self.material_at(view, &path[..end])? {
                Some(found) if self.is_folder(&found.1) => {
                    return Ok(Some((found, Some(path.get(end + 1..).unwrap_or_default().to_owned()))));
                }
                Some(found) if end == path.len() => return Ok(Some((found, None))),
                _ => {}
            }
        }
        Ok(self.slide_with_part(view, path)?.map(|(found, inner_path)| (found, Some(inner_path))))
    }

    /// Returns the slide that has a file or folder at this path, and the path in its archive.
    pub fn slide_with_part(&self, view: &dyn StateReader, path: &str) -> Result<Option<(Found, String)>, StateError> {
        if let Some(space) = self.keyed_space()
            && let Some((id, inner_path)) = slide_with_part(view, space, path)?
            && let Some(found) = self.shared(view, id)?
            && self.is_folder(&found.1)
        {
            return Ok(Some((found, inner_path)));
        }
        Ok(None)
    }

    pub fn material_at(&self, view: &dyn StateReader, path: &str) -> Result<Option<Found>, StateError> {
        if self.hide == Redaction::Identifiers {
            let found = pseudonyms::alias_in(path).map_or(Ok(None), |alias| self.by_alias(view, alias))?;
            return Ok(found.filter(|(_, record)| self.record.alias_name(record) == path));
        }
        let ShareTarget::Space(space) = &self.record.target else {
            let found = if path.contains('/') { None } else { self.all_by_name(view)?.remove(path) };
            return found.map_or(Ok(None), |(id, _)| self.shared(view, id));
        };
        // Listings merge both Unicode forms of a folder's name.
        for key in [path.to_owned(), path.nfc().collect(), path.nfd().collect()] {
            if let Some(id) = view.get_record::<FilesByKey>(&(space.clone(), key))? {
                return self.shared(view, id);
            }
        }
        // The id in the name spares a scan of the space.
        let Some(id) = path.rsplit('.').take(2).find_map(|part| part.parse().ok()) else { return Ok(None) };
        // Programs that state no key may build this name, whether or not a key was derived.
        let has_no_stated_key =
            |(_, record): &Found| record.spec.terms.key.is_none() || record.spec.lineage.path.is_some();
        Ok(self.shared(view, id)?.filter(|found| has_no_stated_key(found) && name_with_id(found) == path))
    }

    fn by_alias(&self, view: &dyn StateReader, alias: u64) -> Result<Option<Found>, StateError> {
        let sequence = self.record.sequence_of(alias);
        let inherited = view.get_record::<InheritedAliases>(&sequence)?;
        let Some(id) = inherited.or(view.get_record::<MaterialsByAge>(&sequence)?) else { return Ok(None) };
        Ok(self.shared(view, id)?.filter(|(_, record)| record.alias_sequence() == sequence))
    }

    /// Returns the slide that appears under a series UID of its own. Of several, that is the largest. Policies hide these.
    pub fn by_series(&self, view: &dyn StateReader, uid: &str) -> Result<Option<Found>, StateError> {
        let mut copies = Vec::new();
        if self.hide.is_nothing() {
            for key in view.scan_keys::<MaterialsBySeries>(&key_encoding::text(uid), None).take(COPIES_OF_SERIES_MAX) {
                copies.extend(self.shared(view, key?.1)?);
            }
        }
        Ok(copies.into_iter().max_by_key(|(_, record)| record.size))
    }

    /// Returns the slides, the newest first, or only the one with this alias.
    pub fn slides(&self, view: &dyn StateReader, alias: Option<u64>) -> Result<Vec<Found>, StateError> {
        let found = alias.map_or_else(|| self.newest(view), |alias| self.by_alias(view, alias).map(Vec::from_iter))?;
        let left_out = self.in_doubt(view, &found)?;
        Ok(found.into_iter().filter(|(id, record)| is_slide(record) && !left_out.contains(id)).collect())
    }

    /// Returns the entries of the top folder that are not keys.
    pub fn named_entries(&self, view: &dyn StateReader) -> Result<Vec<String>, StateError> {
        Ok(self.by_name(view)?.iter().map(|(name, (_, record))| self.entry(name, record)).collect())
    }

    /// Returns the space whose keys are paths of this share.
    pub fn keyed_space(&self) -> Option<&str> {
        match &self.record.target {
            ShareTarget::Space(space) if self.hide != Redaction::Identifiers => Some(space),
            _ => None,
        }
    }

    /// Returns whether a folder has a file that the share gives out. The name of any other folder is hidden.
    pub fn has_file_in(&self, view: &dyn StateReader, space: &str, folder: &str) -> Result<bool, StateError> {
        for form in BTreeSet::<String>::from([folder.nfc().collect(), folder.nfd().collect()]) {
            for entry in view.scan_records::<FilesByKey>(&[key_encoding::text(space), form.into_bytes()].concat(), None)
            {
                if self.shared(view, entry?.1)?.is_some() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the materials in the top folder whose names are not keys.
    pub fn by_name(&self, view: &dyn StateReader) -> Result<BTreeMap<String, Found>, StateError> {
        let mut named = self.all_by_name(view)?;
        let left_out = self.in_doubt(view, named.values())?;
        named.retain(|_, (id, _)| !left_out.contains(id));
        Ok(named)
    }

    /// Returns the slides that a share of a case leaves out, because they name another case or patient.
    pub(super) fn in_doubt<'r>(
        &self,
        view: &dyn StateReader,
        files: impl IntoIterator<Item = &'r Found>,
    ) -> Result<BTreeSet<MaterialId>, StateError> {
        if !matches!(self.record.target, ShareTarget::Case(_)) {
            return Ok(BTreeSet::new());
        }
        Ok(objections(view, files.into_iter().filter(|(_, record)| record.is_scan()))?.into_keys().collect())
    }

    fn all_by_name(&self, view: &dyn StateReader) -> Result<BTreeMap<String, Found>, StateError> {
        let mut named = BTreeMap::new();
        // Of several with the same name, the oldest keeps it.
        for found in self.newest(view)?.into_iter().rev() {
            let plain = file_name(&found.1);
            let name = match &self.record.target {
                _ if self.hide == Redaction::Identifiers => self.record.alias_name(&found.1),
                ShareTarget::Space(_) if found.1.spec.terms.key.is_some() => continue,
                ShareTarget::Space(_) => name_with_id(&found),
                _ if named.contains_key(&plain) => name_with_id(&found),
                _ => plain,
            };
            named.insert(name, found);
        }
        Ok(named)
    }

    fn newest(&self, view: &dyn StateReader) -> Result<Vec<Found>, StateError> {
        let mut found = Vec::new();
        for id in self.ids_in_target(view, SHARED_BY_NAME_MAX)? {
            found.extend(self.readable(view, id)?);
        }
        Ok(found)
    }

    /// Returns the newest `count`, the newest first.
    pub(super) fn ids_in_target(&self, view: &dyn StateReader, count: usize) -> Result<Vec<MaterialId>, StateError> {
        match &self.record.target {
            ShareTarget::AllSpaces => Ok(Vec::new()),
            ShareTarget::Material(id) => Ok(vec![id.clone()]),
            ShareTarget::Case(case) => {
                let prefix = key_encoding::numbered(case.as_str());
                view.scan_records::<MaterialsByCase>(&prefix, None).take(count).map(id_of).collect()
            }
            ShareTarget::Space(space) => {
                let prefix = key_encoding::text(space);
                view.scan_records::<MaterialsBySpace>(&prefix, None).take(count).map(id_of).collect()
            }
        }
    }

    /// Returns a material if it belongs to the share. Every way to a share's material goes through this check.
    pub fn shared(&self, view: &dyn StateReader, id: MaterialId) -> Result<Option<Found>, StateError> {
        let found = self.readable(view, id)?;
        Ok(if self.in_doubt(view, &found)?.is_empty() { found } else { None })
    }

    fn readable(&self, view: &dyn StateReader, id: MaterialId) -> Result<Option<Found>, StateError> {
        let Some(record) = view.get_record::<Materials>(&id)? else { return Ok(None) };
        if self.is_in_tree(view, &id, &record)? && self.gives_out(view, &id, &record)? {
            return Ok(Some((id, record)));
        }
        Ok(None)
    }

    /// Returns whether a material is one of the target's files, whether or not the share gives it out.
    pub(super) fn is_in_tree(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<bool, StateError> {
        Ok(match (&self.record.target, &record.spec.terms.key) {
            (ShareTarget::Material(_), _) => record.is_complete() && !record.is_deleted(),
            (ShareTarget::Space(space), Some(key)) => {
                view.get_record::<FilesByKey>(&(space.clone(), key.clone()))?.as_ref() == Some(id)
            }
            _ => record.is_complete_upload(),
        })
    }

    pub(super) fn gives_out(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<bool, StateError> {
        // A guest gets no more than the consultation's page shows.
        if self.record.consultation.is_some() && !record.is_scan() {
            return Ok(false);
        }
        let hide = if self.includes_picture(view, id, record)? { Redaction::Nothing } else { self.hide };
        self.subject_hiding(hide).may(view, Action::Read, Resource::Material(id, record))
    }

    /// The names inside an archive may be identifiers, and its files cannot be redacted.
    fn is_folder(&self, record: &MaterialRecord) -> bool {
        is_slide_archive(&record.spec.media_type) && self.hide.is_nothing()
    }

    pub fn entry(&self, name: &str, record: &MaterialRecord) -> String {
        format!("{name}{}", if self.is_folder(record) { "/" } else { "" })
    }
}

fn id_of<Key>(entry: Result<(Key, MaterialId), StateError>) -> Result<MaterialId, StateError> {
    entry.map(|(_, id)| id)
}

fn file_name(record: &MaterialRecord) -> String {
    match record.spec.name.replace('/', "_") {
        name if name == "." || name == ".." => format!("_{name}"),
        name => name,
    }
}

/// Puts the id before the extension, by which programs recognise the format.
fn name_with_id((id, record): &Found) -> String {
    let name = file_name(record);
    name.rsplit_once('.').map_or_else(|| format!("{name}.{id}"), |(stem, extension)| format!("{stem}.{id}.{extension}"))
}
