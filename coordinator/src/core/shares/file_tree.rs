//! The files and folders behind a share link.
//!
//! Files of a space appear under their keys. All other materials are in the top folder under their names. A slide of
//! several files is a folder, whose contents only nodes know.

use super::views::ValidShare;
use crate::core::{
    accounts::records::MaterialsByCase,
    listing::pagination::PresentError,
    materials::records::{MaterialRecord, Materials},
    spaces::records::{FilesByKey, MaterialsBySpace},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    MaterialId, limits::SHARED_BY_NAME_MAX, media_type::is_slide_archive, share::ShareTarget, space::FilesQuery,
};
use std::collections::BTreeMap;

type Found = (MaterialId, MaterialRecord);

impl ValidShare {
    /// Returns the material at `path`, and the rest of the path if the material is a slide of several files.
    pub(crate) fn resolve(
        &self,
        view: &dyn StateReader,
        path: &str,
    ) -> Result<Option<(Found, Option<String>)>, StateError> {
        for end in path.match_indices('/').map(|(at, _)| at).chain([path.len()]) {
            match self.material_at(view, &path[..end])? {
                Some(found) if is_slide_archive(&found.1.spec.media_type) => {
                    return Ok(Some((found, Some(path.get(end + 1..).unwrap_or_default().to_owned()))));
                }
                Some(found) if end == path.len() => return Ok(Some((found, None))),
                _ => {}
            }
        }
        Ok(None)
    }

    fn material_at(&self, view: &dyn StateReader, path: &str) -> Result<Option<Found>, StateError> {
        let ShareTarget::Space(space) = &self.record.target else {
            return Ok(if path.contains('/') { None } else { self.by_name(view)?.remove(path) });
        };
        if let Some(id) = view.get_record::<FilesByKey>(&(space.clone(), path.to_owned()))? {
            return self.readable(view, id);
        }
        // The id in the name spares a scan of the space.
        let Some(id) = path.rsplit('.').take(2).find_map(|part| part.parse().ok()) else { return Ok(None) };
        Ok(self.readable(view, id)?.filter(|found| {
            found.1.spec.terms.space.as_ref() == Some(space) && has_no_key(&found.1) && name_with_id(found) == path
        }))
    }

    /// Returns the entries of the top folder that are not keys.
    pub(crate) fn named_entries(&self, view: &dyn StateReader) -> Result<Vec<String>, StateError> {
        Ok(self.by_name(view)?.iter().map(|(name, (_, record))| entry(name, record)).collect())
    }

    /// Returns a page of the entries that keys give a folder, and the cursor of the next page.
    pub(crate) fn keyed_entries(
        &self,
        snapshot: &ClusterSnapshot<'_>,
        folder: &str,
        (limit, cursor): (u32, Option<String>),
    ) -> Result<(Vec<String>, Option<String>), PresentError> {
        let ShareTarget::Space(space) = &self.record.target else { return Ok((Vec::new(), None)) };
        let query = FilesQuery { prefix: Some(folder.into()), delimiter: Some("/".into()), limit: Some(limit), cursor };
        let page = snapshot.files(space, &query)?;
        let mut entries: Vec<_> = page.prefixes.iter().map(|prefix| prefix[folder.len()..].to_owned()).collect();
        for file in page.items {
            let found = self.readable(snapshot.view, file.material)?;
            entries.extend(found.map(|(_, record)| entry(&file.key[folder.len()..], &record)));
        }
        Ok((entries, page.next_cursor))
    }

    fn by_name(&self, view: &dyn StateReader) -> Result<BTreeMap<String, Found>, StateError> {
        let newest: Result<Vec<_>, _> = match &self.record.target {
            ShareTarget::Material(id) => Ok(vec![id.clone()]),
            ShareTarget::Case(case) => {
                let prefix = key_encoding::numbered(case.as_str());
                view.scan_records::<MaterialsByCase>(&prefix, None).take(SHARED_BY_NAME_MAX).map(id_of).collect()
            }
            ShareTarget::Space(space) => {
                let prefix = key_encoding::text(space);
                view.scan_records::<MaterialsBySpace>(&prefix, None).take(SHARED_BY_NAME_MAX).map(id_of).collect()
            }
        };
        let mut named = BTreeMap::new();
        // Of several with the same name, the oldest keeps it.
        for id in newest?.into_iter().rev() {
            let Some(found) = self.readable(view, id)? else { continue };
            let plain = file_name(&found.1);
            let name = match &self.record.target {
                ShareTarget::Space(_) if has_no_key(&found.1) => name_with_id(&found),
                ShareTarget::Space(_) => continue,
                ShareTarget::Case(_) if !found.1.is_complete_upload() => continue,
                _ if named.contains_key(&plain) => name_with_id(&found),
                _ => plain,
            };
            named.insert(name, found);
        }
        Ok(named)
    }

    fn readable(&self, view: &dyn StateReader, id: MaterialId) -> Result<Option<Found>, StateError> {
        let Some(record) = view.get_record::<Materials>(&id)? else { return Ok(None) };
        let is_present = record.blake3.is_some() && !record.is_deleted() && record.trashed_until.is_none();
        Ok((is_present && self.creator.rights_on(view, &id, &record)?.read).then_some((id, record)))
    }
}

fn id_of<Key>(entry: Result<(Key, MaterialId), StateError>) -> Result<MaterialId, StateError> {
    entry.map(|(_, id)| id)
}

fn has_no_key(record: &MaterialRecord) -> bool {
    record.spec.terms.key.is_none() && record.is_complete_upload()
}

fn entry(name: &str, record: &MaterialRecord) -> String {
    format!("{name}{}", if is_slide_archive(&record.spec.media_type) { "/" } else { "" })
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
